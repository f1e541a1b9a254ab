//! `ward gateway …`: what there is to do about a gateway that runs, and about its host.

pub(crate) mod admin;
pub(crate) mod firewall_rules;
pub(crate) mod local_orders;
pub(crate) mod serve;

use clap::Subcommand;

use self::admin::{DiffArguments, DrainArguments, GatewayArguments, UpgradeArguments};
use self::firewall_rules::RulesArguments;
use self::local_orders::{DeviceArguments, EdgeArguments, OrderArguments};

/// What to do about a gateway.
#[derive(Debug, Subcommand)]
pub(crate) enum GatewayVerb {
    /// Show its status, and whether its settings file has changed since it was loaded.
    Status(GatewayArguments),
    /// List its flows, the oldest first.
    Flows(GatewayArguments),
    /// Show what a reload would change, and what needs a restart.
    Diff(DiffArguments),
    /// Reload its settings file, entirely or not at all; a failure shows the reason. No flow ends.
    Reload(GatewayArguments),
    /// Accept no more flows and wait for the others to end; the process runs until it is stopped.
    Drain(DrainArguments),
    /// Replace the process by a new one of the present program; flows stay in the former process.
    /// At a core with an archive they have the `drain_seconds` of its settings to end.
    Upgrade(UpgradeArguments),
    /// Cut devices off at this gateway, without the KMS, until `ward gateway release`.
    Isolate(OrderArguments<DeviceArguments>),
    /// End an isolation at this gateway. Orders of the cluster stay.
    Release(DeviceArguments),
    /// At a core: refuse the flows of edge gateways, without the KMS, until `ward gateway accept`.
    Refuse(OrderArguments<EdgeArguments>),
    /// End a refusal of edge gateways at this core. A revocation stays.
    Accept(EdgeArguments),
    /// Print the commands that make this host's kernel let the gateway intercept connections, or
    /// connect from devices' addresses. Only --follow and --prune change the kernel.
    #[command(alias = "rules")]
    FirewallRules(RulesArguments),
}
