//! Several series of segments in one archive, and the switch to them.

use std::fs;
use std::sync::Arc;

use envelope::segment::{SegmentFormat, Series, segment_name};
use protocols::protocol::Protocol;
use tokio::sync::oneshot;

use super::TestArchive;
use super::fixture::{FORMAT_2, images, message, until, wait_until_after};
use crate::maintenance::retention::tests::expire_after_days;
use crate::reader::{ItemReader, scan, segments_in};
use crate::writer::queue::CommitRequest;

fn segments(rig: &TestArchive) -> Vec<u64> {
    segments_in(&rig.path()).unwrap()
}

fn format_of(rig: &TestArchive, sequence: u64) -> SegmentFormat {
    let path = rig.path().join(segment_name(sequence));
    ItemReader::open(&path).unwrap().format()
}

fn devices_in(rig: &TestArchive, sequence: u64) -> Vec<String> {
    let summary = scan(&rig.path(), sequence, None).unwrap().summary;
    summary.devices.into_iter().map(|it| it.device).collect()
}

#[test]
fn retentions_and_images_have_their_own_segments() {
    let rig = TestArchive::start_with(|settings| {
        settings.format = FORMAT_2;
        settings.rules = expire_after_days(&[("ct-1", 7), ("pump-1", 7)]);
    });
    let _open = rig.open_of("mon-1", Protocol::Hl7);
    rig.send("pump-1", Protocol::Hl7, &message(1));
    rig.send("ct-1", Protocol::Dicom, b"image");

    let [pump, scanner] = [false, true].map(|is_imaging| Series::new(Some(7), is_imaging));
    let expected = [1, pump.first(), scanner.first()];
    assert_eq!(segments(&rig), expected);
    let devices = expected.map(|sequence| devices_in(&rig, sequence).join(" "));
    assert_eq!(devices, ["mon-1", "pump-1", "ct-1"]);
    let listed = fs::read_to_string(rig.path().join("series")).unwrap();
    assert_eq!(listed, format!("{pump}\n{scanner}\n"));

    let folder = rig.running().segments();
    assert!(folder.open_segments().unwrap().iter().eq(expected));
    assert!(folder.closed().unwrap().is_empty());
    rig.end_segment();
    assert_eq!(folder.closed().unwrap(), expected);
}

#[test]
fn flows_stay_in_their_series_at_the_switch_which_is_for_good() {
    let mut rig = TestArchive::start();
    let folder = rig.running().segments();
    let mut scanner = rig.open_of("ct-1", Protocol::Dicom);
    let study = protocols::testing::store(&[7; 40_000], 16_000);

    scanner.taps.to_service.record(&study[..30_000]);
    for format in [FORMAT_2, FORMAT_2, SegmentFormat::V1] {
        folder.set_format(format);
    }
    scanner.taps.to_service.record(&study[30_000..]);
    rig.close(scanner);
    rig.flush();

    assert_eq!(segments(&rig), [1, 2]);
    assert_eq!(
        [1, 2].map(|it| format_of(&rig, it)),
        [SegmentFormat::V1, FORMAT_2]
    );
    assert_eq!(rig.payloads(), [study]);

    // The settings still have format 1.
    rig.restart();
    rig.send("ct-1", Protocol::Dicom, b"image");
    assert_eq!(segments(&rig), [1, 2, images().first()]);
    rig.assert_intact();
}

#[test]
fn only_the_closed_newest_segment_of_a_series_gets_a_successor() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let first = images().first();
    let _open = rig.open_of("ct-2", Protocol::Dicom);
    rig.send("ct-1", Protocol::Dicom, b"image");
    let begin_next = |rig: &TestArchive, after| {
        rig.running().segments().begin_next(after);
        rig.end_segment();
        segments(rig).len()
    };

    assert_eq!(begin_next(&rig, first), 1, "it was still open");
    assert_eq!(begin_next(&rig, first), 2);
    assert_eq!(begin_next(&rig, first), 2, "it has one");
    assert_eq!(begin_next(&rig, 1), 2, "there is no such series");
    assert_eq!(devices_in(&rig, first + 1), ["ct-2"]);

    rig.restart();
    assert_eq!(begin_next(&rig, first + 2), 4);
    assert!(devices_in(&rig, first + 3).is_empty());

    let released = TestArchive::start();
    released.send("mon-1", Protocol::Hl7, &message(1));
    released.end_segment();
    assert_eq!(begin_next(&released, 1), 1, "format 1 gets none");
}

#[test]
fn after_a_power_cut_an_idle_series_has_its_gap_from_the_last_mark_of_any() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let _idle = rig.open_of("ct-1", Protocol::Dicom);
    rig.flush();
    let idle_since_ms = sys::clock::wall_ms();
    wait_until_after(idle_since_ms);
    let _monitor = rig.open(Protocol::Hl7);
    rig.flush();

    rig.cut_power();
    rig.restart();
    rig.flush();

    let gaps = rig.gaps();
    assert_eq!((gaps.len(), rig.flow_gaps().len()), (3, 2));
    assert!(
        gaps.iter().all(|it| it.gap.from_ms > idle_since_ms),
        "{gaps:?}"
    );
    assert_eq!(devices_in(&rig, images().first() + 1), ["ct-1"]);
    rig.assert_intact();
}

#[test]
fn a_series_that_was_cut_after_a_clean_stop_is_a_gap_from_its_own_last_mark() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    rig.send("ct-1", Protocol::Dicom, b"image");
    let sent_ms = sys::clock::wall_ms();
    wait_until_after(sent_ms);
    rig.send("mon-1", Protocol::Hl7, &message(1));
    rig.stop();

    let path = rig.path().join(segment_name(images().first()));
    let bytes = fs::read(&path).unwrap();
    fs::write(&path, &bytes[..bytes.len() - 1]).unwrap();
    rig.restart();
    rig.flush();

    assert!(rig.gaps()[0].gap.from_ms <= sent_ms);
}

// Mutations: the monitor's commit ends the stall, answers the flush, or has a mark after the image.
#[test]
fn a_series_that_cannot_be_written_delays_no_answer_of_another_and_limits_its_marks() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let mut monitor = rig.open(Protocol::Hl7);
    rig.flush();
    let syncs = testkit::Syncs::of(&rig.path());
    syncs.fail(&segment_name(images().first()));

    let hung = rig.keys.hang();
    monitor.taps.to_service.record(&message(1));
    let _scanner = rig.open_of("ct-1", Protocol::Dicom);
    let opened_ms = sys::clock::wall_ms();
    let (done, mut answer) = oneshot::channel();
    rig.running().queue.commit(CommitRequest {
        flow: monitor.info.flow,
        has_answer: Arc::new(true.into()),
        done,
    });
    let mut flush = rig.running().flush();
    wait_until_after(opened_ms);
    drop(hung);

    until("the answer", || answer.try_recv().ok());
    rig.wait_until_stalled();
    assert!(flush.try_recv().is_err());

    rig.cut_power();
    rig.restart();
    rig.flush();
    assert_eq!(rig.payloads(), [message(1)]);
    let gaps = rig.gaps();
    assert_eq!(gaps.len(), 2);
    assert!(
        gaps.iter().all(|it| it.gap.from_ms <= opened_ms),
        "{gaps:?}"
    );
}

// Mutation: an uncommitted gap limits the marks of other series only by when it was appended.
#[test]
fn a_second_power_cut_during_the_recovery_shortens_no_gap() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let _scanner = rig.open_of("ct-1", Protocol::Dicom);
    rig.flush();
    rig.cut_power();
    let cut_ms = sys::clock::wall_ms();
    wait_until_after(cut_ms);

    let syncs = testkit::Syncs::of(&rig.path());
    syncs.fail(&segment_name(images().first() + 1));
    rig.restart();
    until("the gap of no device", || {
        segments(&rig).contains(&1).then_some(())
    });
    rig.cut_power();
    rig.restart();
    rig.flush();

    let gaps = rig.flow_gaps();
    assert_eq!(gaps.len(), 1);
    assert!(gaps[0].gap.from_ms <= cut_ms, "{gaps:?}");
}
