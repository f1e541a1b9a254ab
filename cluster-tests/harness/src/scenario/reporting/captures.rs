//! Replays the connections of packet captures through a gateway pair, each as a device of its own,
//! and compares each fact that the collector then has with tshark's field.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use collector_api::fact;

use super::observed::Observed;
use super::tshark::{self, Connection};
use crate::peers::recorder::Transcript;
use crate::process::{files, wait};
use crate::stack::Plan;

pub const TOOLS: &str = "tshark (install tshark)";

/// One connection of a capture. Facts are `NAME=VALUE`, `server NAME=VALUE` and `kind=KIND`.
#[derive(Debug)]
pub struct Compared {
    /// The capture's file name, and tshark's number of the connection.
    pub name: String,
    pub expected: BTreeSet<String>,
    pub reported: BTreeSet<String>,
}

/// Runs it with the `.pcap` and `.pcapng` files in a folder; `None` when tshark is missing.
///
/// # Panics
/// When a connection does not pass.
pub fn run(ward: &Path, dir: &Path, captures: &Path) -> Option<Vec<Compared>> {
    tshark::is_installed().then_some(())?;
    let mut files = files::below(captures);
    files.retain(|file| {
        file.extension()
            .is_some_and(|it| it == "pcap" || it == "pcapng")
    });
    files.sort();
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    plan.archive = false;
    let mut devices = Vec::new();
    for file in &files {
        for (number, connection) in tshark::connections(file) {
            let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
            let upstream = server.local_addr().expect("it is bound");
            let device = format!("device-{}", devices.len());
            let route = plan.route(&device, connection.protocol, upstream);
            let name = format!("{} #{number}", file.file_name()?.display());
            devices.push((device, name, connection, (route, server)));
        }
    }
    let stack = plan.start();
    let observed = Observed::of(&stack);
    observed.reporter("edge");
    for (_, _, connection, (route, server)) in &devices {
        replay(connection, *route, server);
    }
    let compare = |(device, name, connection, _): (String, _, Connection, _)| {
        let expected = connection.facts;
        let is_complete = || {
            reported(&observed, &device)
                .is_superset(&expected)
                .then_some(())
        };
        wait::within(REPORT_TIMEOUT, is_complete);
        let reported = reported(&observed, &device);
        Compared {
            name,
            expected,
            reported,
        }
    };
    Some(devices.into_iter().map(compare).collect())
}

/// A capture of connections to these server ports.
pub fn capture_of(connections: &[(u16, Transcript)]) -> Vec<u8> {
    /// Version 2.4; packets of at most 65 535 bytes that begin with their IP header.
    const HEADER: [u32; 6] = [0xa1b2_c3d4, 0x0004_0002, 0, 0, 65_535, 101];
    let mut file = HEADER.map(u32::to_le_bytes).concat();
    for (client_port, (server_port, transcript)) in (40_000_u16..).zip(connections) {
        let ends = [([10, 0, 0, 1], client_port), ([10, 0, 0, 2], *server_port)];
        let [client, server] =
            [&transcript.from_client, &transcript.from_server].map(|it| split(it));
        let mut next = [1_u32; 2];
        for (side, bytes) in [(0, client.0), (1, server.0), (0, client.1), (1, server.1)] {
            let [(from, from_port), (to, to_port)] = [ends[side], ends[1 - side]];
            let length = u16::try_from(40 + bytes.len()).expect("it fits into a packet");
            file.extend(
                [0, 0, length.into(), length.into()]
                    .map(u32::to_le_bytes)
                    .concat(),
            );
            file.extend(
                [0x4500, length, 0, 0, 0x4006, 0]
                    .map(u16::to_be_bytes)
                    .concat(),
            );
            file.extend([from, to].concat());
            file.extend([from_port, to_port].map(u16::to_be_bytes).concat());
            file.extend(
                [next[side], next[1 - side], 0x5018_ffff, 0]
                    .map(u32::to_be_bytes)
                    .concat(),
            );
            file.extend(bytes);
            next[side] += bytes.len() as u32;
        }
    }
    file
}

/// Behind a DICOM association, if they begin with one: tshark reads messages only after both.
fn split(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.first_chunk::<6>() {
        Some([1 | 2, 0, length @ ..]) => bytes.split_at(6 + u32::from_be_bytes(*length) as usize),
        Some(_) | None => (bytes, &[]),
    }
}

fn replay(connection: &Connection, route: SocketAddr, server: &TcpListener) {
    let device = TcpStream::connect(route).expect("the edge listens");
    server.set_nonblocking(true).expect("a listener");
    let (server, _) = wait::until("the server is connected to", || server.accept().ok());
    for (is_client, payload) in &connection.payloads {
        let (mut from, mut to) = if *is_client {
            (&device, &server)
        } else {
            (&server, &device)
        };
        from.write_all(payload).expect("the flow is open");
        to.set_read_timeout(Some(wait::DEADLINE))
            .expect("a connection");
        to.read_exact(&mut vec![0; payload.len()])
            .expect("the payload arrives");
    }
}

fn reported(observed: &Observed, device: &str) -> BTreeSet<String> {
    let mut facts = observed.facts(device);
    // tshark has no fields for single attributes of a data set.
    facts.retain(|line| !fact::EQUIPMENT.iter().any(|name| line.starts_with(name)));
    // That of the replay, not of the capture.
    facts.remove(&format!("{}=127.0.0.1", fact::ADDRESS));
    for conversation in observed
        .device(device)
        .device
        .unwrap_or_default()
        .conversations
    {
        facts.extend(
            conversation
                .message_kinds
                .iter()
                .map(|it| format!("kind={it}")),
        );
        let of_server = conversation.server_facts.iter();
        facts.extend(of_server.map(|it| format!("server {}={}", it.name, it.value)));
    }
    facts
}

const REPORT_TIMEOUT: Duration = Duration::from_secs(30);
