//! The disk space of an archive whose devices stay connected and send a message a minute each.
//!
//! It runs in real time: commits, leases and segments end by the clock, and each takes space.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use super::archive_size::Size;
use crate::peers::hl7::{self, AckServer, Hl7Client};
use crate::process::{usage, wait};
use crate::stack::Plan;

/// What was archived, and the space that it takes.
pub struct Report {
    /// Messages and their answers.
    objects: usize,
    payload_bytes: usize,
    /// Allocated to all files below the archive's folder.
    disk_bytes: u64,
}

/// Runs it with the devices and the padding of `size`.
///
/// # Panics
/// When a message is not answered, or the archive lacks one.
pub fn run(ward: &Path, dir: &Path, size: Size, minutes: usize) -> Report {
    let server = AckServer::start();
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    plan.collector = false;
    let routes: Vec<SocketAddr> = (0..size.devices)
        .map(|number| plan.route(&format!("mon-{number}"), "hl7", server.address))
        .collect();

    let stack = plan.start();
    let payload_bytes = send(&routes, size.padding_bytes, minutes);
    stack.stop();

    // The stop has closed the last segment, and the next start indexes it.
    let stack = plan.start();
    let folder = plan.dir.join("core/archive");
    wait::until("the archive's jobs have ended", || {
        let before = usage::disk_bytes(&folder);
        std::thread::sleep(IDLE_INTERVAL);
        (usage::disk_bytes(&folder) == before).then_some(())
    });
    let verified = stack.json(&["archive", "verify"]);
    stack.stop();

    let objects = 2 * size.devices * minutes;
    assert!(
        verified["sound"] == true && verified["gaps"] == 0 && verified["objects"] == objects,
        "expected {objects} objects: {verified}"
    );
    Report {
        objects,
        payload_bytes,
        disk_bytes: usage::disk_bytes(&folder),
    }
}

/// Spreads the devices evenly over each minute. Returns the bytes of all messages and answers.
fn send(routes: &[SocketAddr], padding_bytes: usize, minutes: usize) -> usize {
    let connect = |route: &SocketAddr| Hl7Client::open(*route).expect("a route");
    let mut devices: Vec<Hl7Client> = routes.iter().map(connect).collect();
    let name = "X".repeat(padding_bytes);
    let begun = sys::clock::monotonic();
    let mut bytes = 0;

    for number in 0..routes.len() * minutes {
        let due = Duration::from_mins(1).mul_f64(number as f64 / routes.len() as f64);
        std::thread::sleep(due.saturating_sub(begun.elapsed()));

        let message = hl7::message(&format!("M{number}"), &name);
        let answer = devices[number % routes.len()].exchange(&message, wait::DEADLINE);
        bytes += message.len() + answer.expect("an answer").len();
    }
    bytes
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let overhead = (self.disk_bytes as f64 - self.payload_bytes as f64) / self.objects as f64;
        write!(
            f,
            "{} messages and answers of {} bytes take {} on the disk: {overhead:.0} for an object, \
             beyond its payload",
            self.objects, self.payload_bytes, self.disk_bytes
        )
    }
}

/// Longer than the archive's jobs pause.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
