//! The form of `node.toml`. Unknown entries are refused, so that typing errors are found.

use std::path::{Path, PathBuf};

use s3::StoreSettings;
use serde::{Deserialize, Serialize};

use super::ConfigError;
use crate::seal::TokenSettings;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    /// The folder of the node's identity, log, state and audit log.
    pub data_dir: PathBuf,
    /// The whole cluster belongs to one person, as under `ward up`: a service in use can then be
    /// changed, and firmware approved, without a second operator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_machine: bool,
    /// Refuses connections to and from processes of Ward without the post-quantum key exchange
    /// X25519MLKEM768, such as earlier releases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub require_hybrid_key_exchange: bool,
    /// The addresses that the node binds, each as `HOST:PORT`.
    pub listen: ListenSection,
    /// The addresses by which others reach the node, where they differ from those of `[listen]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<AdvertiseSection>,
    /// How the node gets the root key. With neither table below, it needs shares after each start.
    #[serde(default)]
    pub seal: SealSection,
    /// Scheduled backups; there are none without this table. It must be the same on every node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSection>,
    /// How nodes become voters. The leader's value counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<MembershipSection>,
    /// The Raft log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<LogSection>,
    /// Where to look for other nodes at the first start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<PeerSection>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ListenSection {
    /// For the tool, gateways and applications.
    pub api: String,
    /// For other nodes.
    pub peer: String,
    /// For hosts and people that enroll.
    pub join: String,
    /// For health and metrics, in plain HTTP.
    pub ops: String,
}

/// The addresses that a node announces to others.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AdvertiseSection {
    /// Replaces `listen.api`.
    pub api: Option<String>,
    /// Replaces `listen.peer`.
    pub peer: Option<String>,
    /// Replaces `listen.join`.
    pub join: Option<String>,
}

/// How a node gets the root key. With neither entry it needs shares after each start.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SealSection {
    /// A secret in a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<FileSealSection>,
    /// A key in a hardware security module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pkcs11: Option<TokenSettings>,
}

/// The schedule of backups; it must be the same on every node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct BackupSection {
    /// An absolute path that every node has mounted. Ward does not create the folder.
    pub folder: Option<PathBuf>,
    /// Hours between full backups, 1 to 744; default 24.
    pub every_hours: Option<u64>,
    /// The longest wait before changes are written as an increment, 1 to 30; default 10.
    pub increment_seconds: Option<u64>,
    /// Days until a backup is deleted, unless it is the newest; default 30.
    pub retention_days: Option<u64>,
    /// Days until a copy of an audit file is deleted; default 2555.
    pub audit_retention_days: Option<u64>,
    /// Refuse new keys, devices and secrets while backups fail, instead of warning; default false.
    /// Operators can still rotate.
    pub refuse_unsaved_keys: Option<bool>,
    /// An S3-compatible store, instead of `folder`. Deleting needs the permissions
    /// `s3:ListBucketVersions` and `s3:DeleteObjectVersion`.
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
    /// Seconds that a new node must keep up before it votes, at most 3600; default 5.
    pub steady_s: Option<u64>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LogSection {
    /// Entries between snapshots, 50 to 1000000; default 50000. Fewer make a start shorter, and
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
