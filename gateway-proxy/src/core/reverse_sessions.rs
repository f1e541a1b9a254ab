//! One UDP listener for a server that sends to a device. Each session becomes a
//! [reverse flow](super::reverse).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::CoreContext;
use super::reverse::{open_flow, refuse_source};
use crate::config::ReverseListener;
use crate::drain::Drain;
use crate::socket::LocalConnection;
use crate::socket::udp::{PortReader, Router, Session, SessionRoute};

struct ServerRouter {
    shared: CoreContext,
    reverse: Arc<ReverseListener>,
    drain: Drain,
}

/// Reads a server's datagrams until the gateway drains.
pub async fn listen_udp(
    shared: CoreContext,
    reverse: Arc<ReverseListener>,
    reader: PortReader,
    drain: Drain,
) {
    let router = ServerRouter {
        shared,
        reverse,
        drain: drain.clone(),
    };
    reader.serve(router, &drain).await;
}

impl Router for ServerRouter {
    fn route(&self, source: IpAddr) -> Option<SessionRoute> {
        self.reverse.from.lists(source).then(|| SessionRoute {
            device: self.reverse.device.clone(),
            service: self.reverse.service.clone(),
            max_delay_ms: self.reverse.max_delay_ms,
            answer_ports: Vec::new(),
            version: None,
        })
    }

    fn open(&self, source: SocketAddr, destination: SocketAddr, session: Session) {
        let shared = self.shared.clone();
        let reverse = Arc::clone(&self.reverse);
        let drain = self.drain.clone();
        let task = self.drain.track();
        let accepted = (LocalConnection::udp(session), source, Some(destination));
        // Owned by the runtime; ends when the session is handed over or rejected.
        sys::task::spawn_connection("reverse flow", async move {
            open_flow(&shared, &reverse, accepted, task, &drain).await;
        });
    }

    fn may_open(&self, _: IpAddr) -> bool {
        false
    }

    fn may_be_reassigned(&self, _: IpAddr) -> bool {
        false
    }

    fn report_denied(&self, source: IpAddr) {
        refuse_source(&self.shared, &self.reverse, source);
    }
}
