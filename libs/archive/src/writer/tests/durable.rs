//! A durable device receives an answer only once its request is on the disk.

use std::task::{Context, Poll, Waker};
use std::time::Duration;

use envelope::segment::SegmentFormat;
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{FORMATS, TestFlow, message, until};
use crate::reader::{Direction, ObjectInfo};
use crate::writer::{RetentionRule, RetentionRules};

fn durable(format: SegmentFormat) -> TestArchive {
    TestArchive::start_with(|settings| {
        settings.format = format;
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

/// What the pump does while the service works.
fn await_answer(flow: &mut TestFlow) {
    let mut context = Context::from_waker(Waker::noop());
    let to_device = &mut flow.taps.to_device;
    let answer = to_device.poll_reply(&mut context, &mut |_| Poll::Pending);
    assert!(answer.is_pending());
}

// Mutation: the commit begins only with the answer.
#[test]
fn a_whole_message_is_committed_while_the_service_works() {
    for format in FORMATS {
        let mut rig = durable(format);
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(&message(0));
        await_answer(&mut flow);
        // The first flush may be answered just before the early commit that shares its sync.
        rig.flush();
        rig.flush();
        let hung = hang(&rig, &mut rig.open_of("mon-2", Protocol::Hl7));
        let is_released = may_answer(&mut flow);
        drop(hung);
        assert!(is_released);
        rig.cut_power();
        assert_eq!(rig.get(&rig.objects()[0]).unwrap(), message(0));
    }
}

// Mutation: an early commit is answered with an open object, or without a data key.
#[test]
fn an_early_commit_does_not_count_for_bytes_that_are_not_sealed() {
    for format in FORMATS {
        for (protocol, lacks_key) in [(Protocol::Tcp, false), (Protocol::Hl7, true)] {
            let mut rig = durable(format);
            let mut flow = rig.open(protocol);
            rig.keys.withhold(lacks_key);
            flow.taps.to_service.record(&message(0));
            await_answer(&mut flow);
            rig.flush();
            rig.flush();
            assert!(!(lacks_key && may_answer(&mut flow)));
            rig.keys.withhold(false);
            until("the commit", || may_answer(&mut flow).then_some(()));
            rig.cut_power();
            assert_eq!(rig.joined(&rig.objects(), Direction::ToService), message(0));
        }
    }
}

/// Stops the archive's thread in a message of this flow, until the result is dropped.
fn hang<'a>(rig: &'a TestArchive, flow: &mut TestFlow) -> impl Drop + use<'a> {
    let hung = rig.keys.hang();
    let before = rig.keys.requests();
    flow.taps.to_service.record(&message(9));
    until("the request for a data key", || {
        (rig.keys.requests() > before).then_some(())
    });
    hung
}

// Mutation: a stop leaves deferred pieces unwritten.
#[test]
fn a_study_beside_a_durable_request_is_archived_whole_even_at_a_stop() {
    for format in FORMATS {
        let mut rig = durable(format);
        let mut scanner = rig.open_of("ct-1", Protocol::Tcp);
        let mut monitor = rig.open(Protocol::Hl7);
        let study = Vec::from_iter(0..251).repeat(60_000);
        rig.flush();
        let hung = hang(&rig, &mut monitor);
        // The stop has to get past this commit, which is deferred with the study.
        let (first, rest) = study.split_at(13_000_000);
        scanner.taps.to_service.record(first);
        await_answer(&mut scanner);
        scanner.taps.to_service.record(rest);
        rig.close(scanner);
        monitor.taps.to_service.record(&message(0));
        await_answer(&mut monitor);
        rig.close(monitor);
        rig.running().queue.stop();
        drop(hung);
        rig.stop();
        let mut objects = rig.objects();
        objects.retain(|object| object.device == "ct-1");
        assert!(rig.joined(&objects, Direction::ToService) == study);
        assert!(rig.gaps().is_empty());
    }
}

// Mutation: the commit is answered before `fdatasync`, or an open object is left out of it.
#[test]
fn an_answer_waits_until_its_request_is_durable() {
    for format in FORMATS {
        for protocol in [Protocol::Hl7, Protocol::Tcp] {
            let mut rig = durable(format);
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
}

// Mutation: `MessageFramer::end_now` ends a session as silence does; then each frame behind its ENQ
// is stray.
#[test]
fn an_astm_session_continues_after_each_answer() {
    for format in FORMATS {
        let mut rig = durable(format);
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
}

// Mutation: an answer waits until nothing at all is on its way to the disk.
#[test]
fn a_device_that_never_pauses_gets_its_answers() {
    for format in FORMATS {
        let rig = durable(format);
        let mut flow = rig.open(Protocol::Hl7);
        for number in 0..3 {
            until("the answer", || {
                flow.taps.to_service.record(&message(number));
                may_answer(&mut flow).then_some(())
            });
        }
    }
}

#[test]
fn without_a_data_key_or_a_disk_an_answer_waits() {
    for format in FORMATS {
        let rig = durable(format);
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
}
