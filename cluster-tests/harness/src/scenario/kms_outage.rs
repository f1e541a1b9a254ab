//! The archive during an outage of the KMS, for many devices of which half have been quiet, and
//! what their leases cost. All times are real: leases run by a clock that faketime does not move.
//!
//! ```text
//! all send once ─▶ the core restarts ─▶ half of them send ─▶ all nodes are killed, and all send
//! ```

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr};
use std::path::Path;
use std::time::Duration;

use common::reason::Reason;
use socket2::{Domain, Socket, Type};
use tokio::runtime::Runtime;

use crate::peers::echo::Echo;
use crate::process::tool::path_text;
use crate::process::{files, usage, wait};
use crate::site::{DEVICES_PER_EDGE, Site, source_address};

/// The size of a run.
pub struct Plan {
    pub devices: usize,
    /// In each round before the outage, the busy half of the devices sends a message each.
    pub rounds: u32,
    pub round: Duration,
    pub outage: Duration,
}

/// Runs it, and reports each result as a line.
///
/// # Panics
/// When a device is not served, or its message is not archived while the KMS is away.
pub fn run(ward: &Path, dir: &Path, plan: &Plan, report: impl Fn(String)) {
    let runtime = Runtime::new().expect("a runtime");
    let server = Echo::start(runtime.handle());
    let mut site = Site::with_elections(runtime.handle(), ward, dir);
    let edges = site.many_devices(runtime.handle(), plan.devices, server.address, true);

    send_round(&site, &edges, plan.devices, plan.round);
    report(format!(
        "first messages: {} data keys",
        lease_records(&site).0
    ));

    site.replace("core");
    let restarted = sys::clock::monotonic();
    wait_for_leases(&site, plan.devices);
    report(format!(
        "leases after a restart: {:.0?}",
        restarted.elapsed()
    ));

    report(quiet_period(&site, &edges, plan));

    for node in site.cluster.numbers() {
        site.cluster.kill(node);
    }
    let killed = sys::clock::monotonic();
    send_round(&site, &edges, plan.devices, plan.outage);
    let outage = killed.elapsed();
    report(format!(
        "all were archived during {outage:.0?} without the KMS"
    ));

    for node in site.cluster.numbers() {
        site.cluster.restart(node);
    }
    site.cluster.wait_all_vote();

    // Nothing is leased ahead for a revoked device.
    let revoke = ["device", "revoke", "device-0", "--yes"];
    site.cluster
        .tool
        .run_as_operator(&revoke, Some(Reason::DeviceRevoked));
    wait_for_leases(&site, plan.devices - 1);

    report(verify(site));
}

/// Lets half of the devices send, and describes what the leases cost meanwhile.
fn quiet_period(site: &Site, edges: &[SocketAddr], plan: &Plan) -> String {
    let (calls_before, bytes_before) = lease_records(site);
    let begun = sys::clock::monotonic();

    for _ in 0..plan.rounds {
        send_round(site, edges, plan.devices / 2, plan.round);
    }

    let hours = begun.elapsed().div_duration_f64(Duration::from_hours(1));
    let (calls, bytes) = lease_records(site);
    format!(
        "quiet for {hours:.2} hours: {:.0} calls and {:.0} bytes of audit records an hour; the \
         core has {} MiB",
        (calls - calls_before) as f64 / hours,
        (bytes - bytes_before) as f64 / hours,
        usage::memory_bytes(&[site.pid("core")]) >> 20,
    )
}

/// The first `devices` send a message each, spread over `period`. Waits until all are sealed.
fn send_round(site: &Site, edges: &[SocketAddr], devices: usize, period: Duration) {
    let sealed_bytes = || site.metric("core", "ward_archive_object_bytes_total");
    let before = wait::until("the core's metrics", sealed_bytes);
    let begun = sys::clock::monotonic();

    let send_from = |first| {
        for number in (first..devices).step_by(SENDERS) {
            let due = period.mul_f64((number + 1) as f64 / devices as f64);
            std::thread::sleep(due.saturating_sub(begun.elapsed()));

            let edge = edges[number / DEVICES_PER_EDGE];
            wait::until("an answer", || exchange(edge, number).ok());
        }
    };
    std::thread::scope(|scope| {
        for first in 0..SENDERS {
            scope.spawn(move || send_from(first));
        }
    });

    let expected = before + (2 * devices * MESSAGE.len()) as f64;
    wait::until("all messages and answers are archived", || {
        sealed_bytes().filter(|bytes| *bytes >= expected)
    });
}

fn exchange(edge: SocketAddr, device: usize) -> io::Result<()> {
    let mut socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from((source_address(device), 0)).into())?;
    socket.connect(&edge.into())?;
    socket.set_read_timeout(Some(wait::DEADLINE))?;

    socket.write_all(&MESSAGE)?;
    socket.read_exact(&mut [0; MESSAGE.len()])?;

    socket.shutdown(Shutdown::Write)?;
    socket.read_to_end(&mut Vec::new()).map(drop)
}

fn wait_for_leases(site: &Site, devices: usize) {
    let timeout = wait::DEADLINE + LEASE_TIME_MAX.mul_f64(devices as f64);

    wait::until_at_most(timeout, "a lease for each device", || {
        let leased = site.metric("core", "ward_archive_leased_devices")?;
        (leased as usize == devices).then_some(())
    });
}

/// The number and the bytes of all nodes' audit records of new data keys.
fn lease_records(site: &Site) -> (usize, usize) {
    let logs_of = |node| files::below(&site.cluster.home(node).join("audit"));
    let logs = site.cluster.numbers().flat_map(logs_of);
    let mut calls = 0;
    let mut bytes = 0;

    for log in logs.filter(|path| path.extension().is_some_and(|it| it == "jsonl")) {
        for line in std::fs::read_to_string(log).expect("a log").lines() {
            let record: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
            if record["action"] == "GenerateDataKey" {
                calls += 1;
                bytes += line.len() + 1;
            }
        }
    }
    (calls, bytes)
}

/// Stops the site, and opens everything that was archived.
fn verify(mut site: Site) -> String {
    site.stop_gateways();
    let folder = path_text(&site.home("core").join("archive"));
    let command = ["--archive-dir", &folder, "archive", "verify"];
    let verified = site.cluster.tool.json(&command);
    site.stop();

    assert!(
        verified["sound"] == true && verified["gaps"] == 0,
        "{verified}"
    );
    format!("{} objects verified, 0 gaps", verified["objects"])
}

const MESSAGE: [u8; 220] = [b'x'; 220];

/// Devices that may wait for an answer at the same time.
const SENDERS: usize = 16;

/// What each lease may add to a wait for all of them.
const LEASE_TIME_MAX: Duration = Duration::from_millis(50);
