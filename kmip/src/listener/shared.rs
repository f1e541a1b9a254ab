//! What all connections share.

use std::sync::Arc;

use kms_client::Client;
use net::limiter::KeyedLimiter;
use rustls::ServerConfig;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::refusals::Refusals;
use crate::limits::ADMITTED_MAX;

pub(super) struct Shared {
    pub(super) cluster: Client,
    /// `None` until the cluster has sent the certificate.
    pub(super) tls: watch::Sender<Option<Arc<ServerConfig>>>,
    /// Limits connections by the client's key.
    pub(super) admitted: KeyedLimiter<[u8; 32]>,
    pub(super) refusals: Refusals,
    pub(super) stopping: CancellationToken,
}

impl Shared {
    pub(super) fn new(cluster: Client) -> Self {
        Self {
            cluster,
            tls: watch::Sender::new(None),
            admitted: KeyedLimiter::new(ADMITTED_MAX.0, ADMITTED_MAX.1),
            refusals: Refusals::default(),
            stopping: CancellationToken::new(),
        }
    }
}
