//! Evidence from the data directories of nodes that are stopped, or from the copies of their logs
//! in a backup target.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use kms_server::audit::{AnchorsDocument, Expired};
use kms_server::backup::audit_parts;

use super::{LogVisitor, broken, io_failure};
use crate::cluster_file::ClusterFile;
use crate::error::{Failure, Reason};

/// The nodes' data directories below one of `ward up`; none when it is something else.
pub(super) fn of_data_dir(dir: &Path) -> Result<Option<Vec<(u64, PathBuf)>>, Failure> {
    let Some(file) = ClusterFile::load(&dir.join("cluster.toml"))? else {
        return Ok(None);
    };
    let folder = |(at, node): (usize, &crate::cluster_file::NodePorts)| {
        (node.id, dir.join(format!("node-{}", at + 1)))
    };
    Ok(Some(file.nodes.iter().enumerate().map(folder).collect()))
}

/// Whose data directory this is, or whose copy in a backup target.
pub(super) fn node_of(dir: &Path) -> Result<u64, Failure> {
    if is_copy(dir) {
        let path = dir.join(ANCHORS);
        let json = std::fs::read(&path).map_err(io_failure("read", &path))?;
        let document = AnchorsDocument::parse(&json);
        let malformed = |error| broken(format!("{} is {error}", path.display()));
        return Ok(document.map_err(malformed)?.node);
    }
    let given = kms_server::node::given(dir)?;
    given.map(|given| given.node_id).ok_or_else(|| {
        let sentence = format!(
            "{} is no node's data directory: name the `data_dir` of a node.toml, or \
             `audit/node-N` in a backup target",
            dir.display()
        );
        Failure::new(Reason::NO_CLUSTER, sentence)
    })
}

/// Reads the logs and the copies of the anchors beside them.
pub(super) fn read(folders: &[(u64, PathBuf)], sink: &mut impl LogVisitor) -> Result<(), Failure> {
    for (_, dir) in folders {
        let path = dir.join(ANCHORS);
        match std::fs::read(&path) {
            Ok(json) => sink.document(&json)?,
            // The other nodes' copies have the same anchors.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(io_failure("read", &path)(error)),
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
        let files = kms_server::audit::list(&audit)
            .map_err(|error| Failure::new(Reason::STORAGE, sys::terminal::chain(&error)))?;
        for file in files {
            sink.file(&file.name, file.bytes)?;
            read_file(&audit.join(&file.name), file.bytes, sink)?;
        }
        for (name, bytes) in audit_parts::join(&audit).map_err(io_failure("read", &audit))? {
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

fn read_expired(dir: &Path) -> Result<Option<Expired>, Failure> {
    let path = dir.join(Expired::FILE);
    let json = match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        json => json.map_err(io_failure("read", &path))?,
    };
    let malformed = |_| broken(format!("{} is malformed", path.display()));
    serde_json::from_slice(&json).map(Some).map_err(malformed)
}

fn read_file(path: &Path, bytes: u64, sink: &mut impl LogVisitor) -> Result<(), Failure> {
    let failed = io_failure("read", path);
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
