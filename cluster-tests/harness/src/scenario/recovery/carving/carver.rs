//! Recovers keys from disks and the file seal by docs/reference/formats.md, without the node's
//! code: finds every sealed record, opens each with every key, and uses what it finds as further
//! keys.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use envelope::hierarchy::{seal_private_key, wrapping_key};
use envelope::hpke;
use envelope::id::KeyId;
use envelope::record::{self, RecordHeader, RecordPurpose};
use envelope::secret::SecretKey;

use crate::cluster::disk::Disk;
use crate::process::files;

/// What was found so far.
pub(super) struct Carver {
    /// How many bytes were searched.
    pub(super) bytes: usize,
    /// Each record, by its header and salt.
    records: BTreeMap<Vec<u8>, Carved>,
    /// What may be root keys that are encrypted to the seal's public key.
    root_wraps: BTreeSet<Vec<u8>>,
    seal: Key,
    seal_name: String,
}

/// What is recovered of one key.
pub(super) struct Recovered {
    /// Positions at which a record of it begins.
    pub(super) copies: usize,
    /// Keys with which each of them was tried.
    pub(super) tried: usize,
    /// Versions whose material was decrypted.
    pub(super) versions: usize,
}

struct Carved {
    header: RecordHeader,
    /// Each copy with the bytes after it: a record does not contain its length.
    copies: Vec<Vec<u8>>,
}

type Key = [u8; SecretKey::BYTES];

impl Carver {
    pub(super) fn new(seal: &[u8], seal_name: String) -> Self {
        Self {
            bytes: 0,
            records: BTreeMap::new(),
            root_wraps: BTreeSet::new(),
            seal: seal.try_into().expect("a seal has 32 bytes"),
            seal_name,
        }
    }

    /// Searches the image, with its free blocks and its journal; and the files, whose blocks need
    /// not be adjacent in the image.
    pub(super) fn search_disk(&mut self, disk: &Disk, mounted_at: &Path) {
        self.search(&disk.read_image());
        for file in files::below(mounted_at) {
            // A running node removes files.
            self.search(&fs::read(file).unwrap_or_default());
        }
    }

    /// Opens records until no further key turns up.
    pub(super) fn recover<const N: usize>(&self, ids: [KeyId; N]) -> [Recovered; N] {
        let mut secrets = BTreeSet::from([self.seal]);
        secrets.extend(self.open_root_wraps());
        let keys = loop {
            let keys = with_derived(&secrets);
            let known = secrets.len();
            for carved in self.records.values() {
                let entry_bytes = if carved.header.purpose == RecordPurpose::KeyRing {
                    RING_ENTRY_BYTES
                } else if KEYS_OF_KEYS.contains(&carved.header.purpose) {
                    SecretKey::BYTES
                } else {
                    continue;
                };
                let plaintext = carved.open(&keys).unwrap_or_default();
                let entries = plaintext.chunks_exact(entry_bytes);
                secrets.extend(entries.filter_map(|entry| entry.last_chunk().copied()));
            }
            if secrets.len() == known {
                break keys;
            }
        };
        ids.map(|id| {
            let records = self.records.values().filter(|carved| {
                carved.header.key_id == id && carved.header.purpose == RecordPurpose::KeyVersion
            });
            let opened = records.clone().filter(|it| it.open(&keys).is_some());
            let versions: BTreeSet<_> = opened.map(|it| it.header.key_version.0).collect();
            Recovered {
                copies: records.map(|carved| carved.copies.len()).sum(),
                tried: keys.len(),
                versions: versions.len(),
            }
        })
    }

    fn open_root_wraps(&self) -> Vec<Key> {
        let private = seal_private_key(&SecretKey::from_slice(&self.seal).expect("a key"));
        let clusters = self
            .records
            .values()
            .map(|it| *it.header.cluster_id.as_bytes());
        let mut roots = Vec::new();
        for cluster in clusters.collect::<BTreeSet<_>>() {
            let info = [b"ward/root/v1\0", &cluster[..], self.seal_name.as_bytes()].concat();
            let wraps = self.root_wraps.iter();
            let opened = wraps.filter_map(|wrap| hpke::open(&private, &info, wrap).ok());
            roots.extend(opened.filter_map(|root| Key::try_from(root.expose()).ok()));
        }
        roots
    }

    fn search(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len();
        // Such a wrap has no magic, and follows the seal's name after a few bytes.
        for at in find_all(bytes, self.seal_name.as_bytes()) {
            let wraps = bytes[at + self.seal_name.len()..].windows(ROOT_WRAP_BYTES);
            self.root_wraps.extend(wraps.take(8).map(<[u8]>::to_vec));
        }
        for at in find_all(bytes, MAGIC) {
            // Padded, since a parser demands the space of a commitment and a tag.
            let mut copy = bytes[at..bytes.len().min(at + RECORD_BYTES_MAX)].to_vec();
            copy.resize(RECORD_BYTES_MAX, 0);
            if let Ok(header) = RecordHeader::parse(&copy) {
                let entry = self.records.entry(copy[..header_bytes(&header)].to_vec());
                let copies = Vec::new();
                entry.or_insert(Carved { header, copies }).copies.push(copy);
            }
        }
    }
}

impl Carved {
    fn open(&self, keys: &[SecretKey]) -> Option<Vec<u8>> {
        let plaintext_bytes: Vec<usize> = if self.header.purpose == RecordPurpose::KeyRing {
            (1..=TERMS_MAX).map(|it| it * RING_ENTRY_BYTES).collect()
        } else {
            vec![SecretKey::BYTES]
        };
        let overhead = header_bytes(&self.header) + COMMITMENT_AND_TAG_BYTES;
        let cut = |bytes: usize| self.copies.iter().filter_map(move |it| it.get(..bytes));
        let lengths = plaintext_bytes.iter().map(|bytes| overhead + bytes);
        let candidates: BTreeSet<&[u8]> = lengths.flat_map(cut).collect();
        candidates.into_iter().find_map(|candidate| {
            let (_, opened) = keys
                .iter()
                .find_map(|it| record::open(it, candidate).ok())?;
            Some(opened.expose().to_vec())
        })
    }
}

/// The secrets themselves, and each of them as a term key with each as its erase key.
fn with_derived(secrets: &BTreeSet<Key>) -> Vec<SecretKey> {
    let key = |bytes: &Key| SecretKey::from_slice(bytes).expect("a key's length");
    let mut keys: Vec<_> = secrets.iter().map(key).collect();
    for term_key in secrets.iter().map(key) {
        keys.extend(secrets.iter().map(|it| wrapping_key(&term_key, &key(it))));
    }
    keys
}

fn header_bytes(header: &RecordHeader) -> usize {
    FIXED_HEADER_BYTES + header.tree.len() + header.record_id.len() + header.attributes.len()
}

/// Most of a disk is zeros, which are skipped a block at a time.
fn find_all<'a>(bytes: &'a [u8], needle: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
    const ZEROS: [u8; 512] = [0; 512];
    let blocks = bytes.chunks(ZEROS.len()).enumerate();
    let written = blocks.filter(|(_, block)| *block != ZEROS);
    let positions = written.flat_map(|(at, block)| (at * ZEROS.len()..).take(block.len()));
    positions.filter(move |at| bytes[*at] == needle[0] && bytes[*at..].starts_with(needle))
}

const MAGIC: &[u8] = b"WKR1";
/// The numbers, three lengths and the salt.
const FIXED_HEADER_BYTES: usize = 72 + 3 * 2 + 32;
const COMMITMENT_AND_TAG_BYTES: usize = 32 + 16;
/// HPKE: the sender's public key, the root key and a tag.
const ROOT_WRAP_BYTES: usize = 32 + SecretKey::BYTES + 16;
/// A term and its key.
const RING_ENTRY_BYTES: usize = 4 + SecretKey::BYTES;
/// More than the scenario's rings have.
const TERMS_MAX: usize = 8;
const RECORD_BYTES_MAX: usize = 1_024;
/// The records, besides rings, whose plaintext may open others.
const KEYS_OF_KEYS: [RecordPurpose; 3] = [
    RecordPurpose::RootWrap,
    RecordPurpose::EraseKey,
    RecordPurpose::BackupKey,
];
