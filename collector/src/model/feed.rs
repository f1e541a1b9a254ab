//! A feed and its files, as the store has them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use collector_api::v1::FileRemark;
use serde::{Deserialize, Serialize};

/// A source of advisories. It has no `Debug`, since its settings may have secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Feed {
    pub(crate) name: String,
    /// The path, or the address without its query.
    pub(crate) origin: String,
    pub(crate) source: FeedSource,
    pub(crate) added_by: String,
    /// Differs each time it is added, so that a task of the former settings stores nothing.
    pub(crate) added_ms: u64,
    pub(crate) status: FeedStatus,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FeedSource {
    /// By uploads.
    Copy,
    /// From the folder `origin` on this host.
    Folder,
    Address(FeedAddress),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FeedAddress {
    pub(crate) url: String,
    /// Empty for that of the environment.
    pub(crate) proxy: String,
    /// DER in base64; empty for the authorities of the host.
    pub(crate) ca_certificates: Vec<String>,
    pub(crate) every_ms: u64,
    #[serde(default)]
    pub(crate) credentials: FeedCredentials,
}

/// The fields are those of `v1::FeedCredentials`, with DER in base64.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FeedCredentials {
    pub(crate) user: String,
    pub(crate) password: String,
    pub(crate) token: String,
    pub(crate) certificates: Vec<String>,
    pub(crate) key: String,
}

/// The outcome of the last attempts. The fields are those of `v1::Feed`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FeedStatus {
    pub(crate) last_success_ms: u64,
    pub(crate) last_attempt_ms: u64,
    pub(crate) next_attempt_ms: u64,
    pub(crate) failures: u32,
    pub(crate) error: String,
    /// By file.
    pub(crate) remarks: BTreeMap<String, Remark>,
    pub(crate) missing_files: u64,
    /// How many CVE records are left out, since they name none of `makers`.
    pub(crate) other_records: u64,
    pub(crate) makers: BTreeSet<String>,
}

/// Why a file is refused, or does not apply.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Remark {
    pub(crate) refused: bool,
    #[serde(default)]
    pub(crate) skipped: bool,
    pub(crate) message: String,
}

impl Remark {
    /// About a file that is stored.
    pub(crate) fn note(message: String) -> Self {
        Self {
            refused: false,
            skipped: false,
            message,
        }
    }

    /// About a file that cannot be read or stored.
    pub(crate) fn refusal(message: String) -> Self {
        Self {
            refused: true,
            ..Self::note(message)
        }
    }

    pub(crate) fn view(&self, file: &str) -> FileRemark {
        FileRemark {
            file: file.to_owned(),
            refused: self.refused,
            skipped: self.skipped,
            message: self.message.clone(),
        }
    }
}

/// By what a server and its index identify a version of a file; empty for other files.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Validators {
    pub(crate) url: String,
    pub(crate) etag: String,
    pub(crate) last_modified: String,
    /// The date in the index.
    pub(crate) listed: String,
}

pub(crate) struct FeedFile {
    /// What it contains; a feed has one file for each key.
    pub(crate) key: String,
    pub(crate) name: String,
    pub(crate) validators: Validators,
    pub(crate) content: Vec<u8>,
}

/// What one transaction changes of one feed.
pub(crate) struct FeedChange {
    pub(crate) name: String,
    /// `None` removes it with its files.
    pub(crate) feed: Option<Feed>,
    pub(crate) files: Vec<FeedFile>,
    pub(crate) removed_keys: Vec<String>,
}

impl fmt::Debug for FeedChange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "FeedChange({})", self.name)
    }
}
