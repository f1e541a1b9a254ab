//! The work ends at any point, or an answer is lost: nothing is, and the next try ends it.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::maintenance::upload::work::Point;

/// Everything that is closed is in the store as it is here, and what was to be moved has moved.
fn check_done(rig: &TestArchive, store: &Arc<Memory>, what: &str) {
    assert_eq!(files(rig, ".seg").len(), 2, "{what}");
    let archive = both(rig, store);
    let all = ["mon-1", "ct-1", "mon-2", "mon-9"];
    assert_eq!(devices(rig, &archive), all, "{what}");
    assert!(archive.verify_structure().unwrap().is_sound(), "{what}");
    assert_eq!(devices(rig, &stored(store)), all[..3], "{what}");
}

// Mutation: what is in the store is noted before it is there.
#[test]
fn a_kill_at_any_point_loses_nothing() {
    for point in [
        Point::Begun,
        Point::Uploaded,
        Point::Compared,
        Point::Removed,
    ] {
        // How often the point is passed before the end.
        for passed in 0..3 {
            let rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "mon-2"]);
            let store = Memory::new();
            run_retention(&rig, 0);
            let mut first = worker(&rig, &store, Some(30));
            let mut left = passed;
            first.reached = Box::new(move |reached| {
                if reached == point {
                    if left == 0 {
                        return Err(io::ErrorKind::Interrupted.into());
                    }
                    left -= 1;
                }
                Ok(())
            });
            run_pass(&mut first, 31);
            drop(first);
            let what = format!("{point:?} {passed}");
            assert_eq!(devices(&rig, &both(&rig, &store)).len(), 4, "{what}");
            run_pass(&mut worker(&rig, &store, Some(30)), 31);
            check_done(&rig, &store, &what);
        }
    }
}

// Mutation: an answer that was lost is mistaken for another archive's claim.
#[test]
fn uploads_are_tried_again_after_any_failed_request() {
    for answer in [Answer::Refused, Answer::Lost] {
        for failing in 0..9 {
            let rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "mon-2"]);
            let store = Memory::new();
            run_retention(&rig, 0);
            let count = Arc::new(AtomicUsize::new(0));
            store.answers(move |_| {
                if count.fetch_add(1, Ordering::SeqCst) == failing {
                    answer
                } else {
                    Answer::Done
                }
            });
            let mut work = worker(&rig, &store, Some(30));
            run_pass(&mut work, 31);
            run_pass(&mut work, 31);
            check_done(&rig, &store, &format!("{answer:?} {failing}"));
        }
    }
}
