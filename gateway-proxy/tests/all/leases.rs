//! Gateways as real processes without a KMS: they enforce the orders that they know, and forward
//! nothing after the end of their lease and allowance, whatever they are doing then.

use std::io::{ErrorKind, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gateway_proxy::admin::{Request, Status};
use kms_client::model::ContainLevel;
use rustix::process::Signal;

use crate::pair::until;
use crate::site::{HOUR, Site, get, start};

/// Long enough for two processes to start on a busy machine.
const A_WHILE: Duration = Duration::from_secs(5);

#[test]
#[ignore = "ci: real processes"]
fn without_the_kms_a_saved_order_stays_in_force() {
    let site = Site::new();
    let lease = Some(sys::clock::boottime());
    site.save_state("core", lease, ContainLevel::Isolate, HOUR);
    let (_edge, _core) = site.start_both();
    site.refused();
    let metrics = get(site.core_ops, "/metrics").unwrap();
    assert!(
        metrics.contains("refused_total{reason=\"DEVICE_CONTAINED\"} 1"),
        "{metrics}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn without_a_first_lease_nothing_is_forwarded_and_the_gateway_is_not_ready() {
    let site = Site::new();
    site.save_state("edge", None, ContainLevel::None, HOUR);
    let _edge = start(&site.config("edge"), &[]);
    until("the edge lives", || {
        get(site.edge_ops, "/live").filter(|page| page.contains("200"))
    });
    site.refused();
    let metrics = get(site.edge_ops, "/metrics").unwrap();
    assert!(
        metrics.contains("refused_total{reason=\"NO_LEASE\"} 1"),
        "{metrics}"
    );
    assert!(get(site.edge_ops, "/ready").unwrap().contains("503"));
}

#[test]
#[ignore = "ci: real processes"]
fn without_the_kms_a_gateway_forwards_for_the_allowance_and_then_stops() {
    let site = Site::new();
    let lease = sys::clock::boottime();
    site.save_state("edge", Some(lease), ContainLevel::None, A_WHILE);
    let (_edge, _core) = site.start_both();
    let (mut idle, mut idle_server) = site.connect();
    let (mut device, mut server) = site.connect();
    // One byte after another, as fast as they are answered.
    let error = loop {
        let sent = sys::clock::boottime();
        if let Err(error) = device.write_all(b"x") {
            break error;
        }
        match server.read(&mut [0]) {
            Ok(1) => assert!(sent < lease + A_WHILE, "sent too late, and forwarded"),
            Ok(_) => panic!("a cut stream ended cleanly"),
            Err(error) => break error,
        }
    };
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    assert!(
        sys::clock::boottime() >= lease + A_WHILE,
        "cut before its time"
    );
    for end in [&mut idle, &mut idle_server] {
        let error = end.read(&mut [0]).unwrap_err();
        assert_eq!(
            error.kind(),
            ErrorKind::ConnectionReset,
            "an idle flow is swept"
        );
    }
    site.refused();
    // Mutation: a page that reports the process alone.
    let page = get(site.edge_ops, "/ready").unwrap();
    assert!(page.contains("503"), "{page}");
    let expected = "not_ready\nNO_LEASE: 1 of 1 devices not served for ";
    assert!(page.contains(expected), "{page}");
    let status: Status = site.order("edge", &Request::Status);
    assert_eq!((status.state.as_str(), status.devices), ("not_ready", 1));
    assert_eq!(status.faults[0].names, ["mon-1"]);
}

/// A paused process cannot check a timer; what it forwards after the pause is checked when it is
/// written.
#[test]
#[ignore = "ci: real processes"]
fn a_gateway_paused_beyond_its_lease_forwards_nothing() {
    for victim in ["edge", "core"] {
        let site = Site::new();
        let lease = sys::clock::boottime() + A_WHILE;
        site.save_state(victim, Some(lease), ContainLevel::None, Duration::ZERO);
        let (edge, core) = site.start_both();
        let flows: Vec<_> = (0..8).map(|_| site.connect()).collect();
        let paused = if victim == "edge" { &edge } else { &core };
        paused.signal(Signal::STOP);
        assert!(
            sys::clock::boottime() < lease,
            "the machine is too slow for this test"
        );
        until("its time is over", || {
            (sys::clock::boottime() > lease).then_some(())
        });
        for (device, server) in &flows {
            (&mut &*device).write_all(&[1; 4096]).unwrap();
            (&mut &*server).write_all(&[2; 4096]).unwrap();
        }
        paused.signal(Signal::CONT);
        for (device, server) in flows {
            for (name, mut end) in [("device", device), ("server", server)] {
                let mut received = Vec::new();
                let error = end.read_to_end(&mut received).unwrap_err();
                assert_eq!(error.kind(), ErrorKind::ConnectionReset, "{victim}, {name}");
                assert!(
                    received.is_empty(),
                    "{victim}: the {name} got {} bytes",
                    received.len()
                );
            }
        }
    }
}

#[test]
#[ignore = "ci: real processes"]
fn paused_while_it_streams_a_gateway_completes_one_write_at_most() {
    for victim in ["edge", "core"] {
        let site = Site::new();
        let lease = sys::clock::boottime() + A_WHILE;
        site.save_state(victim, Some(lease), ContainLevel::None, Duration::ZERO);
        let (edge, core) = site.start_both();
        let (mut device, mut server) = site.connect();
        let sender = std::thread::spawn(move || while device.write_all(&[1; 1 << 16]).is_ok() {});
        let total = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&total);
        let reader = std::thread::spawn(move || {
            let mut buffer = vec![0; 1 << 18];
            loop {
                match server.read(&mut buffer) {
                    Ok(count @ 1..) => counted.fetch_add(count, Ordering::SeqCst),
                    Ok(0) => panic!("a cut stream ended cleanly"),
                    Err(error) => return error.kind(),
                };
            }
        });
        let now = || total.load(Ordering::SeqCst);
        until("it streams", || (now() > 8 << 20).then_some(()));
        let paused = if victim == "edge" { &edge } else { &core };
        paused.signal(Signal::STOP);
        assert!(
            sys::clock::boottime() < lease,
            "the machine is too slow for this test"
        );
        // What it had written before still arrives.
        let mut before = (now(), sys::clock::boottime());
        until("its time is over and nothing arrives", || {
            if now() != before.0 {
                before = (now(), sys::clock::boottime());
            }
            let quiet_since = lease.max(before.1);
            let quiet_for = sys::clock::boottime().saturating_sub(quiet_since);
            (quiet_for > Duration::from_millis(300)).then_some(())
        });
        paused.signal(Signal::CONT);
        assert_eq!(reader.join().unwrap(), ErrorKind::ConnectionReset);
        sender.join().unwrap();
        let after = now() - before.0;
        assert!(
            after <= WRITE_BYTES_MAX,
            "{victim}: {after} bytes after its time"
        );
    }
}

/// What one write of a pump moves at most: a full read, and the frames around it.
const WRITE_BYTES_MAX: usize = 256 * 1024 + 1024;
