//! The scenarios of backups, restores, seals and destruction, with their arguments.

use std::path::Path;

use clap::Subcommand;
use cluster_harness::scenario::recovery::{
    backup_size, carving, cold_start, power_cuts, worst_day,
};

#[derive(Subcommand)]
pub(super) enum Recovery {
    /// All nodes are lost; a restore by shares on new hosts, while gateways and devices run.
    WorstDay {
        /// Devices that get no order, and as many again that are enrolled after the full backup.
        #[arg(default_value_t = 10)]
        devices: usize,
        /// Seconds between increments.
        #[arg(long, default_value_t = 10)]
        increment_seconds: u32,
    },
    /// Many keys on one node: time and size of a backup, a writer's latency, time of the restore.
    BackupSize {
        /// Keys.
        #[arg(default_value_t = 1_000_000)]
        keys: usize,
    },
    /// Power cuts during save, restore, rewrap, rotation of shares and destruction.
    PowerCuts {
        /// Power cuts.
        #[arg(default_value_t = 200)]
        cuts: usize,
        /// Keys.
        #[arg(long, default_value_t = 2_000)]
        keys: usize,
        /// Decides when the cuts come; random by default.
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Searches the disks of all nodes for a key, before and after its destruction.
    Carving {
        /// Rotations of the key.
        #[arg(default_value_t = 20)]
        rotations: usize,
    },
    /// Starts all nodes under each kind of seal; wrong shares, and every order of right ones.
    ColdStart {
        /// Shares.
        #[arg(default_value_t = 5)]
        count: usize,
        /// How many of them are needed.
        #[arg(long, default_value_t = 3)]
        threshold: usize,
    },
}

pub(super) fn run(ward: &Path, dir: &Path, scenario: Recovery) {
    let print = &mut |line: &str| println!("{line}");
    match scenario {
        Recovery::WorstDay {
            devices,
            increment_seconds: increment_s,
        } => {
            let size = worst_day::Size {
                devices,
                increment_s,
            };
            worst_day::run(ward, dir, size, print);
        }
        Recovery::BackupSize { keys } => backup_size::run(ward, dir, keys, print),
        Recovery::PowerCuts { cuts, keys, seed } => {
            let seed = seed.unwrap_or_else(testkit::random::seed);
            let size = power_cuts::Size { cuts, keys, seed };
            if let Some(report) = power_cuts::run(ward, dir, size, print) {
                println!("{report}");
                assert_eq!(report.unusable(), 0, "seed {seed}");
            }
        }
        Recovery::Carving { rotations } => {
            carving::run(ward, dir, rotations, print);
        }
        Recovery::ColdStart { count, threshold } => {
            cold_start::run(
                ward,
                dir,
                cold_start::ShareCount { threshold, count },
                print,
            );
        }
    }
}
