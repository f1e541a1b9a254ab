//! This host's interfaces, addresses and routes, as `ip -json` lists them.

use std::net::IpAddr;
use std::process::Command;

use ipnet::IpNet;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{Failure, Reason};

/// An entry of `ip -json -details address`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Link {
    pub(super) ifname: String,
    pub(super) address: String,
    pub(super) mtu: u32,
    pub(super) master: Option<String>,
    link_type: String,
    flags: Vec<String>,
    linkinfo: Value,
    stats64: Value,
    addr_info: Vec<Address>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Address {
    pub(super) local: IpAddr,
    pub(super) prefixlen: u8,
    scope: String,
    #[serde(default)]
    pub(super) dynamic: bool,
    pub(super) metric: Option<u32>,
    #[serde(default, rename = "valid_life_time")]
    pub(super) valid_s: u64,
}

/// An entry of `ip -json route`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct Route {
    pub(super) dst: String,
    pub(super) dev: String,
    pub(super) gateway: Option<IpAddr>,
    pub(super) protocol: String,
    pub(super) metric: Option<u32>,
    flags: Vec<String>,
}

impl Link {
    pub(super) fn all() -> Result<Vec<Self>, Failure> {
        // Only the second `-statistics` adds the changes of the carrier.
        ip(&["-details", "-statistics", "-statistics", "address"])
    }

    pub(super) fn global(&self) -> impl Iterator<Item = &Address> {
        self.addr_info.iter().filter(|it| it.scope == "global")
    }

    /// Its addresses from DHCP.
    pub(super) fn leased(&self) -> impl Iterator<Item = &Address> {
        self.global().filter(|it| it.dynamic && it.local.is_ipv4())
    }

    pub(super) fn has_default(&self, routes: &[Route]) -> bool {
        let mut own = routes.iter().filter(|route| route.dev == self.ifname);
        own.any(Route::is_default)
    }

    pub(super) fn is_in(&self, bridge: &str) -> bool {
        self.master.as_deref() == Some(bridge)
    }

    pub(super) fn is_wired(&self) -> bool {
        let kind = self.linkinfo["info_kind"].as_str();
        self.link_type == "ether"
            && !self.ifname.starts_with("wl")
            && matches!(kind, None | Some("veth" | "dsa"))
    }

    /// Whether it is switched on, with or without a cable.
    pub(super) fn is_up(&self) -> bool {
        self.flags.iter().any(|flag| flag == "UP")
    }

    pub(super) fn has_carrier(&self) -> bool {
        self.flags.iter().any(|flag| flag == "LOWER_UP")
    }

    pub(super) fn carrier_changes(&self) -> Option<u64> {
        self.stats64["tx"]["carrier_changes"].as_u64()
    }

    /// Whether its bridge does not use it.
    pub(super) fn is_disabled(&self) -> bool {
        self.linkinfo["info_slave_data"]["state"] == "disabled"
    }
}

impl Address {
    pub(super) fn is_neighbour_of(&self, host: IpAddr) -> bool {
        IpNet::new(self.local, self.prefixlen).is_ok_and(|subnet| subnet.contains(&host))
    }

    pub(super) fn with_prefix(&self) -> String {
        format!("{}/{}", self.local, self.prefixlen)
    }
}

impl Route {
    pub(super) fn ipv4() -> Result<Vec<Self>, Failure> {
        ip(&["-4", "route"])
    }

    /// Empty on a host without IPv6.
    pub(super) fn ipv6() -> Vec<Self> {
        ip(&["-6", "route"]).unwrap_or_default()
    }

    pub(super) fn is_default(&self) -> bool {
        self.dst == "default"
    }

    /// Whether its router counts as a neighbour, whatever the interface's subnets.
    pub(super) fn is_on_link(&self) -> bool {
        self.protocol != SUBNET_ROUTE && self.flags.iter().any(|flag| flag == "onlink")
    }
}

fn ip<T: DeserializeOwned>(arguments: &[&str]) -> Result<Vec<T>, Failure> {
    let output = Command::new("ip").arg("-json").args(arguments).output();
    let listed = output
        .ok()
        .and_then(|it| serde_json::from_slice(&it.stdout).ok());
    let sentence = "cannot list this host's ports with `ip`; install iproute2";
    listed.ok_or_else(|| Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// The protocol of a box's static routes that apply only in their router's subnet. No routing
/// daemon has this number.
pub(super) const SUBNET_ROUTE: &str = "158";
