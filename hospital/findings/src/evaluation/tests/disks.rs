//! Findings about the disks of Ward's processes.

use common::disk::DiskReport;
use kms_client::health::{ClusterDisks, DiskOwner};

use crate::evaluation::ProcessDisks;
use crate::evaluation::testing::Site;

fn core(disk: Option<DiskReport>) -> Option<ClusterDisks> {
    let owner = DiskOwner::Gateway("core-1".to_owned());
    Some(ClusterDisks::from([(owner, Vec::from_iter(disk))]))
}

fn disk(free_percent: u64) -> DiskReport {
    DiskReport {
        free_bytes: free_percent << 20,
        total_bytes: 100 << 20,
        ..DiskReport::default()
    }
}

/// The ratings of the open findings, after this answer of the cluster.
fn open_after(site: &mut Site, cluster: Option<ClusterDisks>) -> String {
    site.disks = ProcessDisks::new(Vec::new(), cluster.as_ref());
    site.evaluate();
    site.register.totals.open_findings.keys().cloned().collect()
}

#[test]
fn only_a_measurement_or_a_removal_ends_a_finding_about_space() {
    let mut site = Site::default();
    for (cluster, expected) in [
        (core(Some(disk(21))), ""),
        (core(Some(disk(15))), "medium"),
        (core(Some(disk(1))), "high"),
        (None, "high"),
        (core(None), "high"),
        (core(Some(DiskReport::default())), "high"),
        (core(Some(disk(21))), "high"),
        (core(Some(disk(30))), ""),
        (core(Some(disk(1))), "high"),
        (Some(ClusterDisks::new()), ""),
    ] {
        let open = open_after(&mut site, cluster.clone());
        assert_eq!(open, expected, "{cluster:?}");
    }
}

#[test]
fn a_restart_does_not_end_a_finding_about_a_forecast() {
    let mut site = Site::default();
    for (time_left_s, observed_s, expected) in [
        (Some(500_000), 100_000, "medium"),
        (None, 60, "medium"),
        (None, 100_000, ""),
    ] {
        let report = DiskReport {
            time_left_s,
            observed_s,
            ..disk(50)
        };
        assert_eq!(open_after(&mut site, core(Some(report))), expected);
    }
}
