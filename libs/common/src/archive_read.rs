//! What a reader of archived objects declares with each data key that it opens: policies decide by
//! it, and the audit record has it in its field `read`.

use serde::{Deserialize, Serialize};

/// One reading of objects of one device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveRead {
    /// The same for all data keys of one command: up to [`READ_ID_BYTES_MAX`] letters and digits.
    pub id: String,
    /// What the objects are opened for.
    pub purpose: Purpose,
    /// Why, in at most [`REASON_BYTES_MAX`] bytes; empty when none was given.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// How many objects are opened; 0 when that is not known beforehand.
    pub objects: u64,
    /// The time of the first, in milliseconds since 1970-01-01 UTC; 0 when it is not known.
    pub from_ms: u64,
    /// The time of the last.
    pub to_ms: u64,
    /// Of a replay: the receiver, `host:port`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub destination: String,
    /// Of a replay: whether it is sent without TLS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plaintext: bool,
}

/// What objects are opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Purpose {
    /// Their bytes are written out.
    Get,
    /// They are shown to a person.
    Show,
    /// They, or their data keys, are written to files.
    Export,
    /// The objects are sent again to a receiver.
    Replay,
    /// The objects are opened only to check their integrity.
    Verify,
}

impl Purpose {
    /// As policies, audit records and the wire write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Show => "show",
            Self::Export => "export",
            Self::Replay => "replay",
            Self::Verify => "verify",
        }
    }

    /// Parses a name such as `get` or `replay`; `None` for an unknown one.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let all = [
            Self::Get,
            Self::Show,
            Self::Export,
            Self::Replay,
            Self::Verify,
        ];
        all.into_iter().find(|purpose| purpose.as_str() == text)
    }
}

/// The longest id of a reading.
pub const READ_ID_BYTES_MAX: usize = 32;

/// The maximum length of the reason given for reading an archive, in bytes.
pub const REASON_BYTES_MAX: usize = 200;
