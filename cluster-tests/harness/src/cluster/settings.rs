//! A node's settings file, written before it is enrolled, so that every port is one that was free.

use std::net::SocketAddr;

use super::Listen;

/// The addresses that a node advertises.
#[derive(Clone, Copy)]
pub(super) struct AdvertisedAddresses {
    pub(super) api: SocketAddr,
    /// Where other nodes reach it.
    pub(super) peer: SocketAddr,
}

/// Settings of a node that advertises other addresses than it binds. It looks for members at
/// `other`.
pub(super) fn node(
    home: &str,
    listen: Listen,
    advertised: AdvertisedAddresses,
    seal: &str,
    other: Option<(u64, SocketAddr)>,
    snapshot_entries: Option<u64>,
) -> String {
    let log = snapshot_entries.map_or(String::new(), |entries| {
        format!("[log]\nsnapshot_entries = {entries}\n")
    });
    let peers = other.map_or(String::new(), |(member, address)| {
        format!("[[peers]]\nnode_id = {member}\naddress = \"{address}\"\n")
    });
    let AdvertisedAddresses {
        api: advertised_api,
        peer: advertised_peer,
    } = advertised;
    let Listen {
        api,
        peer,
        join,
        ops,
    } = listen;
    format!(
        "data_dir = \"{home}\"\n\
         [listen]\napi = \"{api}\"\npeer = \"{peer}\"\njoin = \"{join}\"\nops = \"{ops}\"\n\
         [advertise]\napi = \"{advertised_api}\"\npeer = \"{advertised_peer}\"\n\
         [seal.file]\npath = \"{seal}\"\n{log}{peers}"
    )
}
