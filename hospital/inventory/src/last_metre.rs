//! Whether a device's unencrypted link to its edge gateway is its own cable, or a network.

use std::net::SocketAddr;

use collector_api::v1::PortFlow;

use crate::diagnose::Diagnoser;
use crate::row::{LastMetre, Peer, Protection, Row, RowRoute};

impl RowRoute {
    /// Whether a box intercepts this flow for it. It has counted those before the rules came.
    #[must_use]
    pub fn takes(&self, flow: &PortFlow) -> bool {
        let transport = if self.protocol == "udp" { "udp" } else { "tcp" };
        let is_listener = |listen: SocketAddr| {
            flow.peer.parse() == Ok(listen.ip()) && flow.port == u32::from(listen.port())
        };
        flow.direction == "out"
            && flow.transport == transport
            && self.listen.parse().is_ok_and(is_listener)
    }
}

/// `current` are the peers that count for its protection.
pub(crate) fn of(row: &Row, current: &[Peer], diagnoser: &Diagnoser<'_>) -> Option<LastMetre> {
    if row.protection != Protection::AllButLastMetre {
        return None;
    }
    let port = |id: &str| {
        let gateway = diagnoser.gateway(id);
        let gateway = gateway.filter(|it| it.is_reporting() && !it.may_miss_orders())?;
        let port = gateway.reporter.as_ref()?.port.as_ref()?;
        (!port.mode.is_empty() && port.cabled_devices.contains(&row.id)).then_some(port)
    };
    let are_all_boxes = |edge: &str| {
        port(edge).is_some_and(|own| {
            own.devices.contains(&row.id) && own.members.iter().all(|id| port(id).is_some())
        })
    };
    let mut conversations = current.iter().filter_map(|it| it.conversation.as_ref());
    let is_cable = diagnoser.is_observed
        && row.routes.iter().all(|route| route.errors.is_empty())
        && conversations.all(|it| are_all_boxes(&it.edge));
    Some(if is_cable {
        LastMetre::Cable
    } else {
        LastMetre::Network
    })
}
