//! The key hierarchy at rest, and the seals that open it.
//!
//! ```text
//! seal (file, shares, PKCS#11) ─▶ root key ─▶ term key ─┬─▶ records
//!                                                └─▶ erase key (outside the replicated state)
//! ```
//!
//! Several seals may wrap the same root at once, and any one of them opens it. The wraps are part
//! of the replicated state; the seals' secrets never are.

mod change;
mod erase_keys;
mod file;
mod key_ring;
mod root;
mod sealing;
mod secret;
mod settings;
mod share_collector;
mod shares;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod wycheproof;

pub use change::KeyRingChange;
pub use erase_keys::EraseKeys;
pub use file::FileSeal;
pub use key_ring::{KeyRing, NewKeyRing};
pub use pkcs11::{TokenError, TokenSettings};
pub use root::RootKey;
pub use sealing::RecordError;
pub use secret::SealSecret;
pub use settings::SealSettings;
pub use share_collector::{CollectError, Collected, ShareCollector};
pub use shares::{SHARES_MAX, Share, ShareError, ShareSet};

#[derive(Debug, thiserror::Error)]
pub enum SealError {
    #[error("the seal's secret {path} cannot be used")]
    File {
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("the seal's secret {path} has mode {mode:o}; make it 600, owned by the node's user")]
    Mode { path: std::path::PathBuf, mode: u32 },
    #[error("the seal's secret {path} has {bytes} bytes instead of 32; restore the right file")]
    Length {
        path: std::path::PathBuf,
        bytes: u64,
    },
    /// Digits that were written out: they have half the strength.
    #[error(
        "the seal's secret {path} is 32 hexadecimal digits, which have half the strength of 32 \
         random bytes: generate it again with `head -c 32 /dev/urandom`"
    )]
    Digits { path: std::path::PathBuf },
    /// The secret is there already, and overwriting it would lose the cluster.
    #[error(
        "the seal's secret {path} exists already; keep it, or move it away if no cluster \
             needs it"
    )]
    Exists { path: std::path::PathBuf },
    /// Another seal's wrap, another cluster's, or one that was changed.
    #[error(
        "seal {seal} does not open this wrap of the root key: it belongs to another seal or \
             cluster, or was changed"
    )]
    NotOurs { seal: String },
    /// No seal of this node opens any wrap.
    #[error(
        "no configured seal opens the root key ({tried} tried, {wraps} wraps); restore the \
             seal's secret"
    )]
    NoneFits {
        /// How many seals were tried.
        tried: usize,
        /// How many wraps there are.
        wraps: usize,
    },
    /// The node has no seal that opens without a person.
    #[error("node.toml has no [seal.file] or [seal.pkcs11] for this; add the section")]
    NotConfigured,
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The root cannot be wrapped for a seal whose secret is not at hand.
    #[error(
        "the root key cannot be rotated without the secret of seal {seal}: put its file on the \
         leader, or remove that seal first"
    )]
    SecretNeeded { seal: String },
    /// A sealed record of the seals or the ring.
    #[error("a record of the key ring is damaged; restore the state")]
    Record(#[from] RecordError),
}
