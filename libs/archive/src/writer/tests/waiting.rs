//! Bytes that wait for a data key for long.

use std::task::{Context, Waker};

use envelope::segment::GapCause;
use protocols::framer::IDLE_TIMEOUT;
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{message, until};
use crate::writer::Lack;

fn wait_until_overdue(rig: &TestArchive, device: &str) {
    let segments = rig.running().segments();
    let device = device.parse().unwrap();

    until("the key is overdue", || {
        let lack = segments.backpressure().lack(&device);
        (lack == Some((Lack::DataKey, false))).then_some(())
    });
}

/// Waits for so many objects of a device, and opens them.
fn payloads(rig: &TestArchive, device: &str, count: usize) -> Vec<Vec<u8>> {
    let objects = until("the objects", || {
        let mut objects = rig.objects();
        objects.retain(|object| object.device == device);
        (objects.len() >= count).then_some(objects)
    });
    objects.iter().map(|it| rig.get(it).unwrap()).collect()
}

#[test]
fn connections_and_datagrams_outlast_an_outage_in_their_order() {
    let rig = TestArchive::start();
    rig.keys.withhold(true);
    let sent: Vec<_> = (0..20).map(message).collect();
    let mut session = rig.open_of("pump-1", Protocol::Udp);

    for message in &sent {
        session.taps.to_service.record(message);
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(message);
        rig.close(flow);
        wait_until_overdue(&rig, "mon-1");
    }
    rig.keys.withhold(false);

    assert_eq!(payloads(&rig, "mon-1", 20), sent);
    assert_eq!(payloads(&rig, "pump-1", 20), sent);
    assert!(rig.gaps().is_empty());
}

#[test]
fn a_pause_still_separates_messages_without_framing() {
    let rig = TestArchive::start();
    rig.keys.withhold(true);
    let mut flow = rig.open(Protocol::Tcp);

    flow.taps.to_service.record(b"one");
    let begun = sys::clock::monotonic();
    until("a pause", || {
        (begun.elapsed() > 2 * IDLE_TIMEOUT).then_some(())
    });
    flow.taps.to_service.record(b"two");
    rig.flush();
    rig.keys.withhold(false);

    assert_eq!(payloads(&rig, "mon-1", 2), [b"one", b"two"]);
}

#[test]
fn a_scanner_loses_its_own_oldest_bytes_and_is_not_slowed() {
    let rig = TestArchive::start_with(|settings| settings.queue_bytes = 100_000);
    rig.keys.withhold(true);
    let mut monitor = rig.open(Protocol::Hl7);
    let mut scanner = rig.open_of("ct-1", Protocol::Tcp);
    monitor.taps.to_service.record(&message(1));
    scanner.taps.to_service.record(&vec![7; 45_000]);
    wait_until_overdue(&rig, "ct-1");

    let mut context = Context::from_waker(Waker::noop());
    for _ in 0..4 {
        assert!(scanner.taps.to_service.poll_ready(&mut context).is_ready());
        scanner.taps.to_service.record(&vec![7; 45_000]);
        rig.flush();
    }
    monitor.taps.to_service.record(&message(2));
    rig.close(scanner);
    rig.flush();

    rig.keys.withhold_from("ct-1");
    assert_eq!(payloads(&rig, "mon-1", 2), [message(1), message(2)]);

    rig.keys.withhold(false);
    payloads(&rig, "ct-1", 1);
    let gaps = rig.gaps();
    for listed in &gaps {
        assert_eq!(listed.gap.device, "ct-1");
        assert_eq!(listed.gap.cause, GapCause::NoDataKey);
    }
    assert_eq!(gaps.last().unwrap().gap.ranges[0].to, 3 * 45_000);
}

#[test]
fn a_refusal_after_an_outage_ends_the_wait() {
    let rig = TestArchive::start();
    rig.keys.withhold(true);
    let mut flow = rig.open(Protocol::Hl7);
    flow.taps.to_service.record(&message(1));
    wait_until_overdue(&rig, "mon-1");

    rig.keys.refuse();

    let gap = until("the gap", || rig.gaps().pop()).gap;
    assert_eq!(gap.ranges[0].to, message(1).len() as u64);
}
