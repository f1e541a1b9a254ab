//! `ward discovery list`.

use clap::Args;
use collector_api::v1::{Host, ListHostsRequest};
use common::networks::parse_network;
use common::text::counted;
use inventory::{Declared, match_declared_macs, observed_macs};
use ipnet::IpNet;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::connect;
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Output, print};
use crate::text::Table;
use crate::time;

/// Which hosts.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those that are not certainly an enrolled device.
    #[arg(long)]
    unknown: bool,
    /// Only those in this network; may be repeated.
    #[arg(long, value_name = "NETWORK", value_parser = parse_network)]
    network: Vec<IpNet>,
}

#[derive(Serialize)]
#[serde(transparent)]
struct HostList {
    hosts: Vec<Host>,
    #[serde(skip)]
    all: usize,
}

pub(super) async fn run(global: &GlobalOptions, arguments: &ListArguments) -> Result<(), Failure> {
    let collector = connect(global).await?;
    let request = ListHostsRequest {
        networks: arguments.network.iter().map(ToString::to_string).collect(),
        with_scan_results: true,
    };
    let mut hosts = collector.list_hosts(request).await?.hosts;
    let observed = collector.list_observed_devices().await?;
    let declared = Declared::load(&crate::client::client(global)?).await?;
    match_declared_macs(&mut hosts, &declared, &observed_macs(&observed));

    let all = hosts.len();
    hosts.retain(|host| !arguments.unknown || host.confidence != "certain");
    print(global.format(), &HostList { hosts, all })
}

impl Output for HostList {
    fn text(&self) -> String {
        let heading = [
            "ADDRESS", "MAC", "MAKER", "SEEN BY", "LAST", "TALKS TO", "OPEN", "DEVICE",
        ];
        let mut table = Table::new(&heading);
        for host in &self.hosts {
            let peers = host.peers.iter().map(|peer| {
                if peer.refused {
                    format!("{} (refused)", peer.address)
                } else {
                    peer.address.clone()
                }
            });
            table.row([
                host.address.clone(),
                host.mac.clone(),
                host.hardware_vendor.clone(),
                host.sources.join(","),
                time::local(host.last_seen_ms),
                first_few(peers.collect()),
                open(host),
                device(host),
            ]);
        }
        table.text() + &count_line(self.hosts.len(), self.all, "host")
    }
}

/// Its open ports, and what scanners have found.
fn open(host: &Host) -> String {
    let ports = first_few(host.open_ports.clone());
    match host.scan_result_count {
        0 => ports,
        count if ports.is_empty() => counted(count, "result"),
        count => format!("{ports}; {}", counted(count, "result")),
    }
}

/// Which device the host is or may be, and why.
fn device(host: &Host) -> String {
    if host.device_id.is_empty() {
        return "unknown".to_owned();
    }

    let is_certain = host.confidence == "certain";
    let verb = if is_certain { "is" } else { "may be" };
    format!("{verb} {}: {}", host.device_id, host.match_reason)
}

fn first_few(mut items: Vec<String>) -> String {
    const SHOWN: usize = 2;
    if items.len() > SHOWN {
        let more = items.drain(SHOWN..).count();
        items.push(format!("{more} more"));
    }
    items.join(", ")
}
