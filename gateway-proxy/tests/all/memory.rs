//! The memory of flows is shared fairly: a device whose readers stall takes nothing from another.

use std::io::{Read, Write};

use gateway_proxy::admin::{Request, Status};
use socket2::SockRef;

use crate::contain::fill;
use crate::origin::connect_from;
use crate::pair::{accept, pass, until};
use crate::relay::Relay;
use crate::shared::{DEVICES, servers, shared};
use crate::site::{Site, get};

/// The least that can be set.
const MIB: usize = 64;

fn status(site: &Site, id: &str) -> Status {
    site.order(id, &Request::Status)
}

// Mutations: what waits is not counted; one device may have all of it.
#[test]
#[ignore = "ci: real processes"]
fn a_device_that_does_not_read_takes_no_memory_from_another() {
    let servers = servers();
    let site = shared(&servers, "replay_kib = 16384\n", "127.0.0.0/8");
    for id in ["edge", "core"] {
        let limited = format!("threads = 2\nmemory_max_mib = {MIB}");
        site.edit(id, "threads = 2", &limited);
    }
    let _both = site.start_both();
    let [greedy, other] = DEVICES.map(|(_, address)| address);
    // Each could have a quarter of all.
    let stalled = (0..8).map(|_| {
        let device = connect_from(greedy, site.route);
        let mut server = accept(&servers[0]);
        fill(&mut server);
        (device, server)
    });
    let stalled: Vec<_> = stalled.collect();
    let [edge, core] = ["edge", "core"].map(|id| status(&site, id).memory);
    assert_eq!([edge.max_bytes, core.max_bytes], [MIB << 20; 2]);
    assert!(edge.bytes > edge.max_bytes / 32, "{edge:?}");
    assert!(edge.bytes <= edge.max_bytes / 8, "{edge:?}");
    assert!(core.bytes <= core.max_bytes / 8, "{core:?}");
    assert_eq!(edge.device.as_deref(), Some("mon-1"));
    let mut device = connect_from(other, site.route);
    let mut server = accept(&servers[1]);
    pass(&mut device, &mut server, b"an alarm");
    let bulk = vec![7; 8 << 20];
    let sending = std::thread::spawn(move || {
        server.write_all(&bulk).unwrap();
        bulk.len()
    });
    let mut received = vec![0; 8 << 20];
    device.read_exact(&mut received).unwrap();
    assert_eq!(sending.join().unwrap(), received.len());
    // Nobody was cut: what waited is there once it is read.
    for (mut device, server) in stalled {
        drop(server);
        assert!(device.read_to_end(&mut Vec::new()).unwrap() > 1 << 20);
    }
    until("all of it is given back", || {
        let page = get(site.edge_ops, "/metrics")?;
        page.contains("ward_flow_memory_bytes 0\n").then_some(())
    });
}

/// The core keeps everything that the device lacks, and the flow for 15 s.
// Mutation: the edge requests to resume only when the device has taken all that the lost tunnel
// still holds.
#[test]
#[ignore = "ci: real processes"]
fn a_flow_to_a_slow_device_is_resumed_in_time_without_memory() {
    let site = Site::new();
    let relay = Relay::start();
    let direct = format!("core = \"{}\"", site.tunnel);
    let through = relay.handle().relay_to(site.tunnel);
    let relayed = format!("core = \"{through}\"\nreplay_kib = 16384");
    site.edit("edge", &direct, &relayed);
    for (id, mib) in [("edge", MIB), ("core", 16 * MIB)] {
        let limited = format!("threads = 2\nmemory_max_mib = {mib}");
        site.edit(id, "threads = 2", &limited);
    }
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    // A larger one would be emptied in steps that look like a stalled device.
    SockRef::from(&device)
        .set_recv_buffer_size(128 << 10)
        .unwrap();
    let metric = |name: &str| {
        let page = get(site.edge_ops, "/metrics").unwrap();
        let value = page
            .lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
        value.unwrap_or(0)
    };
    let mut sent = Vec::new();
    until("the edge is short of memory", || {
        let chunk: Vec<u8> = (0..256 << 10).map(|at| (at % 251) as u8).collect();
        server.write_all(&chunk).unwrap();
        sent.extend(chunk);
        (metric("ward_flow_memory_pauses_total") > 0).then_some(())
    });
    relay.reset_all();
    let lost = sys::clock::monotonic();
    let mut received = Vec::new();
    until("the flow goes on", || {
        // A device that takes 64 KiB twice a second.
        let due = lost.elapsed().as_millis() as usize / 500 * (64 << 10);
        if received.len() < due {
            let mut read = vec![0; due - received.len()];
            device.read_exact(&mut read).unwrap();
            received.append(&mut read);
        }
        (metric("ward_flows_resumed_total") > 0).then_some(())
    });
    let begun = received.len();
    received.resize(sent.len(), 0);
    device.read_exact(&mut received[begun..]).unwrap();
    assert!(received == sent);
}
