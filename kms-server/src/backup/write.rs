//! Writes a backup or an increment, while the node continues to apply writes.

use std::io::{self, Write};

use envelope::context::{EncryptionContext, reserved};
use envelope::id::{DataKeyId, ObjectId};
use envelope::object::{Prologue, Sealer};
use envelope::secret::SecretKey;
use ring::digest::{Context, SHA256, digest};

use super::format::{MAGIC, PART_BYTES_MAX, VERSION};
use super::{BackupError, Entry, Header, Manifest, SealSummary};
use crate::ca::{Authority, Statement};
use crate::raft::{Export, Replica};
use crate::seal::{EraseKeys, KeyRing};
use crate::state::{
    BackupId, BackupRecord, ClusterRecord, FIRST_ERASABLE_TERM, Index, KeyRingRecord, Record,
    RecordPath,
};

pub(crate) struct Source<'a> {
    pub(crate) replica: &'a Replica,
    pub(crate) ring: &'a KeyRing,
    pub(crate) erase_keys: &'a EraseKeys,
}

/// A file whose index is fixed, and of which nothing is written yet.
pub(crate) struct Prepared {
    pub(crate) header: Header,
    export: Export,
    erase_keys: Vec<Entry>,
    key: SecretKey,
    authority: Authority,
}

/// What the header needs of the state, at the index of the export.
struct Summary {
    cluster: ClusterRecord,
    ring: KeyRingRecord,
    changes: u64,
}

impl Summary {
    fn of(index: &Index) -> Option<Self> {
        Some(Self {
            cluster: index.cluster()?.clone(),
            ring: index.key_ring()?,
            changes: index.changes(),
        })
    }
}

impl Source<'_> {
    /// Fixes the index of a full backup. `describe` gets its id, and returns its location and its
    /// name in the target. Blocking.
    pub(crate) fn full(
        &self,
        describe: impl FnOnce(&BackupId) -> (String, Option<String>),
    ) -> Result<Prepared, BackupError> {
        let (export, summary) = self.replica.export(Summary::of);
        let summary = summary.ok_or(BackupError::Rotating)?;
        let backup_id = *ObjectId::random()
            .as_bytes()
            .first_chunk()
            .expect("an id has 16 bytes");
        let mut prepared = self.prepare(export, &summary, &backup_id)?;
        (prepared.header.location, prepared.header.name) = describe(&backup_id);
        prepared.header.wraps = hex::encode(postcard::to_vec(&summary.ring.seals).map_err(other)?);
        let terms = summary.ring.live_terms().into_iter();
        for term in terms.filter(|term| *term >= FIRST_ERASABLE_TERM) {
            let record = self.erase_keys.load(term)?.ok_or(BackupError::Rotating)?;
            prepared.erase_keys.push(Entry::EraseKey(term, record));
        }
        Ok(prepared)
    }

    /// Fixes the index of the next increment of `base`; none if only a full backup can follow it.
    /// Blocking.
    pub(crate) fn increment(&self, base: &BackupRecord) -> Result<Option<Prepared>, BackupError> {
        let changes = self.replica.export_changes(base.through.index, Summary::of);
        // An increment has no seals and no erase keys of its own.
        let Some((export, Some(summary))) = changes else {
            return Ok(None);
        };
        if summary.ring.revision != base.key_ring_revision {
            return Ok(None);
        }
        let mut prepared = self.prepare(export, &summary, &base.backup_id)?;
        prepared.header.follows = Some(base.through.index);
        prepared.header.location.clone_from(&base.location);
        prepared.header.name.clone_from(&base.name);
        Ok(Some(prepared))
    }

    fn prepare(
        &self,
        export: Export,
        summary: &Summary,
        id: &BackupId,
    ) -> Result<Prepared, BackupError> {
        let Summary {
            cluster,
            ring,
            changes,
        } = summary;
        let root = self.ring.root();
        // Under a former root, the seals in the header would not open the file.
        KeyRing::unwrap(root.clone(), &cluster.key_ring).map_err(|_| BackupError::Rotating)?;
        let authority =
            Authority::of_cluster(cluster, self.ring).map_err(|_| BackupError::Rotating)?;
        let key = SecretKey::generate();
        let backup_id = hex::encode(id);
        let sealed_key = root.seal(
            &RecordPath::backup_key(&backup_id, export.index),
            key.expose(),
        );
        let header = Header {
            state_format: cluster.format_version,
            cluster_id: cluster.cluster_id.to_string(),
            backup_id,
            index: export.index,
            follows: None,
            created_ms: sys::clock::wall_ms(),
            location: String::new(),
            name: None,
            changes: *changes,
            announced: false,
            key_ring_revision: ring.revision,
            oldest_term: ring.oldest_term,
            seals: ring.seals.iter().map(SealSummary::from).collect(),
            authority: hex::encode(authority.certificate()),
            wraps: String::new(),
            key: hex::encode(sealed_key.map_err(other)?),
        };
        Ok(Prepared {
            header,
            export,
            erase_keys: Vec::new(),
            key,
            authority,
        })
    }
}

impl Prepared {
    /// Writes the whole file, and returns its size. Blocking.
    pub(crate) fn write(mut self, out: &mut impl Write) -> Result<u64, BackupError> {
        let header = serde_json::to_vec(&self.header).map_err(other)?;
        let mut file = Parts { out, bytes: 0 };
        file.put(&[*MAGIC, VERSION.to_be_bytes()].concat())?;
        file.part(&header)?;
        let mut manifest = Manifest {
            cluster_id: self.header.cluster_id.clone(),
            index: self.header.index,
            created_ms: self.header.created_ms,
            header_sha256: hex::encode(digest(&SHA256, &header)),
            ..Manifest::default()
        };
        let mut body = Body::begin(&self.key, &mut file)?;
        for entry in &self.erase_keys {
            body.add(entry, &mut file)?;
        }
        while let Some(page) = self.export.next_page() {
            for (id, record) in page {
                manifest.records += 1;
                manifest.keys += u64::from(matches!(record, Some(Record::Key(_))));
                manifest.devices += u64::from(matches!(record, Some(Record::Device(_))));
                body.add(&Entry::Record(id, record), &mut file)?;
            }
        }
        manifest.body_sha256 = body.finish(&mut file)?;
        let manifest = serde_json::to_vec(&manifest).map_err(other)?;
        file.part(&manifest)?;
        file.part(
            &self
                .authority
                .sign(Statement::Backup, &manifest)
                .map_err(other)?,
        )?;
        file.out.flush()?;
        Ok(file.bytes)
    }
}

struct Parts<W> {
    out: W,
    bytes: u64,
}

impl<W: Write> Parts<W> {
    fn part(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.put(&length(bytes)?)?;
        self.put(bytes)
    }

    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.bytes += bytes.len() as u64;
        self.out.write_all(bytes)
    }
}

/// The body while it is written.
struct Body {
    sealer: Sealer,
    digest: Context,
    entry: Vec<u8>,
    sealed: Vec<u8>,
}

impl Body {
    /// The first piece is the object's header alone.
    fn begin(key: &SecretKey, file: &mut Parts<impl Write>) -> Result<Self, BackupError> {
        let data_key_id = DataKeyId::random();
        let mut context = EncryptionContext::new();
        context
            .insert_reserved(reserved::DATA_KEY, data_key_id.to_string())
            .map_err(other)?;
        let prologue = Prologue {
            object_id: ObjectId::random(),
            data_key_id,
            context,
        };
        let sealer = Sealer::new(key, &prologue).map_err(other)?;
        let mut digest = Context::new(&SHA256);
        digest.update(sealer.header());
        file.part(sealer.header())?;
        Ok(Self {
            sealer,
            digest,
            entry: Vec::new(),
            sealed: Vec::new(),
        })
    }

    fn add(&mut self, entry: &Entry, file: &mut Parts<impl Write>) -> Result<(), BackupError> {
        self.entry.clear();
        postcard::to_extend(entry, &mut self.entry).map_err(other)?;
        self.sealer
            .update(&length(&self.entry)?, &mut self.sealed)
            .map_err(other)?;
        self.sealer
            .update(&self.entry, &mut self.sealed)
            .map_err(other)?;
        if self.sealed.len() >= PIECE_BYTES {
            self.digest.update(&self.sealed);
            file.part(&self.sealed)?;
            self.sealed.clear();
        }
        Ok(())
    }

    /// Returns the digest of all pieces, in hex.
    fn finish(mut self, file: &mut Parts<impl Write>) -> Result<String, BackupError> {
        self.sealer.finish(&mut self.sealed).map_err(other)?;
        self.digest.update(&self.sealed);
        file.part(&self.sealed)?;
        file.part(&[])?;
        Ok(hex::encode(self.digest.finish()))
    }
}

/// Refuses what a reader would refuse.
fn length(part: &[u8]) -> io::Result<[u8; 4]> {
    let length = u32::try_from(part.len())
        .ok()
        .filter(|_| part.len() <= PART_BYTES_MAX);
    length
        .map(u32::to_be_bytes)
        .ok_or_else(|| io::Error::other("a record is too large"))
}

fn other(error: impl std::error::Error + Send + Sync + 'static) -> BackupError {
    BackupError::Io(io::Error::other(error))
}

const PIECE_BYTES: usize = 128 * 1024;
