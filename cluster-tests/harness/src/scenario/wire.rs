//! Planted names: visible between device and edge, never between the gateways or on disk.

use std::path::Path;
use std::{fs, io};

use envelope::id::ObjectId;

use crate::network::capture::{Capture, Segment, contains};
use crate::peers::hl7::{self, AckServer};
use crate::process::{files, wait};
use crate::stack::Plan;

pub struct Report {
    /// Segments with a planted name between device and edge, and between core and server (the
    /// positive control).
    pub plaintext: (usize, usize),
    /// Segments with one anywhere else on loopback.
    pub elsewhere: usize,
    /// Segments between the gateways at all (the other positive control).
    pub between_gateways: usize,
    /// Files under the data directory, and how many contain a planted name.
    pub files: (usize, usize),
    /// Objects that contain the name when they are decrypted through the KMS.
    pub opened: usize,
}

/// Runs it with `messages` messages.
///
/// # Errors
/// When packets cannot be captured on this machine.
///
/// # Panics
/// When the stack does not start.
pub fn run(ward: &Path, dir: &Path, messages: usize) -> io::Result<Report> {
    // Random, so that another test on this machine cannot be mistaken for this one.
    let name = format!("CANARY{}", ObjectId::random());
    let sniffer = Capture::start(name.as_bytes())?;
    let server = AckServer::start();
    let mut plan = Plan::new(ward, dir.join("data"));
    let device = plan.route("mon-1", "hl7", server.address);
    let stack = plan.start();
    let status = stack.json(&["cluster", "status"]);
    let core = status["gateways"].as_array().expect("an array").iter();
    let core = core
        .filter(|gateway| gateway["role"] == "core")
        .find_map(|g| g["address"].as_str());
    let core = core.expect("a core gateway").parse().expect("an address");
    for number in 0..messages {
        hl7::exchange(device, &hl7::message(&format!("M{number}"), &name))?;
    }
    let objects = wait::until("all messages are archived", || {
        let objects = stack.objects();
        (objects.len() >= 2 * messages).then_some(objects)
    });
    let opened = objects
        .iter()
        .filter(|object| object["direction"] == "to-service")
        .filter_map(|object| object["object_id"].as_str())
        .filter(|id| contains(&stack.ward(&["archive", "get", id]).stdout, name.as_bytes()))
        .count();
    let plan = stack.stop();

    let mut report = Report {
        plaintext: (0, 0),
        elsewhere: 0,
        between_gateways: 0,
        files: (0, 0),
        opened,
    };
    for Segment {
        ports,
        contains_needle: planted,
    } in sniffer.stop()
    {
        report.between_gateways += usize::from(ports.touch(core));
        if !planted {
            continue;
        }
        let (near, far) = &mut report.plaintext;
        match (ports.touch(device), ports.touch(server.address)) {
            (true, _) => *near += 1,
            (false, true) => *far += 1,
            (false, false) => report.elsewhere += 1,
        }
    }
    for path in files::below(&plan.dir) {
        report.files.0 += 1;
        report.files.1 += usize::from(contains(&fs::read(&path)?, name.as_bytes()));
    }
    Ok(report)
}
