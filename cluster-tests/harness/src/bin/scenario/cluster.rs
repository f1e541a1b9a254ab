//! What is printed of clusters of KMS nodes alone.

use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario;
use cluster_harness::scenario::failover::{self, Size};
use cluster_harness::scenario::histories::{self, ClusterFault};

pub(super) fn keys(ward: &Path, dir: &Path, keys: usize) {
    let mut progress = |line: &str| println!("{line}");
    let size = scenario::keys::Size {
        keys,
        timeout: Duration::from_secs(1_800),
    };
    let seen = scenario::keys::run(ward, dir, size, &mut progress);
    let seconds = seen.filling.as_secs_f64();
    println!(
        "{} keys in {seconds:.1} s, {:.0} keys/s, {} calls repeated",
        seen.keys,
        seen.keys as f64 / seconds,
        seen.repeated
    );
    let mib = |bytes: &[u64]| -> Vec<u64> { bytes.iter().map(|it| it >> 20).collect() };
    println!("resident without keys {:?} MiB", mib(&seen.empty));
    println!(
        "after                            ready s  all keys  resident MiB         keys listed"
    );
    for stage in &seen.stages {
        println!(
            "{:<32} {:>7.1} {:>8.1}  {:<20}  {:?}, {} of {} samples decrypted",
            stage.what,
            stage.ready.as_secs_f64(),
            stage.complete.as_secs_f64(),
            format!("{:?}", mib(&stage.resident)),
            stage.counted,
            stage.opened.1,
            stage.opened.0
        );
        let more = stage.resident.iter().zip(&seen.empty);
        let each = more.map(|(now, empty)| now.saturating_sub(*empty) / seen.keys as u64);
        println!("{:<32} bytes a key: {:?}", "", each.collect::<Vec<_>>());
    }
    for (what, bytes) in &seen.disk {
        println!(
            "{what}: {bytes} bytes on the disk of a node, {} a key",
            bytes / seen.keys as u64
        );
    }
    match seen.snapshot_bytes {
        Some(bytes) => println!("the node without its disk received a snapshot of {bytes} bytes"),
        None => println!("the node without its disk received the log"),
    }
}

/// Kinds of faults, as the command line names them.
#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum FaultGroup {
    /// Kills and pauses.
    #[value(alias = "plain")]
    Processes,
    /// Ends at named points; only `--ward target/release/ward-cluster` has them.
    Crashes,
    /// A node is lost, and another one joins in its place.
    Members,
    /// Cut and slow links between nodes.
    #[value(alias = "ways")]
    Network,
    /// Power cuts and full disks.
    Disks,
    /// Wrong clocks.
    Clocks,
    /// One clock, the leader's and all clocks jump by 400 days, both ways, and return.
    ClockJumps,
    /// No faults.
    None,
}

impl FaultGroup {
    pub(super) fn faults(self) -> &'static [ClusterFault] {
        match self {
            Self::Processes => &ClusterFault::PROCESSES,
            Self::Crashes => &ClusterFault::CRASHES,
            Self::Members => &ClusterFault::MEMBERS,
            Self::Network => &ClusterFault::NETWORK,
            Self::Disks => &ClusterFault::DISKS,
            Self::Clocks => &ClusterFault::CLOCKS,
            Self::ClockJumps => &ClusterFault::CLOCK_JUMPS,
            Self::None => &[],
        }
    }
}

pub(super) fn histories(
    ward: &Path,
    dir: &Path,
    save_to: &Path,
    first: histories::Size,
    count: u64,
) {
    let mut all = histories::Total::default();
    for seed in (first.seed..).take(usize::try_from(count).unwrap_or(usize::MAX)) {
        let size = histories::Size {
            seed,
            ..first.clone()
        };
        let root = dir.join(seed.to_string());
        let Some(report) = histories::run(ward, &root, save_to, &size) else {
            return;
        };
        println!("seed {seed}: {report}");
        all.add(&report);
    }
    println!("{all}");
    assert!(all.is_right(), "see {}", save_to.display());
}

pub(super) fn failover(ward: &Path, dir: &Path, size: Size) {
    let seen = failover::run(ward, dir, size, &mut |step| println!("{step}"));
    if let Some(report) = seen {
        println!("{report}");
        assert_eq!(report.missing, 0, "acknowledged writes are missing");
    }
}
