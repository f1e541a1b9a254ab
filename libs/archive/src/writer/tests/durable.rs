//! A durable device receives an answer only once its request is on the disk.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{TestFlow, message, until};
use crate::reader::{Direction, ObjectInfo};
use crate::writer::{RetentionRule, RetentionRules};

fn durable() -> TestArchive {
    TestArchive::start_with(|settings| {
        let others = RetentionRule {
            durable: true,
            ..RetentionRule::default()
        };
        settings.rules = RetentionRules {
            others,
            ..RetentionRules::default()
        };
    })
}

/// Whether the service's answer, which has come in, may be read now.
fn may_answer(flow: &mut TestFlow) -> bool {
    let mut context = Context::from_waker(Waker::noop());
    let to_device = &mut flow.taps.to_device;
    let answer = to_device.poll_reply(&mut context, &mut |_| Poll::Ready(Ok(1)));
    matches!(answer, Poll::Ready(Ok(1))) && to_device.poll_ready(&mut context).is_ready()
}

// Mutation: the commit is answered before `fdatasync`, or an open object is left out of it.
#[test]
fn an_answer_waits_until_its_request_is_durable() {
    for protocol in [Protocol::Hl7, Protocol::Tcp] {
        let mut rig = durable();
        let mut flow = rig.open(protocol);
        assert!(may_answer(&mut flow), "a service may speak first");
        for number in 0..3 {
            flow.taps.to_service.record(&message(number));
            until("the commit", || may_answer(&mut flow).then_some(()));
        }
        rig.cut_power();
        let sent: Vec<u8> = (0..3).flat_map(message).collect();
        assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
    }
}

// Mutation: `MessageFramer::end_now` ends a session as silence does; then each frame behind its ENQ
// is stray.
#[test]
fn an_astm_session_continues_after_each_answer() {
    let mut rig = durable();
    let mut flow = rig.open(Protocol::Astm);
    let mut parts = vec![&b"\x021R|1\r\x0328\r\n"[..]; 20];
    parts.insert(0, b"\x05");
    parts.push(b"\x04");
    for part in &parts {
        flow.taps.to_service.record(part);
        until("the commit", || may_answer(&mut flow).then_some(()));
        flow.taps.to_device.record(b"\x06");
    }
    rig.cut_power();
    let objects = rig.objects();
    assert_eq!(rig.joined(&objects, Direction::ToService), parts.concat());
    let sent = |object: &&ObjectInfo| object.direction == Direction::ToService;
    for object in objects.iter().filter(sent) {
        assert_eq!(object.label["message"], "ENQ", "at {}", object.offset);
    }
}

// Mutation: an answer waits until nothing at all is on its way to the disk.
#[test]
fn a_device_that_never_pauses_gets_its_answers() {
    let rig = durable();
    let mut flow = rig.open(Protocol::Hl7);
    for number in 0..3 {
        until("the answer", || {
            flow.taps.to_service.record(&message(number));
            may_answer(&mut flow).then_some(())
        });
    }
}

#[test]
fn without_a_data_key_or_a_disk_an_answer_waits() {
    let rig = durable();
    let mut flow = rig.open(Protocol::Hl7);
    rig.keys.withhold(true);
    flow.taps.to_service.record(&message(0));
    for _ in 0..20 {
        assert!(!may_answer(&mut flow));
        std::thread::park_timeout(Duration::from_millis(5));
    }
    rig.keys.withhold(false);
    until("the data key", || may_answer(&mut flow).then_some(()));
    let renamed = rig.path().with_extension("aside");
    std::fs::rename(rig.path(), &renamed).unwrap();
    rig.keys.renew();
    flow.taps.to_service.record(&message(1));
    for _ in 0..20 {
        assert!(!may_answer(&mut flow));
        std::thread::park_timeout(Duration::from_millis(5));
    }
    std::fs::rename(&renamed, rig.path()).unwrap();
    until("the disk", || may_answer(&mut flow).then_some(()));
    assert_eq!(rig.objects().len(), 2);
}
