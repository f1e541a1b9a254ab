//! `log.floor`: the index below which this node's log is known to have been whole.
//!
//! It is stored outside the engine, like the identity file. If the log ends before this index,
//! somebody shortened it, and the node must not vote with it. The floor is raised when the node
//! stops and with every snapshot, so it does not detect what was lost since then; `engine` detects
//! a cut tail.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Text {
    index: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct LogFloor {
    path: PathBuf,
}

impl LogFloor {
    pub(crate) fn new(dir: &Path) -> Self {
        Self {
            path: dir.join("log.floor"),
        }
    }

    /// What the log must still reach; none when it was never written.
    pub(crate) fn load(&self) -> io::Result<Option<u64>> {
        match std::fs::read_to_string(&self.path) {
            Ok(text) => toml::from_str::<Text>(&text)
                .map(|text| Some(text.index))
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Records that the log reaches `index`, durably.
    pub(crate) fn raise(&self, index: u64) -> io::Result<()> {
        let text = toml::to_string(&Text { index }).map_err(io::Error::other)?;
        sys::file::write_atomic(&self.path, text.as_bytes(), 0o600)
    }
}
