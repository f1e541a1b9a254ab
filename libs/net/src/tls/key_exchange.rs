//! Which key exchange this process agrees to with other processes of Ward, and which it has made.
//!
//! The choice belongs to the process and not to a connection, so that no listener or client can be
//! left out. Connections to devices, servers and browsers are not affected.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

use rustls::crypto::SupportedKxGroup;
use rustls::crypto::ring::kx_group::X25519;
use rustls::{AlertDescription, CommonState, NamedGroup, PeerIncompatible};

use super::hybrid::X25519_MLKEM768;
use crate::crypto_provider::provider;

/// The groups that a process offers and accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyExchange {
    /// The default. A client sends shares for X25519MLKEM768 and for X25519, so a server that knows
    /// only the second answers at once.
    HybridPreferred,
    /// X25519MLKEM768 alone.
    HybridRequired,
    /// X25519 alone, which the first releases chose among themselves; for measurements.
    Classical,
}

static OF_PROCESS: RwLock<KeyExchange> = RwLock::new(KeyExchange::HybridPreferred);

impl KeyExchange {
    /// Applies to every TLS configuration that the process makes from now on.
    pub fn set_for_process(self) {
        *OF_PROCESS.write().unwrap_or_else(PoisonError::into_inner) = self;
    }

    pub(super) fn of_process() -> Self {
        *OF_PROCESS.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The preferred group is the first.
    pub(super) fn groups(self) -> Vec<&'static dyn SupportedKxGroup> {
        match self {
            Self::HybridPreferred => [&[X25519_MLKEM768][..], &provider().kx_groups].concat(),
            Self::HybridRequired => vec![X25519_MLKEM768],
            Self::Classical => vec![X25519],
        }
    }

    /// Whether a handshake has failed because of this choice. The first error is a server's, the
    /// second a client's.
    pub(super) fn explains(self, error: &rustls::Error) -> bool {
        self == Self::HybridRequired
            && matches!(
                error,
                rustls::Error::PeerIncompatible(PeerIncompatible::NoKxGroupsInCommon)
                    | rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)
            )
    }
}

/// A handshake has failed because this process requires the hybrid key exchange.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "the peer lacks the key exchange X25519MLKEM768: upgrade the peer, or remove \
     `require_hybrid_key_exchange` from the settings of this process"
)]
pub struct ClassicalPeer;

impl ClassicalPeer {
    /// Recognises it in the error of a handshake.
    #[must_use]
    pub fn of(error: &rustls::Error) -> Option<Self> {
        KeyExchange::of_process().explains(error).then_some(Self)
    }

    /// Replaces the error of a stream's handshake, if this is its cause.
    pub(crate) fn explain(error: io::Error) -> io::Error {
        let inner = error.get_ref();
        let tls = inner.and_then(|inner| inner.downcast_ref::<rustls::Error>());
        match tls.and_then(Self::of) {
            Some(refusal) => io::Error::new(io::ErrorKind::Unsupported, refusal),
            None => error,
        }
    }
}

/// The handshakes that this process has completed, as client and as server.
#[derive(Clone, Copy, Debug)]
pub struct Handshakes {
    /// With X25519MLKEM768.
    pub hybrid: u64,
    /// With any other group.
    pub classical: u64,
}

static HYBRID: AtomicU64 = AtomicU64::new(0);
static CLASSICAL: AtomicU64 = AtomicU64::new(0);

impl Handshakes {
    /// Counts the completed handshake of `session`.
    pub fn record(session: &CommonState) {
        let group = session.negotiated_key_exchange_group();
        let is_hybrid = group.is_some_and(|group| group.name() == NamedGroup::X25519MLKEM768);
        let count = if is_hybrid { &HYBRID } else { &CLASSICAL };
        count.fetch_add(1, Ordering::Relaxed);
    }

    /// Reads the counts.
    #[must_use]
    pub fn since_start() -> Self {
        Self {
            hybrid: HYBRID.load(Ordering::Relaxed),
            classical: CLASSICAL.load(Ordering::Relaxed),
        }
    }

    /// Each count with its label in metrics.
    #[must_use]
    pub fn labelled(self) -> [(&'static str, u64); 2] {
        [("hybrid", self.hybrid), ("classical", self.classical)]
    }
}
