//! The clients that were refused since the last report to the cluster.

use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use kms_client::kmip::KmipRefusal;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::limits::REFUSALS_MAX;

#[derive(Default)]
pub(super) struct Refusals(Mutex<Vec<KmipRefusal>>);

/// What a connection has shown of its client so far.
pub(super) struct Peer {
    pub(super) address: IpAddr,
    /// Its cipher suites.
    pub(super) offered: String,
    pub(super) key_sha256: Option<[u8; 32]>,
    pub(super) subject: String,
}

impl Refusals {
    pub(super) fn add(&self, peer: &Peer, cause: &str) {
        static REFUSED: Repeats<IpAddr> = Repeats::new(1, REPEATED_LINE_PERIOD);

        let key = peer.key_sha256.map(Vec::from).unwrap_or_default();
        if let Some(Line { left_out }) = REFUSED.next(peer.address) {
            let fingerprint = hex::encode(&key);
            let Peer {
                address, offered, ..
            } = peer;
            tracing::warn!(%address, fingerprint, offered, left_out, "refused a client: {cause}");
        }

        let mut refusal = KmipRefusal {
            address: peer.address.to_string(),
            key_sha256: key.into(),
            subject: shortened(&peer.subject),
            cause: cause.to_owned(),
            offered: shortened(&peer.offered),
            count: 1,
            age_ms: 0,
        };
        let mut all = self.locked();
        let is_same =
            |it: &KmipRefusal| it.address == refusal.address && it.key_sha256 == refusal.key_sha256;
        if let Some(position) = all.iter().position(is_same) {
            refusal.count = all.swap_remove(position).count.saturating_add(1);
        }
        if all.len() < REFUSALS_MAX {
            all.push(refusal);
        }
    }

    pub(super) fn drain(&self) -> Vec<KmipRefusal> {
        std::mem::take(&mut self.locked())
    }

    fn locked(&self) -> MutexGuard<'_, Vec<KmipRefusal>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A report must fit into a request, whatever strangers send.
fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

const TEXT_BYTES_MAX: usize = 1_024;
