//! The key of a run, derived once for all its records: to seal them, and to open them (ADR 0098).

use std::sync::Arc;

use super::RUN_RECORDS_MAX;
use super::run::RunHeader;
use super::run_record::RunRecord;
use crate::aead::RunKey;
use crate::context::EncryptionContext;
use crate::derive::{self, Derived};
use crate::id::{DataKeyId, ObjectId};
use crate::secret::{SecretKey, SecretVec};
use crate::{FormatError, OpenFailed, random};

/// A run that is being written, with [`append_record`](super::EntryBuffer::append_record).
///
/// Its key is wiped once this is dropped and its records are sealed.
pub struct RunSealer {
    /// Shared with the records that wait to be sealed.
    pub(super) key: Arc<RunKey>,
    /// The run's encoded entry. A buffer retains it in case its records move to another segment.
    pub(super) entry: Arc<[u8]>,
    pub(super) slot: u16,
    /// How many records were appended.
    pub(super) records: u32,
}

impl RunSealer {
    /// Begins a run under a new random id and salt. No other run of the segment may have `slot`.
    ///
    /// # Errors
    ///
    /// Refuses a context that does not name the data key under `ward:dk`, or that has a flow, an
    /// offset or a time, and a slot of [`SEGMENT_RUNS_MAX`](super::SEGMENT_RUNS_MAX) or more.
    pub fn new(
        data_key: &SecretKey,
        data_key_id: DataKeyId,
        context: EncryptionContext,
        slot: u16,
    ) -> Result<Self, FormatError> {
        let run = RunHeader {
            slot,
            id: RunHeader::id_of(ObjectId::random()),
            data_key_id,
            context,
            salt: random::array(),
            commitment: [0; 32],
        };
        run.check()?;

        let (commitment, key) = derive_for(data_key, &run).for_sealing();
        let mut entry = Vec::new();
        RunHeader { commitment, ..run }.append(&mut entry);
        Ok(Self {
            key: Arc::new(RunKey::new(key)),
            entry: entry.into(),
            slot,
            records: 0,
        })
    }

    /// Returns whether it has [`RUN_RECORDS_MAX`] records, so that the next one needs another run.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.records >= RUN_RECORDS_MAX
    }
}

/// Opens the records of one run, in any order.
pub struct RunOpener {
    key: RunKey,
}

impl RunOpener {
    /// Derives the run's key from a data key that was wrapped under `wrap_context`.
    ///
    /// # Errors
    ///
    /// Returns [`OpenFailed`] unless both contexts name the run's data key, the run's context has
    /// every pair of the wrap's, and the commitment is the derived one.
    pub fn new(
        data_key: &SecretKey,
        wrap_context: &EncryptionContext,
        run: &RunHeader,
    ) -> Result<Self, OpenFailed> {
        run.check().map_err(|_| OpenFailed)?;
        run.context.check_extends(wrap_context, run.data_key_id)?;

        let key = derive_for(data_key, run).for_opening(&run.commitment)?;
        Ok(Self {
            key: RunKey::new(key),
        })
    }

    /// Appends the plaintext of `record` to `out`.
    ///
    /// # Errors
    ///
    /// Returns [`OpenFailed`] for a record that was changed or is of another run. Then `out` is
    /// unchanged, and other records still open.
    pub fn open(&self, record: &RunRecord<'_>, out: &mut SecretVec) -> Result<(), OpenFailed> {
        record.check().map_err(|_| OpenFailed)?;
        let (nonce, sealed) = record.sealed.split_first_chunk().ok_or(OpenFailed)?;

        let start = out.len();
        out.extend_from_slice(sealed);
        let opened = self.key.open(*nonce, &record.header(), out.tail_mut(start));
        let plaintext_bytes = opened.map(<[u8]>::len);
        // Cuts off the tag, or all of a record that is not authentic.
        out.truncate(start + plaintext_bytes.unwrap_or(0));
        plaintext_bytes.map(|_| ())
    }
}

fn derive_for(data_key: &SecretKey, run: &RunHeader) -> Derived {
    let context = run.context.encode();
    derive::run(data_key, &run.salt, run.id, run.data_key_id, &context)
}
