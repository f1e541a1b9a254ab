//! The open key ring: seals records under the active term, and opens those of any term that it has.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use envelope::hierarchy::wrapping_key;
use envelope::id::ClusterId;
use envelope::record::{self, RecordHeader};
use envelope::secret::{SecretBytes, SecretKey};
use kms_server_state::{FIRST_ERASABLE_TERM, KeyType, RecordPath, SealWrap, Sealed, sealed_type};
use zeroize::Zeroizing;

use super::sealing::{RecordError, open, seal};
use super::{RootKey, SealSecret};

/// The keys of one cluster, wiped when dropped.
pub struct KeyRing {
    root: Arc<RootKey>,
    /// As the ring's record has them; never empty. The first one stays for ever, for fingerprints.
    term_keys: BTreeMap<u32, SecretKey>,
    /// What records are sealed under, for the terms that were loaded.
    wrapping_keys: BTreeMap<u32, SecretKey>,
    active: AtomicU32,
}

/// What a new cluster begins with.
pub struct NewKeyRing {
    pub ring: KeyRing,
    /// The ring, sealed under the root; goes into the replicated state.
    pub record: Vec<u8>,
    /// The root under the seal; goes into the replicated state.
    pub wrap: SealWrap,
    /// The erase key of its term, a sealed record; stays out of the replicated state.
    pub erase_key: Vec<u8>,
}

impl NewKeyRing {
    /// Makes the root and the ring of a new cluster.
    ///
    /// # Errors
    /// None that a caller could cause.
    pub fn create(seal: &SealSecret, cluster: ClusterId, now_ms: u64) -> Result<Self, RecordError> {
        let root = RootKey::generate(cluster);
        let term_key = SecretKey::generate();
        let erase_key = new_erase_key(cluster, FIRST_ERASABLE_TERM, &term_key)?;
        let record = seal_ring(&root, [(FIRST_ERASABLE_TERM, &term_key)], 1, now_ms)?;
        let wrap = SealWrap {
            seal: seal.name(),
            record: root.wrap_under(seal, now_ms)?,
        };
        let mut ring = KeyRing::unwrap(Arc::new(root), &Sealed::first(&record))?;
        ring.load_term(FIRST_ERASABLE_TERM, &erase_key)?;
        Ok(Self {
            ring,
            record,
            wrap,
            erase_key,
        })
    }
}

impl KeyRing {
    /// Opens a ring sealed under the root. It opens no record before [`Self::load_term`].
    ///
    /// # Errors
    /// It is not under this root, or was changed.
    pub fn unwrap(root: Arc<RootKey>, sealed: &Sealed) -> Result<Self, RecordError> {
        let plaintext = open(root.secret(), root.cluster(), &RecordPath::ring(), sealed)?;
        let (entries, rest) = plaintext.expose().as_chunks::<ENTRY_BYTES>();
        let mut term_keys = BTreeMap::new();
        for entry in entries {
            let (term, key) = entry.split_first_chunk::<4>().ok_or(RecordError::Changed)?;
            let key = SecretKey::from_slice(key).map_err(RecordError::Format)?;
            term_keys.insert(u32::from_be_bytes(*term), key);
        }
        let first = term_keys.keys().next().copied();
        match first.filter(|_| term_keys.len() == entries.len() && rest.is_empty()) {
            None => Err(RecordError::Changed),
            Some(first) => Ok(Self {
                root,
                term_keys,
                wrapping_keys: BTreeMap::new(),
                active: AtomicU32::new(first),
            }),
        }
    }

    /// Makes a term usable with its sealed erase key; term 1 has none.
    ///
    /// # Errors
    /// The ring lacks the term, or the erase key is not that term's.
    pub fn load_term(&mut self, term: u32, erase_key: &[u8]) -> Result<(), RecordError> {
        let term_key = self
            .term_keys
            .get(&term)
            .ok_or(RecordError::Term { term })?;
        let key = if term < FIRST_ERASABLE_TERM {
            SecretKey::from_slice(term_key.expose())
        } else {
            let path = RecordPath::erase_key(term);
            let sealed = Sealed::first(erase_key);
            let opened = open(term_key, self.cluster(), &path, &sealed)?;
            SecretKey::from_slice(opened.expose()).map(|it| wrapping_key(term_key, &it))
        };
        self.wrapping_keys
            .insert(term, key.map_err(RecordError::Format)?);
        Ok(())
    }

    /// Seals under this term from now on, unless a later one is active already.
    pub fn activate(&self, term: u32) {
        self.active.fetch_max(term, Ordering::AcqRel);
    }

    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        self.root.cluster()
    }

    /// The newest term that it can use; 0 for none.
    #[must_use]
    pub fn newest_term(&self) -> u32 {
        self.wrapping_keys
            .keys()
            .next_back()
            .map_or(0, |term| *term)
    }

    /// Seals `plaintext` for `path`. The caller sets `revision` to the former one plus 1.
    ///
    /// # Errors
    /// The plaintext or the record's name exceeds the limits of the format.
    pub fn seal(
        &self,
        path: &RecordPath,
        revision: u64,
        created_ms: u64,
        plaintext: &[u8],
    ) -> Result<Vec<u8>, RecordError> {
        self.seal_as(path.header(self.cluster(), revision, created_ms), plaintext)
    }

    /// Opens a record that was sealed for `path` at the revision recorded in the state.
    ///
    /// # Errors
    /// The record belongs elsewhere, is older or newer than the state says, is of a term that this
    /// ring lacks, or was changed.
    pub fn open(&self, path: &RecordPath, sealed: &Sealed) -> Result<SecretBytes, RecordError> {
        open(self.key_of(sealed)?, self.cluster(), path, sealed)
    }

    /// Whether a record opens, wherever it belongs.
    pub fn opens(&self, sealed: &Sealed) -> bool {
        self.key_of(sealed)
            .is_ok_and(|key| record::open(key, &sealed.record).is_ok())
    }

    /// Seals a record again under the active term, for the same path and revision.
    pub fn rewrap(&self, sealed: &Sealed) -> Result<Vec<u8>, RecordError> {
        let opened = record::open(self.key_of(sealed)?, &sealed.record);
        let (header, plaintext) = opened.map_err(|_| RecordError::Changed)?;
        self.seal_as(header, plaintext.expose())
    }

    /// The fingerprint of material of this type. It is the same in every term.
    pub fn fingerprint(&self, key_type: KeyType, material: &[u8]) -> [u8; 32] {
        let key = self.term_keys.values().next().expect("a ring has a term");
        envelope::import::fingerprint(key, sealed_type(key_type), material)
    }

    /// As [`Self::fingerprint`], of bytes that are no key.
    pub fn value_fingerprint(&self, value: &[u8]) -> [u8; 32] {
        let key = self.term_keys.values().next().expect("a ring has a term");
        envelope::import::fingerprint(key, envelope::record::KeyType::NotAKey, value)
    }

    /// The root that it was opened with.
    pub fn root(&self) -> &Arc<RootKey> {
        &self.root
    }

    /// Its record under `root`, with the first term, those from `oldest` on, and perhaps a new one.
    pub(crate) fn wrap(
        &self,
        root: &RootKey,
        (oldest, new): (u32, Option<(u32, &SecretKey)>),
        revision: u64,
        now_ms: u64,
    ) -> Result<Vec<u8>, RecordError> {
        let terms = self.term_keys.iter().enumerate();
        let retained = terms.filter(|(at, (term, _))| *at == 0 || **term >= oldest);
        let retained = retained.map(|(_, (term, key))| (*term, key));
        seal_ring(root, retained.chain(new), revision, now_ms)
    }

    fn key_of(&self, sealed: &Sealed) -> Result<&SecretKey, RecordError> {
        let header = RecordHeader::parse(&sealed.record).map_err(RecordError::Format)?;
        let term = header.term;
        self.wrapping_keys
            .get(&term)
            .ok_or(RecordError::Term { term })
    }

    fn seal_as(&self, mut header: RecordHeader, plaintext: &[u8]) -> Result<Vec<u8>, RecordError> {
        let term = self.active.load(Ordering::Acquire);
        let key = self
            .wrapping_keys
            .get(&term)
            .ok_or(RecordError::Term { term })?;
        header.term = term;
        header.erase_epoch = if term < FIRST_ERASABLE_TERM {
            0
        } else {
            term.into()
        };
        seal(key, &header, plaintext)
    }
}

/// Makes the erase key of a term, and returns only its sealed record.
pub(super) fn new_erase_key(
    cluster: ClusterId,
    term: u32,
    term_key: &SecretKey,
) -> Result<Vec<u8>, RecordError> {
    let header = RecordPath::erase_key(term).header(cluster, 1, 0);
    let header = RecordHeader { term, ..header };
    seal(term_key, &header, SecretKey::generate().expose())
}

fn seal_ring<'a>(
    root: &RootKey,
    terms: impl IntoIterator<Item = (u32, &'a SecretKey)>,
    revision: u64,
    now_ms: u64,
) -> Result<Vec<u8>, RecordError> {
    let terms: Vec<_> = terms.into_iter().collect();
    let mut plaintext = Zeroizing::new(Vec::with_capacity(terms.len() * ENTRY_BYTES));
    for (term, key) in terms {
        plaintext.extend_from_slice(&term.to_be_bytes());
        plaintext.extend_from_slice(key.expose());
    }
    let header = RecordPath::ring().header(root.cluster(), revision, now_ms);
    seal(root.secret(), &header, &plaintext)
}

/// A term and its key.
const ENTRY_BYTES: usize = 4 + SecretKey::BYTES;

#[doc(hidden)]
impl KeyRing {
    /// The ring of a new cluster, under a seal that nobody has.
    pub fn generate_for_tests(cluster: ClusterId) -> Self {
        let seal = SealSecret::of_file(SecretKey::generate());
        let new = NewKeyRing::create(&seal, cluster, 0);
        new.expect("a new ring is within every limit").ring
    }
}

#[cfg(test)]
mod tests {
    use envelope::id::{KeyId, KeyVersion};

    use super::*;

    fn ring(cluster: u8) -> KeyRing {
        KeyRing::generate_for_tests(ClusterId::from_bytes([cluster; 16]))
    }

    fn seal(ring: &KeyRing, path: &RecordPath, revision: u64, plaintext: &[u8]) -> Sealed {
        let record = ring.seal(path, revision, 11, plaintext).unwrap();
        Sealed { revision, record }
    }

    #[test]
    fn a_record_is_only_opened_for_the_place_it_was_sealed_for() {
        let ring = ring(1);
        let key = KeyId::from_bytes([3; 16]);
        let paths = [
            RecordPath::key_version(KeyType::Aes256Gcm, key, KeyVersion(1), "k"),
            RecordPath::key_version(KeyType::HmacSha256, key, KeyVersion(1), "k"),
            RecordPath::key_version(KeyType::Ed25519, key, KeyVersion(1), "k"),
            RecordPath::key_version(KeyType::EcdsaP256, key, KeyVersion(1), "k"),
            RecordPath::key_version(KeyType::Aes256Gcm, key, KeyVersion(1), "l"),
            RecordPath::key_version(KeyType::Aes256Gcm, key, KeyVersion(2), "k"),
            RecordPath::key_version(
                KeyType::Aes256Gcm,
                KeyId::from_bytes([4; 16]),
                KeyVersion(1),
                "k",
            ),
            RecordPath::ca_key(),
            RecordPath::ring(),
            RecordPath::root_wrap("1"),
            RecordPath::policy("1"),
            RecordPath::policy("2"),
            RecordPath::device("1", key),
            RecordPath::device("1", KeyId::from_bytes([4; 16])),
        ];
        for sealed_for in &paths {
            let record = seal(&ring, sealed_for, 7, b"secret");
            for opened_for in &paths {
                let result = ring.open(opened_for, &record);
                if opened_for == sealed_for {
                    assert_eq!(result.unwrap().expose(), b"secret");
                } else {
                    assert_eq!(result.err(), Some(RecordError::Misplaced));
                }
            }
        }
    }

    #[test]
    fn a_record_opens_at_its_own_revision_alone() {
        let ring = ring(1);
        let path = RecordPath::policy("p");
        let mut record = seal(&ring, &path, 7, b"text");
        assert_eq!(ring.open(&path, &record).unwrap().expose(), b"text");
        for expected in [0, 6, 8, u64::MAX] {
            record.revision = expected;
            let found = 7;
            let refused = Some(RecordError::Revision { found, expected });
            assert_eq!(ring.open(&path, &record).err(), refused);
        }
    }

    #[test]
    fn another_ring_a_missing_term_and_any_changed_byte_are_refused() {
        let mut one = ring(1);
        let path = RecordPath::device("mon-1", KeyId::from_bytes([3; 16]));
        let record = seal(&one, &path, 1, b"inventory");
        assert_eq!(
            ring(1).open(&path, &record).err(),
            Some(RecordError::Changed)
        );
        for byte in 0..record.record.len() {
            let mut changed = record.clone();
            changed.record[byte] ^= 0x40;
            assert!(
                one.open(&path, &changed).is_err(),
                "byte {byte} was changed unnoticed"
            );
        }
        one.wrapping_keys.clear();
        assert_eq!(
            one.open(&path, &record).err(),
            Some(RecordError::Term { term: 2 })
        );
    }

    #[test]
    fn the_term_key_opens_no_record_without_the_erase_key() {
        let ring = ring(1);
        let record = seal(&ring, &RecordPath::policy("p"), 1, b"text");
        assert!(record::open(&ring.term_keys[&2], &record.record).is_err());
        assert!(record::open(&ring.wrapping_keys[&2], &record.record).is_ok());
    }

    #[test]
    fn a_ring_opens_only_with_its_root_for_its_cluster_and_at_its_revision() {
        let ring = ring(1);
        let record = ring.wrap(ring.root(), (0, None), 1, 0).unwrap();
        let unwrap = |key: &SecretKey, cluster: u8, revision| {
            let root = RootKey::from_slice(ClusterId::from_bytes([cluster; 16]), key.expose());
            let record = record.clone();
            KeyRing::unwrap(Arc::new(root.unwrap()), &Sealed { revision, record }).err()
        };
        let own = ring.root().secret();
        assert_eq!(unwrap(own, 1, 1), None);
        assert_eq!(unwrap(own, 2, 1), Some(RecordError::Misplaced));
        assert_eq!(
            unwrap(&SecretKey::generate(), 1, 1),
            Some(RecordError::Changed)
        );
        let found = 1;
        let expected = 2;
        assert_eq!(
            unwrap(own, 1, 2),
            Some(RecordError::Revision { found, expected })
        );
    }
}
