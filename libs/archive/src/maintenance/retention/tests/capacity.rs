//! A full archive: which flows get a gap, which are blocked, and that both continue afterwards.

use std::task::{Context, Waker};

use envelope::segment::GapCause;

use super::*;
use crate::writer::FailMode;
use crate::writer::tests::fixture::TestFlow;

fn rules(capacity_bytes: Option<u64>, devices: &[(&str, Option<u64>, FailMode)]) -> RetentionRules {
    let rule = |(device, capacity_bytes, fail_mode): &(&str, Option<u64>, FailMode)| {
        let rule = RetentionRule {
            period: Some(Duration::from_millis(DAY_MS)),
            capacity_bytes: *capacity_bytes,
            fail_mode: *fail_mode,
            ..RetentionRule::default()
        };
        ((*device).to_owned(), rule)
    };
    RetentionRules {
        capacity_bytes,
        devices: devices.iter().map(rule).collect(),
        ..RetentionRules::default()
    }
}

#[test]
fn a_full_archive_blocks_flows_or_records_a_gap_as_configured() {
    let rules = rules(Some(1), &[("ct-1", None, FailMode::Stop)]);
    let rig = archived(rules, &["mon-1"]);
    let before = rig.objects().len();
    run_until_done(&mut worker(&rig), 0);
    let mut context = Context::from_waker(Waker::noop());
    let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
    assert!(
        scanner
            .taps
            .to_service
            .poll_ready(&mut context)
            .is_pending()
    );
    assert!(scanner.taps.to_device.poll_ready(&mut context).is_pending());
    let mut monitor = rig.open(Protocol::Hl7);
    assert!(monitor.taps.to_service.poll_ready(&mut context).is_ready());
    monitor.taps.to_service.record(&message(1));
    // What was read before the archive was full is archived.
    scanner.taps.to_service.record(&message(2));
    rig.close(monitor);
    rig.close(scanner);
    rig.flush();
    let objects = rig.objects();
    assert_eq!(objects.len(), before + 1);
    assert_eq!(objects.last().unwrap().device, "ct-1");
    let gaps = rig.gaps();
    assert_eq!((gaps.len(), gaps[0].gap.cause), (1, GapCause::Storage));
    assert_eq!(gaps[0].gap.ranges[0].to, message(1).len() as u64);
    assert!(rig.reader().verify_structure().unwrap().is_sound());
}

// Mutation: a flow beyond the queue's limit is forwarded without a copy, whatever its device.
#[test]
fn a_flow_beyond_the_queue_is_blocked_where_nothing_may_be_missing() {
    let rules = rules(None, &[("ct-1", None, FailMode::Stop)]);
    let rig = TestArchive::start_with(|settings| settings.rules = rules);
    let mut context = Context::from_waker(Waker::noop());
    for device in ["ct-1", "mon-1"] {
        let first = rig.open_of(device, Protocol::Hl7);
        // An id that is in use is refused as any flow is while there are too many.
        let mut taps = rig.running().sink().flow_opened(&first.info);
        let mut may_continue = || {
            let to_service = taps.to_service.poll_ready(&mut context).is_ready();
            assert_eq!(
                to_service,
                taps.to_device.poll_ready(&mut context).is_ready()
            );
            to_service
        };
        assert_eq!(may_continue(), device == "mon-1");
        let info = first.info.clone();
        rig.close(first);
        assert!(may_continue(), "once there is room");
        taps.to_service.record(&message(1));
        rig.close(TestFlow { info, taps });
        rig.flush();
    }
    let objects = rig.objects();
    assert_eq!((objects.len(), objects[0].device.as_str()), (1, "ct-1"));
    let gaps = rig.gaps();
    assert_eq!((gaps.len(), gaps[0].gap.device.as_str()), (1, "mon-1"));
}

// Mutation: the capacity of one device is compared with the bytes of all.
#[test]
fn a_device_beyond_its_own_capacity_is_full_alone_until_something_expires() {
    let rules = rules(
        None,
        &[
            ("mon-1", Some(1), FailMode::Gap),
            ("ct-1", Some(1 << 30), FailMode::Gap),
        ],
    );
    let rig = archived(rules, &["mon-1", "ct-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    let send = |device: &str| {
        let mut flow = rig.open_of(device, Protocol::Hl7);
        flow.taps.to_service.record(&message(7));
        rig.close(flow);
        rig.flush();
    };
    let before = rig.objects().len();
    send("mon-1");
    send("ct-1");
    assert_eq!((rig.objects().len(), rig.gaps().len()), (before + 1, 1));
    run_until_done(&mut work, 2);
    send("mon-1");
    assert_eq!(rig.objects().last().unwrap().device, "mon-1");
    assert_eq!(rig.gaps().len(), 1);
}
