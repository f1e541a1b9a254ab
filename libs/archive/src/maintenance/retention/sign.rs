//! Signs the content of each closed segment with a key of the KMS.

use std::io;
use std::path::Path;

use common::error::Error;
use common::reason::Reason;
use envelope::segment::{SegmentStatement, SignedStatement, Summary, signature_name};

use crate::maintenance::kms::Kms;
use crate::reader::{Index, scan};

/// A key of the KMS that signs closed segments.
pub(super) struct Signer {
    kms: Box<dyn Kms>,
    key: String,
}

impl Signer {
    pub(super) fn new(kms: impl Kms + 'static, key: String) -> Self {
        let kms = Box::new(kms);
        Self { kms, key }
    }

    /// Signs a closed segment, unless it is damaged.
    pub(super) fn sign(&self, dir: &Path, sequence: u64) -> Result<(), Error> {
        let Some(summary) = intact_summary(dir, sequence).map_err(failed)? else {
            return Ok(());
        };
        let statement = SegmentStatement::of(sequence, &summary);
        let signature = self.kms.sign(&self.key, &statement.message())?;
        let signed = SignedStatement {
            statement,
            key_id: signature.key_id,
            key_version: signature.key_version,
            signature: signature.bytes,
        };
        let bytes = signed.encode().map_err(io::Error::other).map_err(failed)?;
        let path = dir.join(signature_name(sequence));
        sys::file::write_atomic(&path, &bytes, 0o600).map_err(failed)
    }
}

fn failed(error: io::Error) -> Error {
    let reason = if sys::file::is_full(&error) {
        Reason::StorageFull
    } else {
        Reason::Storage
    };
    let message = "cannot read a segment or write its signature; check the disk";
    Error::new(reason, message).with_source(error)
}

/// What a segment holds; `None` where it is damaged, or deleted by now. A disk that was full may
/// have left it without an index.
pub(super) fn intact_summary(dir: &Path, sequence: u64) -> io::Result<Option<Summary>> {
    use io::ErrorKind::{InvalidData, NotFound};
    if let Some(index) = Index::open(dir, sequence)? {
        return Ok(Some(index.summary().clone()));
    }
    match scan(dir, sequence, None) {
        Ok(found) => Ok(found.damaged_at.is_none().then_some(found.summary)),
        Err(error) if [InvalidData, NotFound].contains(&error.kind()) => Ok(None),
        Err(error) => Err(error),
    }
}
