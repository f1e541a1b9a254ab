//! The addresses of the conversations that pass Ward.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::fact;
use findings::host::Peer;

use crate::model::Observations;

#[derive(Default)]
pub(super) struct Routed {
    /// Each device's address with where it connects to, and when it last did.
    flows: HashMap<(IpAddr, SocketAddr), u64>,
    /// Of listeners and servers.
    pub(super) infrastructure: HashSet<IpAddr>,
    /// The same with their ports.
    pub(super) endpoints: HashSet<SocketAddr>,
}

impl Routed {
    pub(super) fn of(observations: &Observations) -> Self {
        let mut routed = Self::default();
        for device in observations.devices.values() {
            let addresses = device.facts.iter().filter(|it| it.name == fact::ADDRESS);
            let addresses: Vec<IpAddr> = addresses.filter_map(|it| it.value.parse().ok()).collect();
            for conversation in &device.conversations {
                let [listen, server] = [&conversation.listen, &conversation.server]
                    .map(|it| it.parse::<SocketAddr>().ok());
                routed
                    .infrastructure
                    .extend(listen.into_iter().chain(server).map(|it| it.ip()));
                routed.endpoints.extend(listen.into_iter().chain(server));
                let flows = addresses
                    .iter()
                    .filter_map(|address| Some((*address, listen?)));
                routed
                    .flows
                    .extend(flows.map(|flow| (flow, conversation.last_seen_ms)));
            }
        }
        routed
    }

    /// Whether a gateway forwards this connection; if it refused it, whether it has done so since.
    pub(super) fn forwards(&self, address: IpAddr, peer: &Peer) -> bool {
        let on_every_address = [IpAddr::from([0; 4]), IpAddr::from([0; 16])];
        let mut listeners = [peer.address.ip()].into_iter().chain(on_every_address);
        let last_ms =
            listeners.find_map(|ip| self.flows.get(&(address, (ip, peer.address.port()).into())));
        last_ms.is_some_and(|last_ms| !peer.refused || *last_ms >= peer.first_seen_ms)
    }
}
