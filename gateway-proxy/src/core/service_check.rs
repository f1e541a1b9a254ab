//! Tries a service once, for `ward service check`. It is the only connection to a server that is
//! not for a device's flow (ADR 0111).

use routes::MESSAGE_BYTES_MAX;
use routes::delivery::{CONNECTED, SERVICE_UNKNOWN, ServiceCheck, ServiceCheckResult, UDP};

use super::CoreContext;
use super::services::ResolvedService;
use crate::flow::loops::LoopCheck;
use crate::flow::serve::{ConnectTarget, connect};
use crate::socket::LocalOptions;

impl CoreContext {
    pub(crate) async fn check_service(&self, check: &ServiceCheck) -> ServiceCheckResult {
        let name = check.service.parse().ok();
        let (outcome, mut detail) = match name.and_then(|name| self.services.resolved(&name)) {
            None => (SERVICE_UNKNOWN, String::new()),
            Some(found) if found.service.protocol.is_udp() => (UDP, String::new()),
            Some(found) => self.connect_once(&found).await,
        };
        tracing::info!(service = check.service, outcome, detail, "service checked");

        detail.truncate(detail.floor_char_boundary(MESSAGE_BYTES_MAX));
        ServiceCheckResult {
            id: check.id,
            core: String::new(),
            outcome: outcome.to_owned(),
            detail,
        }
    }

    /// From this host's own address, and without a PROXY header or TLS: those would be bytes.
    async fn connect_once(&self, found: &ResolvedService) -> (&'static str, String) {
        let service = &found.service;
        let options = LocalOptions::new(service.protocol, service.user_timeout);
        let timeout = self.timeouts.upstream_connect;
        let target = ConnectTarget {
            bounds: service.bounds.as_deref(),
            ..ConnectTarget::to(&service.upstream, options, timeout, LoopCheck::Clear)
        };

        let connected = connect(target).await;
        let now = sys::clock::monotonic();
        match connected {
            Ok(server) => {
                // A server's TLS may still fail, which only a flow shows.
                if found.tls.is_none() {
                    found.contact.reached(now);
                }
                // If this fails, the server gets a reset instead.
                drop(server.close());
                (CONNECTED, service.upstream.to_string())
            }
            Err(failure) => {
                found.contact.failed(failure.reason, now);
                (failure.reason.as_str(), failure.detail)
            }
        }
    }
}
