//! An archive whose disk or share hangs, and makes the writes that it had got when it returns.

use std::fs;
use std::time::Duration;

use envelope::segment::{SegmentFormat, segment_name};
use protocols::protocol::Protocol;
use testkit::Syncs;

use super::TestArchive;
use super::fixture::{FORMAT_2, FORMATS, message, until};
use super::missing::{
    check_messages, mount, send, unmount, used, wait_for_fault, wait_until_available,
};
use crate::writer::spool_dir;

/// A running archive that has message 0 in a closed segment.
fn watched(format: SegmentFormat) -> (TestArchive, Syncs) {
    let mut rig = used(format);
    rig.settings.answer_timeout = Duration::from_millis(500);
    rig.restart();
    rig.flush();
    wait_until_available(&rig);

    let syncs = Syncs::of(&rig.path());
    (rig, syncs)
}

// Mutation: the late commit is not cut off.
#[test]
fn a_flow_continues_in_the_spool_and_its_late_commit_is_cut_off() {
    for format in FORMATS {
        let (rig, syncs) = watched(format);
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(&message(1));
        rig.flush();

        syncs.hang("");
        flow.taps.to_service.record(&message(2));
        rig.flush();
        wait_for_fault(&rig, "does not answer");

        syncs.mend();
        wait_until_available(&rig);
        flow.taps.to_service.record(&message(3));
        rig.close(flow);
        check_messages(&rig, &[0, 1, 2, 3], 0);
        rig.assert_intact();
    }
}

// Mutations: the late segment stays, or is recorded as a part of the archive.
#[test]
fn a_segment_that_a_stopped_writer_creates_late_is_removed() {
    for format in FORMATS {
        let (mut rig, syncs) = watched(format);
        syncs.hang("");
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(&message(1));
        rig.close(flow);

        rig.restart();
        send(&rig, 2);
        wait_for_fault(&rig, "held by another process");
        rig.stop();

        syncs.mend();
        let late = rig.path().join(segment_name(2));
        until("the late segment", || late.exists().then_some(()));

        rig.restart();
        check_messages(&rig, &[0, 1, 2], 0);
        rig.assert_intact();
    }
}

#[test]
fn a_start_does_not_wait_for_the_recovery_of_the_archive() {
    for format in FORMATS {
        let (mut rig, syncs) = watched(format);
        rig.stop();
        fs::write(rig.path().join("running"), "1").unwrap();

        syncs.hang("");
        rig.restart();
        send(&rig, 1);
        wait_for_fault(&rig, "does not answer");

        syncs.mend();
        check_messages(&rig, &[0, 1], 1);
    }
}

#[test]
fn a_stop_that_cannot_remove_its_mark_is_still_clean() {
    for format in FORMATS {
        let (mut rig, syncs) = watched(format);
        syncs.hang("");
        rig.stop();
        assert!(spool_dir(rig.path().parent().unwrap()).exists());

        // As if the call had never reached the server.
        fs::write(rig.path().join("running"), "1").unwrap();
        syncs.mend();
        rig.restart();
        check_messages(&rig, &[0], 0);
    }
}

#[test]
fn a_move_that_hangs_delays_no_commit_and_copies_nothing_twice() {
    for format in FORMATS {
        let (mut rig, syncs) = watched(format);
        rig.stop();
        unmount(&rig);
        rig.restart();
        send(&rig, 1);
        rig.stop();

        let spool = spool_dir(rig.path().parent().unwrap());
        mount(&rig);
        syncs.hang(&segment_name(2));
        rig.restart();
        wait_for_fault(&rig, "does not answer");
        send(&rig, 2);

        syncs.mend();
        check_messages(&rig, &[0, 1, 2], 0);
        assert!(!spool.exists());
    }
}

#[test]
fn after_a_stop_with_a_blocked_job_the_next_run_spools() {
    let mut rig = used(FORMAT_2);
    rig.running().retain_lock();
    rig.restart();

    send(&rig, 1);
    wait_for_fault(&rig, "held by another process");
    assert_eq!(rig.objects().len(), 1);
}
