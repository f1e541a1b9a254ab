//! `ward gateway …`: what there is to do about a gateway that runs, and about its host.

pub(crate) mod admin;
pub(crate) mod firewall_rules;
pub(crate) mod health;
pub(crate) mod revoke;
pub(crate) mod serve;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use common::error::Error;
use gateway_proxy::limits::UPGRADE_DRAIN_MAX;

use crate::duration;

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
    /// Print the commands that make this host's kernel let the gateway intercept connections, or
    /// connect from devices' addresses. Only --follow and --prune change the kernel.
    #[command(alias = "rules")]
    FirewallRules(RulesArguments),
}

/// Which gateway.
#[derive(Args, Debug)]
pub(crate) struct GatewayArguments {
    /// Its settings, gateway.toml.
    ///
    /// Only the gateway's user and root may ask, through `admin.sock` in its state_dir.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
}

/// What to compare.
#[derive(Args, Debug)]
pub(crate) struct DiffArguments {
    /// The new settings.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Compare with these, and not with the gateway that runs on the same state_dir.
    #[arg(long, value_name = "FILE")]
    pub(crate) with: Option<PathBuf>,
}

/// How long to wait.
#[derive(Args, Debug)]
pub(crate) struct DrainArguments {
    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
    /// Stop waiting after this time; no flow is cut.
    #[arg(
        long,
        alias = "within",
        value_name = "TIME",
        default_value = "5m",
        value_parser = drain_time
    )]
    pub(crate) timeout: Duration,
}

/// How long the former process may last.
#[derive(Args, Debug)]
pub(crate) struct UpgradeArguments {
    #[command(flatten)]
    pub(crate) gateway: GatewayArguments,
    /// Reset what is still open after this time, 1h unless given; not for a core with an archive.
    #[arg(long, alias = "within", value_name = "TIME", value_parser = upgrade_time)]
    pub(crate) timeout: Option<Duration>,
}

/// For which gateway.
#[derive(Args, Debug)]
pub(crate) struct RulesArguments {
    /// Its settings, gateway.toml.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Also redirect what others send to the same servers through this host to the gateway, which
    /// refuses it; without this option that traffic passes as before, in plain text.
    #[arg(long)]
    pub(crate) closed: bool,
    /// Load the rules, and each second those that are missing, until stopped. Removes none: the
    /// device of a removed route stays refused. Needs root.
    #[arg(long, group = "load")]
    pub(crate) follow: bool,
    /// Remove the rules that no route needs any more: their devices then pass in plain text. Add
    /// --closed if servers are to stay closed. Needs root.
    #[arg(long, group = "load")]
    pub(crate) prune: bool,
    /// With --follow or --prune: save the loaded rules as this script, for the next boot.
    #[arg(long, alias = "save", value_name = "FILE", requires = "load")]
    pub(crate) out: Option<PathBuf>,
}

fn drain_time(text: &str) -> Result<Duration, Error> {
    timeout(text, Duration::from_secs(7 * 24 * 60 * 60))
}

fn upgrade_time(text: &str) -> Result<Duration, Error> {
    timeout(text, UPGRADE_DRAIN_MAX)
}

fn timeout(text: &str, longest: Duration) -> Result<Duration, Error> {
    duration::read(text, "smhd", longest).ok_or_else(|| {
        let longest = duration::written(longest, "dh");
        Error::invalid(format!(
            "write a whole number and s, m, h or d, at most {longest}"
        ))
    })
}
