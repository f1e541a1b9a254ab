//! Reads one file of a backup: checks its digests and signature, and with the root key its body.

use std::io::{BufReader, Read};

use envelope::object::{Opener, SALT_AND_COMMITMENT_BYTES};
use envelope::secret::{SecretKey, SecretVec};
use ring::digest::{Context, SHA256, digest};
use serde::Deserialize;

use super::format::{MAGIC, MALFORMED, PART_BYTES_MAX, VERSION, from_hex};
use super::{BackupError, Entry, Header, Manifest};
use crate::ca::Statement;
use crate::seal::RootKey;
use crate::state::{FORMAT_VERSION, RecordPath};

/// A file that is whole, and signed by the authority in its header.
#[derive(Clone, Debug)]
pub struct Inspected {
    pub header: Header,
    pub manifest: Manifest,
    pub bytes: u64,
}

/// A file of which the header was read.
pub(super) struct FileReader<R> {
    parts: Parts<R>,
    pub(super) header: Header,
    header_sha256: String,
}

impl<R: Read> FileReader<R> {
    pub(super) fn begin(input: R) -> Result<Self, BackupError> {
        let mut parts = Parts {
            input: BufReader::new(input),
            part: Vec::new(),
            bytes: 0,
        };
        match parts.four_bytes() {
            Ok(magic) if magic == *MAGIC => {}
            Ok(_) | Err(BackupError::Cut) => return Err(BackupError::NotABackup),
            Err(error) => return Err(error),
        }
        match u32::from_be_bytes(parts.four_bytes()?) {
            0 => return Err(MALFORMED),
            version => check_known(version, VERSION)?,
        }
        let bytes = parts.next()?;
        // First and alone: in a newer format the rest may have another form.
        let Format { state_format } = serde_json::from_slice(bytes).map_err(|_| MALFORMED)?;
        check_known(state_format, FORMAT_VERSION)?;
        let header = serde_json::from_slice(bytes).map_err(|_| MALFORMED)?;
        let header_sha256 = hex::encode(digest(&SHA256, bytes));
        Ok(Self {
            parts,
            header,
            header_sha256,
        })
    }

    /// Reads to the end without a key.
    pub(super) fn inspect(self) -> Result<Inspected, BackupError> {
        self.finish(|_| Ok(()))
    }

    /// Reads to the end, and passes each entry to `visit`. They are all only if this succeeds.
    pub(super) fn open(
        self,
        root: &RootKey,
        visit: impl FnMut(Entry),
    ) -> Result<Inspected, BackupError> {
        let path = RecordPath::backup_key(&self.header.backup_id, self.header.index);
        let key = root
            .open(&path, &from_hex(&self.header.key)?)
            .map_err(|_| UNDECRYPTABLE)?;
        let mut body = Body {
            key: SecretKey::from_slice(key.expose()).map_err(|_| UNDECRYPTABLE)?,
            opener: None,
            plain: SecretVec::new(),
            rest: Vec::new(),
            visit,
        };
        let inspected = self.finish(|piece| body.add(piece))?;
        body.finish().map(|()| inspected)
    }

    fn finish(
        mut self,
        mut body: impl FnMut(&[u8]) -> Result<(), BackupError>,
    ) -> Result<Inspected, BackupError> {
        let mut digest = Context::new(&SHA256);
        while let piece @ [_, ..] = self.parts.next()? {
            digest.update(piece);
            body(piece)?;
        }
        let text = self.parts.next()?.to_vec();
        if !Statement::Backup.is_signed(&self.header.authority_der()?, &text, self.parts.next()?) {
            return Err(BackupError::Damaged("its signature does not match"));
        }
        let manifest: Manifest = serde_json::from_slice(&text).map_err(|_| MALFORMED)?;
        let is_whole = manifest.header_sha256 == self.header_sha256
            && manifest.body_sha256 == hex::encode(digest.finish());
        if !is_whole || self.parts.input.read(&mut [0])? != 0 {
            return Err(BackupError::Damaged(
                "it does not match its signed manifest",
            ));
        }
        Ok(Inspected {
            header: self.header,
            manifest,
            bytes: self.parts.bytes,
        })
    }
}

#[derive(Deserialize)]
struct Format {
    state_format: u32,
}

fn check_known(found: u32, known: u32) -> Result<(), BackupError> {
    if found <= known {
        Ok(())
    } else {
        Err(BackupError::Newer { found, known })
    }
}

struct Parts<R> {
    input: BufReader<R>,
    part: Vec<u8>,
    bytes: u64,
}

impl<R: Read> Parts<R> {
    fn four_bytes(&mut self) -> Result<[u8; 4], BackupError> {
        let mut bytes = [0; 4];
        self.input.read_exact(&mut bytes)?;
        self.bytes += 4;
        Ok(bytes)
    }

    fn next(&mut self) -> Result<&[u8], BackupError> {
        let length = checked_length(self.four_bytes()?)?;
        self.part.resize(length, 0);
        self.input.read_exact(&mut self.part)?;
        self.bytes += length as u64;
        Ok(&self.part)
    }
}

fn checked_length(bytes: [u8; 4]) -> Result<usize, BackupError> {
    let length = usize::try_from(u32::from_be_bytes(bytes)).ok();
    let length = length.filter(|length| *length <= PART_BYTES_MAX);
    length.ok_or(BackupError::Damaged("a length is beyond its limit"))
}

/// The body while it is decrypted.
struct Body<V> {
    key: SecretKey,
    opener: Option<Opener>,
    plain: SecretVec,
    /// The beginning of an entry. Entries have no plaintext key.
    rest: Vec<u8>,
    visit: V,
}

impl<V: FnMut(Entry)> Body<V> {
    fn add(&mut self, piece: &[u8]) -> Result<(), BackupError> {
        let Some(opener) = &mut self.opener else {
            let parts = piece.split_last_chunk::<SALT_AND_COMMITMENT_BYTES>();
            let (prologue, salt_and_commitment) = parts.ok_or(UNDECRYPTABLE)?;
            let opener = Opener::new(&self.key, prologue, salt_and_commitment);
            self.opener = Some(opener.map_err(|_| UNDECRYPTABLE)?);
            return Ok(());
        };
        opener
            .update(piece, &mut self.plain)
            .map_err(|_| UNDECRYPTABLE)?;
        self.visit_entries()
    }

    fn finish(mut self) -> Result<(), BackupError> {
        let opener = self.opener.take().ok_or(UNDECRYPTABLE)?;
        opener.finish(&mut self.plain).map_err(|_| UNDECRYPTABLE)?;
        self.visit_entries()?;
        self.rest.is_empty().then_some(()).ok_or(UNREADABLE)
    }

    fn visit_entries(&mut self) -> Result<(), BackupError> {
        self.rest.extend_from_slice(self.plain.expose());
        self.plain.clear();
        let mut left = self.rest.as_slice();
        while let Some((bytes, after)) = left.split_first_chunk()
            && let Some((entry, after)) = after.split_at_checked(checked_length(*bytes)?)
        {
            (self.visit)(postcard::from_bytes(entry).map_err(|_| UNREADABLE)?);
            left = after;
        }
        let used = self.rest.len() - left.len();
        self.rest.drain(..used);
        Ok(())
    }
}

const UNDECRYPTABLE: BackupError = BackupError::Damaged("its body does not decrypt");
const UNREADABLE: BackupError = BackupError::Damaged("a record cannot be read");
