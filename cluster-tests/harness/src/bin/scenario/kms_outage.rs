//! Prints whether the archive outlasts the KMS, and what its leases cost.

use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario::kms_outage::{self, Plan};

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u16).range(2..))]
    devices: u16,
    /// For how many rounds half of the devices are quiet; the others send once in each.
    #[arg(long, default_value_t = 24)]
    rounds: u32,
    #[arg(long, default_value_t = 300)]
    round_seconds: u64,
    #[arg(long, default_value_t = 600)]
    outage_seconds: u64,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let plan = Plan {
        devices: arguments.devices.into(),
        rounds: arguments.rounds,
        round: Duration::from_secs(arguments.round_seconds),
        outage: Duration::from_secs(arguments.outage_seconds),
    };
    kms_outage::run(ward, dir, &plan, |line| println!("{line}"));
}
