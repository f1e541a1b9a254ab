//! An archive whose disk is not mounted, goes, returns, or has something else.

use std::fs;

use envelope::segment::{SegmentFormat, segment_name, side_car_name};
use protocols::protocol::Protocol;
use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::TestArchive;
use super::fixture::{FORMAT_2, FORMATS, block_on, copy_dir, images, message, until};
use crate::reader::{Direction, Filter, known_archive};
use crate::writer::{accept_archive, spool_dir};

/// A running archive with message 0.
pub(super) fn used(format: SegmentFormat) -> TestArchive {
    let rig = TestArchive::start_with(|settings| {
        settings.format = format;
        let home = settings.dir.parent().unwrap();
        settings.known = Some(known_archive(home, &settings.dir));
    });
    send(&rig, 0);
    rig
}

pub(super) fn send(rig: &TestArchive, number: usize) {
    let mut flow = rig.open(Protocol::Hl7);
    flow.taps.to_service.record(&message(number));
    rig.close(flow);
    rig.flush();
}

pub(super) fn unmount(rig: &TestArchive) {
    fs::rename(rig.path(), rig.path().with_extension("away")).unwrap();
    fs::create_dir(rig.path()).unwrap();
}

/// Fails if anything was written below the mount point.
pub(super) fn mount(rig: &TestArchive) {
    fs::rename(rig.path().with_extension("away"), rig.path()).unwrap();
}

pub(super) fn wait_for_fault(rig: &TestArchive, text: &str) {
    let segments = rig.running().segments();
    until(text, || segments.fault().filter(|it| it.contains(text)));
    assert!(!segments.is_available());
}

pub(super) fn wait_until_available(rig: &TestArchive) {
    let segments = rig.running().segments();
    until("the archive", || segments.is_available().then_some(()));
}

pub(super) fn check_messages(rig: &TestArchive, numbers: &[usize], gaps: usize) {
    wait_until_available(rig);
    rig.flush();

    let expected: Vec<u8> = numbers.iter().copied().flat_map(message).collect();
    assert_eq!(rig.joined(&rig.objects(), Direction::ToService), expected);
    assert_eq!(rig.gaps().len(), gaps);

    let report = block_on(rig.reader().verify(Filter::default(), &*rig.keys)).unwrap();
    assert!(report.is_sound(), "{report:?}");
}

#[test]
fn runs_without_the_disk_are_in_the_archive_once_also_after_an_interrupted_move() {
    for format in FORMATS {
        let mut rig = used(format);
        rig.stop();
        unmount(&rig);
        for number in [1, 2] {
            rig.restart();
            send(&rig, number);
            wait_for_fault(&rig, "is missing");
        }
        rig.stop();
        mount(&rig);

        let spool = spool_dir(rig.path().parent().unwrap());
        for name in [side_car_name, segment_name] {
            fs::copy(spool.join(name(1)), rig.path().join(name(2))).unwrap();
        }
        rig.restart();
        send(&rig, 3);
        check_messages(&rig, &[0, 1, 2, 3], 0);
        assert!(!spool.exists());
    }
}

#[test]
fn a_flow_continues_while_the_disk_goes_and_returns() {
    for format in FORMATS {
        let mut rig = used(format);
        let mut flow = rig.open(Protocol::Hl7);
        for (number, change) in [(1, unmount as fn(&TestArchive)), (2, mount)] {
            flow.taps.to_service.record(&message(number));
            rig.flush();
            change(&rig);
        }
        wait_until_available(&rig);
        flow.taps.to_service.record(&message(3));
        rig.flush();

        // The second time, the gateway stops before the disk is back.
        unmount(&rig);
        flow.taps.to_service.record(&message(4));
        rig.close(flow);
        rig.stop();
        mount(&rig);
        rig.restart();
        check_messages(&rig, &[0, 1, 2, 3, 4], 0);
    }
}

// Mutation: a folder that cannot be read is written on.
#[test]
fn a_disk_that_answers_with_errors_is_left_for_the_spool() {
    for format in FORMATS {
        let rig = used(format);
        let away = rig.path().with_extension("away");
        let spool = spool_dir(rig.path().parent().unwrap());

        // A link to itself takes the folder's place in one step, and fails every call.
        std::os::unix::fs::symlink(rig.path(), &away).unwrap();
        let exchange = || renameat_with(CWD, rig.path(), CWD, &away, RenameFlags::EXCHANGE);
        exchange().unwrap();
        wait_for_fault(&rig, "cannot be checked");
        send(&rig, 1);
        assert!(spool.join(segment_name(1)).exists());

        exchange().unwrap();
        check_messages(&rig, &[0, 1], 0);
    }
}

#[test]
fn a_crash_before_a_start_without_the_disk_is_still_a_gap() {
    for format in FORMATS {
        let mut rig = used(format);
        rig.stop();
        fs::write(rig.path().join("running"), "1").unwrap();
        unmount(&rig);

        rig.restart();
        send(&rig, 1);
        mount(&rig);
        check_messages(&rig, &[0, 1], 1);
    }
}

#[test]
fn an_older_copy_is_written_only_once_it_is_accepted() {
    for format in FORMATS {
        let mut rig = used(format);
        rig.stop();
        let copy = rig.path().with_extension("copy");
        copy_dir(&rig.path(), &copy);
        rig.restart();
        send(&rig, 1);
        rig.stop();

        unmount(&rig);
        fs::rename(copy, rig.path()).unwrap();
        rig.restart();
        send(&rig, 2);
        wait_for_fault(&rig, "lacks segments");
        assert_eq!(rig.objects().len(), 1);

        accept_archive(rig.settings.known.as_ref().unwrap()).unwrap();
        check_messages(&rig, &[0, 2], 1);
    }
}

#[test]
fn an_accepted_archive_gets_a_gap_also_if_its_host_remembers_nothing_later() {
    for format in FORMATS {
        let mut rig = used(format);
        rig.stop();

        accept_archive(rig.settings.known.as_ref().unwrap()).unwrap();
        rig.restart();
        check_messages(&rig, &[0], 1);
    }
}

#[test]
fn the_jobs_that_free_space_run_while_the_spool_does_not_fit() {
    for format in FORMATS {
        let mut rig = used(format);
        rig.stop();
        unmount(&rig);
        rig.restart();
        send(&rig, 1);
        rig.restart();
        wait_for_fault(&rig, "is missing");
        rig.flush();
        let segments = rig.running().segments();
        assert!(!segments.is_maintainable());

        // With a hole, it takes no space where it is.
        let spooled = spool_dir(rig.path().parent().unwrap()).join(segment_name(1));
        let file = fs::File::options().write(true).open(spooled).unwrap();
        let length = file.metadata().unwrap().len();
        let disk = sys::disk::Space::of(&rig.path()).unwrap();
        file.set_len(disk.total_bytes).unwrap();

        mount(&rig);
        wait_for_fault(&rig, "nearly full");
        assert!(segments.is_maintainable());
        assert!(segments.open_segments().unwrap().iter().eq([1]));

        file.set_len(length).unwrap();
        check_messages(&rig, &[0, 1], 0);
    }
}

#[test]
fn a_copy_that_has_replaced_the_archive_stays_a_fault_after_a_restart() {
    for format in FORMATS {
        let mut rig = used(format);
        let copy = rig.path().with_extension("copy");
        copy_dir(&rig.path(), &copy);
        send(&rig, 1);

        unmount(&rig);
        fs::rename(copy, rig.path()).unwrap();
        send(&rig, 2);
        rig.restart();
        wait_for_fault(&rig, "mount the original");

        accept_archive(rig.settings.known.as_ref().unwrap()).unwrap();
        check_messages(&rig, &[0, 2], 1);
    }
}

#[test]
fn a_folder_with_other_inodes_and_every_message_is_the_archive_after_a_restart() {
    for format in FORMATS {
        let mut rig = used(format);
        send(&rig, 1);
        let remounted = rig.path().with_extension("remounted");
        copy_dir(&rig.path(), &remounted);

        unmount(&rig);
        fs::rename(remounted, rig.path()).unwrap();
        send(&rig, 2);
        wait_for_fault(&rig, "restart the gateway");

        rig.restart();
        check_messages(&rig, &[0, 1, 2], 0);
    }
}

#[test]
fn each_series_of_the_spool_follows_its_own_in_the_archive() {
    let rig = used(FORMAT_2);
    unmount(&rig);
    for number in [1, 2] {
        rig.send(
            "ct-1",
            Protocol::Dicom,
            &protocols::testing::store(&[7; 100], 50),
        );
        send(&rig, number);
        rig.end_segment();
    }
    let segments = rig.running().segments();
    segments.begin_next(2);
    rig.flush();

    mount(&rig);
    wait_until_available(&rig);

    let first = images().first();
    assert_eq!(segments.closed().unwrap(), [1, 2, 3, first, first + 1]);
    let listed = fs::read_to_string(rig.path().join("series")).unwrap();
    assert!(listed.contains(&images().to_string()));
    assert_eq!((rig.objects().len(), rig.gaps().len()), (5, 0));
    rig.assert_intact();
}

// Mutation: only series with new entries have a segment in the spool.
#[test]
fn a_crash_while_spooling_ends_the_flows_of_idle_series_too() {
    let mut rig = used(FORMAT_2);
    let idle = rig.open_of("ct-1", Protocol::Dicom);
    rig.flush();
    unmount(&rig);
    send(&rig, 1);

    let spool = spool_dir(rig.path().parent().unwrap());
    let crashed = spool.with_extension("crashed");
    copy_dir(&spool, &crashed);
    rig.stop();
    fs::remove_dir_all(&spool).unwrap();
    fs::rename(crashed, spool).unwrap();

    mount(&rig);
    rig.restart();
    check_messages(&rig, &[0, 1], 2);
    assert_eq!(rig.flow_gaps()[0].flow, idle.info.flow);
}
