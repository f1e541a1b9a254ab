//! Connections that come through a proxy. The PROXY header in front of their first byte says which
//! device they belong to, so it is read before anything else is decided.

use std::sync::Arc;
use std::time::Duration;

use sys::log::Line;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use super::report;
use crate::admission::refusal::{RejectReason, refusal_line};
use crate::limits::{PROXY_CHECK_TIMEOUT, PROXY_HEADERS_MAX};
use crate::socket::listener::IncomingConnection;
use crate::socket::{LocalConnection, proxy_protocol};

/// Places for connections whose header is awaited, shared by every data thread.
#[derive(Clone, Debug)]
pub(super) struct HeaderReader {
    permits: Arc<Semaphore>,
    timeout: Duration,
}

impl HeaderReader {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(PROXY_HEADERS_MAX)),
            timeout,
        }
    }

    /// Takes the header off: the addresses in it are the connection's own from then on. `None`
    /// when the connection has ended.
    pub(super) async fn read(&self, passed_on: IncomingConnection) -> Option<IncomingConnection> {
        let proxy = passed_on.source;
        let Ok(_permit) = self.permits.try_acquire() else {
            let reason = RejectReason::Overloaded;
            crate::admission::refusal::flow_refused(reason);
            report::proxy_refused(proxy.ip(), passed_on.destination, reason);
            if let Some(Line { left_out }) = refusal_line(&proxy.ip().to_string(), reason) {
                tracing::warn!(%proxy, left_out, "too many connections wait for their PROXY header");
            }
            return None;
        };
        let addresses = match proxy_protocol::read_header(&passed_on.tcp, self.timeout).await {
            Ok(addresses) => addresses,
            Err(error) => {
                let reason = RejectReason::NoProxyHeader;
                crate::admission::refusal::flow_refused(reason);
                report::proxy_refused(proxy.ip(), passed_on.destination, reason);
                if let Some(Line { left_out }) = refusal_line(&proxy.ip().to_string(), reason) {
                    let error = common::error::with_causes(&error);
                    tracing::warn!(%proxy, error, left_out, "no PROXY header");
                }
                return None;
            }
        };
        // In version 1, a proxy that checks whether the gateway is up names itself.
        let device = match addresses {
            Some(addresses) if addresses.source.ip() != proxy.ip() => Some(addresses),
            Some(addresses) if !ends_at_once(&passed_on.tcp).await => Some(addresses),
            Some(_) | None => None,
        };
        let Some(addresses) = device else {
            // It belongs to no device.
            if let Err(error) = LocalConnection::accepted(passed_on.tcp).close() {
                tracing::debug!(%proxy, %error, "connection of the proxy itself was reset");
            }
            return None;
        };
        Some(IncomingConnection {
            source: addresses.source,
            destination: Some(addresses.destination),
            ..passed_on
        })
    }
}

/// Whether a connection has ended without a single byte.
async fn ends_at_once(tcp: &TcpStream) -> bool {
    let peeked = tokio::time::timeout(PROXY_CHECK_TIMEOUT, tcp.peek(&mut [0])).await;
    matches!(peeked, Ok(Ok(0) | Err(_)))
}
