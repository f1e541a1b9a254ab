//! Large transfers move to threads of their own and back, at both gateways, and lose nothing.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;

use rustix::process::Signal;

use crate::bytes::both_directions;
use crate::pair::{pass, until};
use crate::relay::Relay;
use crate::resume::finish;
use crate::site::{Gateway, Site};

/// How often the gateway's threads for bulk have gone to sleep.
fn bulk_sleeps(gateway: &Gateway) -> u64 {
    let threads = std::fs::read_dir(format!("/proc/{}/task", gateway.0.id())).unwrap();
    let sleeps = threads.filter_map(|thread| {
        let status = std::fs::read_to_string(thread.ok()?.path().join("status")).ok()?;
        let status = status.strip_prefix("Name:\tbulk-")?;
        let (_, rest) = status.split_once("\nvoluntary_ctxt_switches:")?;
        rest.split_whitespace().next()?.parse::<u64>().ok()
    });
    sleeps.sum()
}

/// Whether the messages of this flow wake a thread for bulk, at each gateway.
fn uses_bulk_thread(gateways: &[Gateway; 2], flow: &mut (TcpStream, TcpStream)) -> [bool; 2] {
    const ROUND_TRIPS: u64 = 40;

    let (device, server) = flow;
    let before = gateways.each_ref().map(bulk_sleeps);
    for _ in 0..ROUND_TRIPS {
        pass(device, server, b"question");
        pass(server, device, b"answer");
    }
    [0, 1].map(|it| bulk_sleeps(&gateways[it]) - before[it] >= ROUND_TRIPS / 2)
}

/// Returns once the flow is on a thread for bulk at both gateways.
pub(crate) fn send_images(gateways: &[Gateway; 2], flow: &mut (TcpStream, TcpStream)) {
    let image: Vec<u8> = (0..=250).cycle().take(2 << 20).collect();
    until("the flow is on threads for bulk", || {
        let mut received = vec![0; image.len()];
        std::thread::scope(|scope| {
            scope.spawn(|| flow.0.write_all(&image).unwrap());
            flow.1.read_exact(&mut received).unwrap();
        });
        assert!(received == image, "the image differs");
        (uses_bulk_thread(gateways, flow) == [true; 2]).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_flow_is_on_a_thread_for_bulk_only_during_a_transfer() {
    let site = Site::new();
    site.edit("edge", "threads = 2", "threads = 2\ndrain_seconds = 1");
    let mut gateways: [Gateway; 2] = site.start_both().into();

    let mut scanner = site.connect();
    let mut monitor = site.connect();
    send_images(&gateways, &mut scanner);
    assert_eq!(uses_bulk_thread(&gateways, &mut monitor), [false; 2]);
    until("the flow has left the threads for bulk", || {
        (uses_bulk_thread(&gateways, &mut scanner) == [false; 2]).then_some(())
    });

    // It ends cleanly during a transfer, and the next flow begins on a thread for messages.
    both_directions(scanner, 4 << 20, 1 << 20);
    let mut next = site.connect();
    assert_eq!(uses_bulk_thread(&gateways, &mut next), [false; 2]);

    // The end of a drain resets a flow that has moved.
    send_images(&gateways, &mut next);
    gateways[0].signal(Signal::TERM);
    for mut end in [next.0, next.1] {
        let error = end.read(&mut [0]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    assert_eq!(gateways[0].exit_code(), Some(0));
}

#[test]
#[ignore = "ci: real processes"]
fn a_moved_flow_is_resumed_and_closes_its_last_tunnel_cleanly() {
    /// The header of a TLS record that holds two bytes. Every frame is longer.
    const ALERT_HEADER: [u8; 5] = [23, 3, 3, 0, 19];

    let site = Site::new();
    let relay = Relay::start();
    let relayed = relay.handle().relay_to(site.tunnel);
    site.edit(
        "edge",
        &format!("core = \"{}\"", site.tunnel),
        &format!("core = \"{relayed}\"\nreplay_kib = 1024"),
    );
    let gateways: [Gateway; 2] = site.start_both().into();

    let mut scanner = site.connect();
    send_images(&gateways, &mut scanner);
    for cut in [Relay::reset, Relay::cut_all] {
        cut(&relay);
        send_images(&gateways, &mut scanner);
    }

    // The tunnel is closed right after the flow has returned to its first thread.
    let before = relay.passed();
    finish(scanner.0, scanner.1);
    until("a gateway has sent close_notify", || {
        let seen = relay.seen();
        let mut headers = seen[before..].windows(ALERT_HEADER.len());
        headers.any(|it| it == ALERT_HEADER).then_some(())
    });
}
