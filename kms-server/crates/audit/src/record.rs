//! The audit record of a call. Handlers fill it in; it has no field for secrets.

use common::archive_read::ArchiveRead;
use envelope::context::EncryptionContext;
use envelope::id::{KeyId, KeyVersion};

use super::limits::TEXT_BYTES_MAX;

/// One call, or one batch of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRecord {
    /// Milliseconds since 1970-01-01 UTC, by this node's clock.
    pub time_ms: u64,
    /// Names the request in traces; may be empty.
    pub request_id: String,
    /// The caller's SPIFFE URI, or `anonymous` before a join.
    pub principal: String,
    /// The incarnation of the identity; none for the first one, and for one that is no longer
    /// accepted.
    pub incarnation: Option<u32>,
    /// Where the caller came from, `host:port`.
    pub peer: String,
    /// The action's name, as policies name it, where it is one.
    pub action: String,
    /// A key's name, a device's id, or `cluster`.
    pub resource: String,
    pub key_id: Option<KeyId>,
    pub key_version: Option<KeyVersion>,
    /// How many items the call had.
    pub count: u32,
    pub context: Option<ContextDigest>,
    pub outcome: Outcome,
    /// The machine-readable reason where it was not allowed, such as `KEY_DISABLED`.
    pub reason: Option<String>,
    /// Details: level, services and case of a containment order; what an approver signed; the
    /// approval of a change.
    pub order: Option<String>,
    /// What the reader of an archive declared; its texts are bounded.
    pub read: Option<Box<ArchiveRead>>,
    /// The subject of the login for which a console made the call.
    pub subject: Option<String>,
    /// How the directory of the login's provider names that person.
    pub account: Option<String>,
    pub policies: Vec<String>,
    /// The node's applied index when it was decided.
    pub applied_index: u64,
    /// If present, the record is no call, but a part of the text that a call of this action stored.
    pub text: Option<TextPart>,
}

/// A part of a stored text, such as a policy: as much as fits into one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextPart {
    /// From 1 on.
    pub part: usize,
    pub parts: usize,
    pub text: String,
}

impl TextPart {
    /// All parts of `text`, in order.
    #[must_use]
    pub fn all(text: &str) -> Vec<Self> {
        let mut texts = vec![String::new()];
        let mut remaining = TEXT_BYTES_MAX;
        for letter in text.chars() {
            let bytes = escaped_bytes(letter);
            if bytes > remaining {
                texts.push(String::new());
                remaining = TEXT_BYTES_MAX;
            }
            remaining -= bytes;
            if let Some(last) = texts.last_mut() {
                last.push(letter);
            }
        }
        let parts = texts.len();
        let texts = texts.into_iter().zip(1..);
        texts
            .map(|(text, part)| Self { part, parts, text })
            .collect()
    }
}

/// The length of a character in JSON.
fn escaped_bytes(letter: char) -> usize {
    match letter {
        '"' | '\\' | '\n' | '\r' | '\t' => 2,
        letter if letter < ' ' => 6,
        letter => letter.len_utf8(),
    }
}

impl AuditRecord {
    /// A record of an allowed call with only the fields that every call has.
    #[must_use]
    pub fn new(time_ms: u64, principal: &str, action: &str, resource: &str) -> Self {
        Self {
            time_ms,
            request_id: String::new(),
            principal: principal.to_owned(),
            incarnation: None,
            peer: String::new(),
            action: action.to_owned(),
            resource: resource.to_owned(),
            key_id: None,
            key_version: None,
            count: 1,
            context: None,
            outcome: Outcome::Allowed,
            reason: None,
            order: None,
            read: None,
            subject: None,
            account: None,
            policies: Vec::new(),
            applied_index: 0,
            text: None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// Permitted; the answer follows the record.
    Allowed,
    /// Refused by policy or identity.
    Denied,
    /// Permitted, but it could not be done.
    Failed,
}

/// The SHA-256 of a canonical encryption context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContextDigest([u8; 32]);

impl ContextDigest {
    #[must_use]
    pub fn of(context: &EncryptionContext) -> Self {
        let digest = ring::digest::digest(&ring::digest::SHA256, &context.encode());
        Self(digest.as_ref().try_into().expect("SHA-256 has 32 bytes"))
    }

    /// Lower-case hex.
    #[must_use]
    pub fn to_hex(self) -> String {
        hex::encode(self.0)
    }
}
