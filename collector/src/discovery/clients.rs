//! Lists who has connected to devices and exchanged data with them, as sensors have seen it.

use std::net::SocketAddr;

use collector_api::v1::DeviceClient;
use findings::host::{Host, Peer};
use inventory::Declared;

use super::list::identify;
use super::routed::Routed;
use crate::cluster::view::ClusterView;
use crate::model::Observations;

pub(crate) fn list(
    observations: &Observations,
    view: &ClusterView,
    declared: &Declared,
) -> Vec<DeviceClient> {
    let hosts = observations.hosts.iter();
    let hosts: Vec<_> = hosts
        .filter(|(_, host)| host.client_data_ms() != 0)
        .collect();
    if hosts.is_empty() {
        return Vec::new();
    }

    let routed = Routed::of(observations);
    let addresses = hosts.iter().map(|(address, _)| **address);
    let identities = identify(observations, view, declared, addresses);

    let mut clients = Vec::new();
    for ((address, host), identity) in hosts.into_iter().zip(identities) {
        if identity.confidence != "certain" {
            continue;
        }

        for client in host.clients.iter().filter(|client| client.data_ms != 0) {
            // A device may be the server of a service, to which a core connects.
            let target = SocketAddr::new(*address, client.address.port());
            if !routed.endpoints.contains(&target) {
                clients.push(to_wire(&identity.device_id, host, client));
            }
        }
    }
    clients
}

fn to_wire(device_id: &str, host: &Host, client: &Peer) -> DeviceClient {
    let address = client.address.ip();
    let is_same =
        |other: &&Peer| other.transport == client.transport && other.address.ip() == address;

    DeviceClient {
        device_id: device_id.to_owned(),
        address: address.to_canonical().to_string(),
        transport: client.transport.as_str().to_owned(),
        port: client.address.port().into(),
        first_seen_ms: client.first_seen_ms,
        data_ms: client.data_ms,
        tried_ports: host.clients.iter().filter(is_same).count() as u32,
    }
}
