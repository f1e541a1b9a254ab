//! `ward discovery …`: hosts whose traffic does not pass Ward.

mod exclusions;
mod list;

use clap::{Args, Subcommand};
use common::networks::parse_network;
use ipnet::IpNet;

use self::exclusions::ExclusionsArguments;
use self::list::ListArguments;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::error::Failure;
use crate::host::discovery_rules;
use crate::output;
use crate::sightings::import::{self, ImportArguments};

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum DiscoveryVerb {
    /// List the hosts that were seen, with the devices that they are or may be.
    ///
    /// With --output json it also has the results for hosts that are not matched to a device. If
    /// those of scanners are too many for one answer, select hosts with --network.
    List(ListArguments),
    /// Send the collector files: a scanner's report, nmap's XML, or what a sensor has logged.
    ///
    /// A host of a scanner's report is the device with its MAC address, or else the one that had
    /// its IP address at the time of the scan. Its results become findings. The exit status is 1 if
    /// no host is taken, or if any part of the report is refused.
    ///
    /// Records of logs may be wrapped by syslog or a log shipper, but fields renamed to ECS are not
    /// read. Joined files must have one character set. Rows dated more than a day ahead are
    /// refused. The exit status is 1 if a file is empty, has no known format, or has refused rows
    /// and no taken one.
    Import(ImportArguments),
    /// Write the addresses that a vulnerability scanner must not touch.
    ///
    /// These are the addresses and DHCP pools of critical devices, and of those with `--scanning
    /// never`, but not of those with `--scanning allowed`. If the address of one is not known, or
    /// the collector does not answer, the exit status is 1, and the file only gains addresses.
    #[command(visible_alias = "export")]
    Exclusions(ExclusionsArguments),
    /// Print the commands that make a host's kernel note connections. Changes nothing.
    Rules(RulesArguments),
}

/// Which connections.
#[derive(Args, Debug)]
pub(crate) struct RulesArguments {
    /// A network of devices, such as 10.7.0.0/16; may be repeated.
    #[arg(long, value_name = "NETWORK", required = true, value_parser = parse_network)]
    network: Vec<IpNet>,
    /// An interface at a mirror port; may be repeated. What the host routes is always noted.
    #[arg(long, value_name = "INTERFACE", value_parser = interface)]
    mirror: Vec<String>,
}

pub(crate) fn run(global: &GlobalOptions, verb: DiscoveryVerb) -> Result<(), Failure> {
    match verb {
        DiscoveryVerb::List(arguments) => call_kms(global, list::run(global, &arguments)),
        DiscoveryVerb::Import(arguments) => import::run(global, &arguments),
        DiscoveryVerb::Exclusions(arguments) => {
            call_kms(global, exclusions::run(global, &arguments))
        }
        DiscoveryVerb::Rules(RulesArguments { network, mirror }) => {
            output::line(discovery_rules::script(&network, &mirror).trim_end())
        }
    }
}

/// The name is written into a shell script.
fn interface(name: &str) -> Result<String, &'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_name = (1..=15).contains(&name.len()) && name.bytes().all(is_allowed);
    let advice = "write the name of an interface, such as eth2";
    is_name.then(|| name.to_owned()).ok_or(advice)
}
