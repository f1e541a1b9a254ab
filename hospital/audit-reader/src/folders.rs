//! Evidence from the data directories of nodes that are stopped, or from the copies of their logs
//! in a backup target.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use kms_server_audit::{AnchorsDocument, Expired};

use crate::error::{Error, broken, unreadable};
use crate::visitor::LogVisitor;

/// Whose log this copy in a backup target has; none if `dir` is no such copy.
pub fn node_of_copy(dir: &Path) -> Result<Option<u64>, Error> {
    if !is_copy(dir) {
        return Ok(None);
    }
    let path = dir.join(ANCHORS);
    let json = std::fs::read(&path).map_err(unreadable(&path))?;
    let malformed = |error| broken(format!("{} is {error}", path.display()));
    Ok(Some(AnchorsDocument::parse(&json).map_err(malformed)?.node))
}

/// Reads the logs and the copies of the anchors beside them.
pub(super) fn read(folders: &[(u64, PathBuf)], sink: &mut impl LogVisitor) -> Result<(), Error> {
    for (_, dir) in folders {
        let path = dir.join(ANCHORS);
        match std::fs::read(&path) {
            Ok(json) => sink.document(&json)?,
            // The other nodes' copies have the same anchors.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(unreadable(&path)(error)),
        }
    }
    for (node, dir) in folders {
        let (audit, expired) = if is_copy(dir) {
            (dir.clone(), read_expired(dir)?)
        } else {
            (dir.join("audit"), None)
        };
        // What this user may not look at is not gone; reading it says so.
        if matches!(audit.try_exists(), Ok(false)) {
            let sentence = format!(
                "{} is gone, and the node's audit log with it",
                audit.display()
            );
            sink.missing(*node, broken(sentence))?;
            continue;
        }
        sink.node(*node)?;
        if let Some(expired) = expired {
            sink.expired(*node, expired);
        }
        let files = kms_server_audit::list(&audit)?;
        for file in files {
            sink.file(&file.name, file.bytes)?;
            read_file(&audit.join(&file.name), file.bytes, sink)?;
        }
        for (name, bytes) in kms_server_audit::join_parts(&audit).map_err(unreadable(&audit))? {
            sink.file(&name, bytes.len() as u64)?;
            bytes
                .chunks(BUFFER_BYTES)
                .try_for_each(|it| sink.data(it))?;
        }
    }
    Ok(())
}

/// A copy has the anchors next to the files, and nothing else of its node.
pub(super) fn is_copy(dir: &Path) -> bool {
    let has = |name: &str| dir.join(name).exists();
    has(ANCHORS) && !has("audit") && !has("identity.toml")
}

fn read_expired(dir: &Path) -> Result<Option<Expired>, Error> {
    let path = dir.join(Expired::FILE);
    let json = match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        json => json.map_err(unreadable(&path))?,
    };
    let malformed = |_| broken(format!("{} is malformed", path.display()));
    serde_json::from_slice(&json).map(Some).map_err(malformed)
}

fn read_file(path: &Path, bytes: u64, sink: &mut impl LogVisitor) -> Result<(), Error> {
    let failed = unreadable(path);
    let mut file = File::open(path).map_err(&failed)?.take(bytes);
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut left = bytes;
    while left > 0 {
        let read = file.read(&mut buffer).map_err(&failed)?;
        if read == 0 {
            let sentence = format!("{} became shorter while it was read", path.display());
            return Err(broken(sentence));
        }
        sink.data(&buffer[..read])?;
        left -= read as u64;
    }
    Ok(())
}

const ANCHORS: &str = "anchors.json";
const BUFFER_BYTES: usize = 256 * 1_024;
