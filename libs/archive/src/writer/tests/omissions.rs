//! Devices that archive no payloads.

use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll, Waker};

use envelope::segment::{GapCause, SegmentFormat, UNKNOWN_OFFSET};
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{FORMAT_2, FORMATS, message, until};
use crate::reader::scan;
use crate::writer::{ArchiveWriter, ExhaustedCapacity, FailMode, RetentionRule};

/// Everything else in these settings would block a device.
fn omitting(format: SegmentFormat) -> TestArchive {
    TestArchive::start_with(|settings| {
        settings.format = format;
        settings.queue_bytes = 100;
        settings.rules.others = RetentionRule {
            omits_payloads: true,
            durable: true,
            fail_mode: FailMode::Stop,
            ..RetentionRule::default()
        };
    })
}

/// The known bytes of each direction. All gaps must be omissions.
fn omitted_bytes(rig: &TestArchive) -> [u64; 2] {
    let gaps = rig.gaps();
    assert!(gaps.iter().all(|it| it.gap.is_omission()), "{gaps:?}");
    [0, 1].map(|side| {
        let ranges = gaps.iter().map(|it| it.gap.ranges[side]);
        let known = ranges.filter(|range| range.to != UNKNOWN_OFFSET);
        known.map(|range| range.to - range.from).sum()
    })
}

#[test]
fn every_byte_is_counted_without_a_key_or_a_wait() {
    for format in FORMATS {
        let mut rig = omitting(format);
        let folder = rig.running().segments();
        folder.backpressure().set(ExhaustedCapacity {
            all: true,
            ..ExhaustedCapacity::default()
        });
        let mut flow = rig.open(Protocol::Hl7);
        let mut context = Context::from_waker(Waker::noop());

        let begun = sys::clock::monotonic();
        for _ in 0..20 {
            assert!(flow.taps.to_service.poll_ready(&mut context).is_ready());
            flow.taps.to_service.record(&[7; 1_000]);
            let reply = flow
                .taps
                .to_device
                .poll_reply(&mut context, &mut |_| Poll::Pending);
            assert!(reply.is_ready());
            rig.flush();
        }
        until("the count", || {
            (omitted_bytes(&rig) == [20_000, 0]).then_some(())
        });
        assert!(rig.gaps().len() as u64 <= 1 + begun.elapsed().as_secs());

        flow.taps.to_service.record(b"more");
        flow.taps.to_device.record(b"ok");
        rig.stop();
        assert_eq!(omitted_bytes(&rig), [20_004, 2]);
        assert_eq!((rig.keys.requests(), rig.objects().len()), (0, 0));
        assert_eq!(folder.backpressure().lack(&flow.info.device), None);
        rig.assert_intact();

        folder.note_archived_devices(&scan(&rig.path(), 1, None).unwrap().summary);
        assert!(folder.take_archived_devices().is_empty());
    }
}

#[test]
fn only_bytes_that_never_reached_the_server_are_reported_as_a_gap() {
    static REPORTED: AtomicU32 = AtomicU32::new(0);
    fn listener(device: &str, _cause: GapCause, _bytes: u64) {
        REPORTED.fetch_add(u32::from(!device.is_empty()), Ordering::SeqCst);
    }

    let mut rig = omitting(FORMAT_2);
    let flow = rig.open(Protocol::Hl7);
    rig.flush();
    rig.cut_power();

    for (missed_bytes, reported) in [(0, 0), (5, 1)] {
        let writer = ArchiveWriter::start_with(rig.settings.clone(), rig.keys.clone(), listener);
        let writer = writer.unwrap();
        let mut taps = writer.sink().flow_opened(&flow.info);
        taps.to_device.record(b"omitted");
        taps.to_service.missed(missed_bytes);
        drop(taps.to_service);
        writer.stop();

        assert_eq!(REPORTED.load(Ordering::SeqCst), reported);
    }
}

#[test]
fn after_a_power_cut_a_flow_is_judged_by_the_setting_that_it_had() {
    for format in FORMATS {
        for omitted in [false, true] {
            let mut rig = TestArchive::start_with(|settings| {
                settings.format = format;
                settings.rules.others.omits_payloads = omitted;
            });
            let mut flow = rig.open(Protocol::Hl7);
            flow.taps.to_service.record(&message(1));
            rig.flush();

            rig.cut_power();
            rig.settings.rules.others.omits_payloads = !omitted;
            rig.restart();
            rig.flush();

            let gap = rig.flow_gaps().pop().unwrap().gap;
            assert_eq!(gap.ranges[0].from, message(1).len() as u64);
            assert_eq!(gap.is_omission(), omitted, "{gap:?}");
            rig.assert_intact();
        }
    }
}
