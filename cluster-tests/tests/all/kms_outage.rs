//! A short outage of the KMS. `just release-check leases` has 10 000 devices, and takes hours.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use cluster_harness::peers::echo::Echo;
use cluster_harness::process::wait;
use cluster_harness::scenario::kms_outage::{self, Plan};
use cluster_harness::site::Site;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn a_device_that_was_quiet_since_the_core_restarted_is_archived_without_the_kms() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let plan = Plan {
        devices: 4,
        rounds: 1,
        round: Duration::ZERO,
        outage: Duration::ZERO,
    };
    kms_outage::run(WARD.as_ref(), dir.path(), &plan, |line| println!("{line}"));
}

// Mutation: a stop leaves no mark of a recent gap.
#[test]
#[ignore = "ci: real processes"]
fn a_gap_that_is_recorded_during_a_stop_is_in_the_metrics_of_the_next_start() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = Echo::start(runtime.handle());
    let mut site = Site::start(runtime.handle(), WARD.as_ref(), dir.path());
    let ports = site.start_pair(1, &[("monitor".to_owned(), None)], server.address);
    let recent_gap = |site: &Site| {
        wait::until("the core's metrics", || {
            site.metric("core-1", "ward_archive_recent_gap")
        })
    };
    let exchange = || {
        let mut device = TcpStream::connect(ports[0].address).ok()?;
        device.set_read_timeout(Some(wait::DEADLINE)).unwrap();
        device.write_all(b"pulse 72").ok()?;
        device.read_exact(&mut [0; 8]).ok()
    };
    wait::until("an answer", exchange);
    wait::until("the message is archived", || {
        let objects = site.metric("core-1", "ward_archive_objects_total");
        objects.filter(|objects| *objects >= 2.0)
    });

    for node in site.cluster.numbers() {
        site.cluster.kill(node);
    }
    site.replace("core-1");
    wait::until("an answer without the KMS", exchange);
    assert_eq!(recent_gap(&site), 0.0, "it still waits for its data key");

    site.replace("core-1");
    assert_eq!(recent_gap(&site), 1.0);
}
