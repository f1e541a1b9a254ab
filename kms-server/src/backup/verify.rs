//! Shows that a backup can be restored: its key ring, its authority and a sample of its keys open.

use std::collections::BTreeSet;
use std::io::Read;
use std::sync::Arc;

use super::read::FileReader;
use super::{BackupError, Entry, Header};
use crate::ca::Authority;
use crate::seal::{KeyRing, RootKey};
use crate::state::{ClusterRecord, Record, Sealed};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verified {
    /// How many key versions were opened; all that were tried.
    pub sample_keys: usize,
}

/// What is needed of a backup's entries to verify it; small, whatever their number.
#[derive(Default)]
pub(crate) struct Contents {
    /// By term.
    pub(crate) erase_keys: Vec<(u32, Vec<u8>)>,
    cluster: Option<ClusterRecord>,
    /// The terms that any record is under.
    terms: BTreeSet<u32>,
    /// Every `1 << halvings`-th key version.
    samples: Vec<Sealed>,
    halvings: u32,
    versions: u64,
}

impl Contents {
    pub(crate) fn add(&mut self, entry: &Entry) {
        let record = match entry {
            Entry::EraseKey(term, record) => return self.erase_keys.push((*term, record.clone())),
            Entry::Record(_, None) => return,
            Entry::Record(_, Some(record)) => record,
        };
        if let Record::Cluster(cluster) = record {
            self.cluster = Some((**cluster).clone());
        }
        let Some(sealed) = record.sealed() else {
            return;
        };
        self.terms.insert(sealed.term().unwrap_or_default());
        if matches!(record, Record::KeyVersion(_)) {
            self.sample(sealed);
        }
    }

    /// Opens the ring, the authority and the samples.
    pub(crate) fn verify(
        &self,
        root: Arc<RootKey>,
        header: &Header,
    ) -> Result<(Authority, Verified), BackupError> {
        let damaged = BackupError::Damaged;
        let cluster = self.cluster.as_ref().ok_or(damaged("it has no cluster"))?;
        let ring = KeyRing::unwrap(root, &cluster.key_ring);
        let mut ring = ring.map_err(|_| damaged("its key ring does not open"))?;
        for term in &self.terms {
            let erase_key = self.erase_keys.iter().find(|(of, _)| of == term);
            let loaded = ring.load_term(*term, erase_key.map_or(&[], |(_, record)| record));
            loaded.map_err(|_| damaged("it lacks the keys of a term"))?;
        }
        // Anybody can sign with an authority of their own; this one's key is under the root.
        let signer = header.authority_der()?;
        let authority = Authority::of_cluster(cluster, &ring).ok();
        let authority = authority.filter(|authority| **authority.certificate() == *signer);
        let authority = authority.ok_or(damaged("another authority has signed it"))?;
        let sample_keys = self.samples.len().min(SAMPLE_KEYS);
        let mut samples =
            (0..sample_keys).map(|at| &self.samples[at * self.samples.len() / sample_keys]);
        if samples.all(|sealed| ring.opens(sealed)) {
            Ok((authority, Verified { sample_keys }))
        } else {
            Err(damaged("a key in it does not open"))
        }
    }

    /// Spreads the samples evenly over a number of versions that is not known in advance.
    fn sample(&mut self, sealed: &Sealed) {
        // Increments may overlap.
        if self.versions.trailing_zeros() >= self.halvings && !self.samples.contains(sealed) {
            self.samples.push(sealed.clone());
        }
        self.versions += 1;
        if self.samples.len() == 2 * SAMPLE_KEYS {
            self.samples = std::mem::take(&mut self.samples)
                .into_iter()
                .step_by(2)
                .collect();
            self.halvings += 1;
        }
    }
}

/// Reads back a file that this node has written, and opens it with the root key.
pub(crate) fn verify_written(
    input: impl Read,
    root: &Arc<RootKey>,
    written: &Header,
) -> Result<(), BackupError> {
    let mut contents = Contents::default();
    let found = FileReader::begin(input)?.open(root, |entry| contents.add(&entry))?;
    if found.header != *written {
        return Err(BackupError::Damaged("the target returns another file"));
    }
    match written.follows {
        Some(_) => Ok(()),
        None => contents.verify(Arc::clone(root), written).map(drop),
    }
}

const SAMPLE_KEYS: usize = 50;
