//! The form of `node.toml`. Unknown entries are refused, so that typing errors are found.

use std::path::{Path, PathBuf};

use archive::reader::StoreSettings;
use serde::{Deserialize, Serialize};

use super::ConfigError;
use crate::seal::TokenSettings;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    pub data_dir: PathBuf,
    /// Whether the whole cluster runs on one machine and belongs to one person, as under `ward up`:
    /// a service in use is then changed without a second operator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_machine: bool,
    /// What it binds, `host:port` each.
    pub listen: ListenSection,
    /// The addresses for others; by default those that are bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<AdvertiseSection>,
    /// How it gets the root key.
    #[serde(default)]
    pub seal: SealSection,
    /// Where backups are written, and when; none without a schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSection>,
    /// The membership; missing entries have their defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<MembershipSection>,
    /// The log; missing entries have their defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<LogSection>,
    /// Hints for the first contact.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<PeerSection>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ListenSection {
    pub api: String,
    pub peer: String,
    pub join: String,
    /// Health and metrics.
    pub ops: String,
}

/// The addresses that a node announces to others.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AdvertiseSection {
    pub api: Option<String>,
    pub peer: Option<String>,
    pub join: Option<String>,
}

/// How a node gets the root key. With neither entry it needs shares after each start.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SealSection {
    /// From a file that only its owner reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<FileSealSection>,
    /// From a hardware security module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pkcs11: Option<TokenSettings>,
}

/// The schedule of backups; it must be the same on every node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct BackupSection {
    /// A folder that every node has mounted.
    pub folder: Option<PathBuf>,
    /// Hours between two full backups.
    pub every_hours: Option<u64>,
    /// The longest wait before changes are written as an increment.
    pub increment_seconds: Option<u64>,
    /// Days after which a backup is deleted, unless it is the newest.
    pub retention_days: Option<u64>,
    /// Days after which a copy of an audit file is deleted.
    pub audit_retention_days: Option<u64>,
    /// Instead of a folder: an S3-compatible store.
    pub store: Option<StoreSettings>,
}

/// A seal secret in a file.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FileSealSection {
    /// 32 secret bytes, mode 0600.
    pub path: PathBuf,
}

/// Settings of the membership; those of the leader count.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct MembershipSection {
    /// How many seconds a new node must keep up without interruption before it votes.
    pub steady_s: Option<u64>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LogSection {
    /// How many entries after a snapshot the next one is written: fewer make a start shorter and
    /// write the state more often.
    pub snapshot_entries: Option<u64>,
}

/// Where a member was last known to be.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PeerSection {
    /// The N of `node-N`.
    pub node_id: u64,
    /// Its peer listener, `host:port`.
    pub address: String,
}

impl ConfigFile {
    /// Reads the file at `path`; its values are not checked yet.
    ///
    /// # Errors
    /// When it cannot be read or is not understood.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = sys::text::read(path).map_err(|source| ConfigError::Read {
            path: path.to_owned(),
            source,
        })?;
        toml::from_str(&text).map_err(|error| ConfigError::Syntax {
            path: path.to_owned(),
            detail: error.to_string(),
        })
    }

    /// The text of the file.
    ///
    /// # Errors
    /// When a path is not UTF-8, which TOML cannot hold.
    pub fn to_toml(&self) -> Result<String, toml::ser::Error> {
        toml::to_string(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = r#"
data_dir = "/var/lib/ward/node-1"
[listen]
api = "127.0.0.1:7101"
peer = "127.0.0.1:7201"
join = "127.0.0.1:7301"
ops = "127.0.0.1:7401"
[seal.file]
path = "/var/lib/ward/seal/root"
[[peers]]
node_id = 2
address = "127.0.0.1:7202"
"#;

    #[test]
    fn reads_what_it_wrote() {
        let file: ConfigFile = toml::from_str(TEXT).unwrap();
        let again: ConfigFile = toml::from_str(&file.to_toml().unwrap()).unwrap();
        assert_eq!(again.listen.ops, "127.0.0.1:7401");
        assert_eq!(again.peers[0].node_id, 2);
    }

    #[test]
    fn refuses_a_misspelt_entry() {
        let misspelt = TEXT.replace("ops =", "opps =");
        assert!(toml::from_str::<ConfigFile>(&misspelt).is_err());
    }
}
