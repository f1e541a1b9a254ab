//! What clients and nodes share of single sign-on: the kind of a login, and the nonce that binds an
//! ID token to one key.

use std::str::FromStr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use envelope::id::ClusterId;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// Who holds the key of a session. The cluster stores it by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LoginKind {
    /// The person's own computer, after `ward login`.
    Tool,
    /// A console on a server. Its certificates may do less.
    Console,
}

impl LoginKind {
    /// As the wire and the nonce write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Tool => "tool",
            Self::Console => "console",
        }
    }

    /// The `nonce` of an ID token that is valid only for this cluster, kind and public key.
    #[must_use]
    pub fn nonce(self, cluster_id: ClusterId, spki_sha256: &[u8; 32]) -> String {
        let parts: [&[u8]; 4] = [
            b"ward login v1\0",
            cluster_id.as_bytes(),
            spki_sha256,
            self.as_str().as_bytes(),
        ];
        URL_SAFE_NO_PAD.encode(digest(&SHA256, &parts.concat()))
    }
}

impl FromStr for LoginKind {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut kinds = [Self::Tool, Self::Console].into_iter();
        let found = kinds.find(|kind| kind.as_str() == text);
        found.ok_or("the kind of a login is tool or console")
    }
}

/// What the cluster stores of the secret in a link for a console.
#[must_use]
pub fn link_hash(secret: &str) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, secret.as_bytes()).as_ref());
    hash
}

/// How long a link for a console can be used.
pub const LINK_VALIDITY: Duration = Duration::from_mins(10);

/// The longest session that such a link can open.
pub const LINK_LIFETIME_MAX: Duration = Duration::from_hours(12);

/// Begins the sentence among a request's effects that says why its reader cannot approve it.
pub const CANNOT_APPROVE: &str = "you cannot approve this request: ";

/// Begins the effect that says why its reader cannot complete their own request.
pub const CANNOT_COMPLETE: &str = "you cannot complete this request here: ";

/// Begins the effect that says that nobody can complete a request any more.
pub const OUTDATED: &str = "this request is outdated: ";
