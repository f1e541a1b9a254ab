//! Admission without a flow: which flows are admitted, which are cut, and which orders may be
//! acknowledged.

mod observed;
mod offline;
mod policies;
mod restore;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use common::ids::{DeviceId, ServiceName};
use futures::FutureExt;
use kms_client::model::ContainLevel;
use protocols::protocol::Protocol;

use super::*;

fn device() -> DeviceId {
    "pump-7".parse().unwrap()
}

fn service(name: &str) -> ServiceName {
    name.parse().unwrap()
}

fn at(epoch: u64, level: ContainLevel) -> ContainmentState {
    ContainmentState {
        revision: epoch + 1,
        epoch,
        level,
        services: vec!["lab".into()],
        ..ContainmentState::default()
    }
}

fn order(generation: u32, epoch: u64) -> OrderId {
    OrderId {
        device: device(),
        generation: Generation::new(generation),
        epoch,
    }
}

fn now() -> Duration {
    sys::clock::boottime()
}

/// One device, free, under a lease of an hour.
fn device_table() -> DeviceTable {
    let device_table = DeviceTable::default();
    device_table
        .lease()
        .extend(now() + Duration::from_secs(3600));
    device_table.apply(&device(), at(0, ContainLevel::None));
    device_table
}

fn enter(device_table: &DeviceTable, name: &str) -> Result<FlowGuard, DenyReason> {
    device_table.admit(&device(), &service(name), Protocol::Dicom)
}

fn mark_all_saved(device_table: &DeviceTable) {
    device_table.mark_saved(&device_table.containments());
}

#[test]
fn a_flow_is_rejected_by_its_device_s_order_first_and_by_the_limits_last() {
    let admission = Admission::new(device_table());
    let unknown = || Err::<(), _>(RejectReason::ServiceUnknown);
    let admit = |device: &str, find_service: fn() -> Result<(), RejectReason>| {
        let admitted = admission.admit(
            &device.parse().unwrap(),
            &service("lab"),
            Protocol::Tcp,
            find_service,
        );
        admitted.map(drop)
    };
    assert_eq!(admit("pump-7", || Ok(())), Ok(()));
    assert_eq!(admit("pump-7", unknown), Err(RejectReason::ServiceUnknown));
    assert_eq!(admit("pump-9", unknown), Err(RejectReason::NoLease));
    let devices = &admission.devices;
    devices.apply(&device(), at(1, ContainLevel::Isolate));
    let contained = Err(RejectReason::DeviceContained);
    assert_eq!(admit("pump-7", unknown), contained);
    devices.apply(&device(), at(2, ContainLevel::None));
    let held: Vec<_> = std::iter::from_fn(|| admission.limits.permit(&device())).collect();
    assert!(!held.is_empty());
    assert_eq!(admit("pump-7", unknown), Err(RejectReason::ServiceUnknown));
    assert_eq!(admit("pump-7", || Ok(())), Err(RejectReason::Overloaded));
    assert_eq!(devices.live_flows(), 0, "a rejected flow holds nothing");
}

#[test]
fn each_containment_level_admits_the_flows_that_it_permits() {
    for (level, lab, pacs) in [
        (ContainLevel::None, true, true),
        (ContainLevel::Observe, true, true),
        (ContainLevel::Restrict, true, false),
        (ContainLevel::Isolate, false, false),
        (ContainLevel::Revoke, false, false),
    ] {
        let device_table = device_table();
        let live = [enter(&device_table, "lab"), enter(&device_table, "pacs")].map(Result::unwrap);
        device_table.apply(&device(), at(1, level));
        for (name, guard, continues) in [("lab", &live[0], lab), ("pacs", &live[1], pacs)] {
            let expected = if continues {
                Ok(())
            } else {
                Err(DenyReason::Contained)
            };
            assert_eq!(guard.check(), expected, "{level}: a live flow to {name}");
            let entered = enter(&device_table, name).map(drop);
            assert_eq!(entered, expected, "{level}: a new flow to {name}");
        }
    }
}

#[test]
fn an_order_wakes_the_flow_it_cuts_and_no_other() {
    let device_table = device_table();
    let lab = enter(&device_table, "lab").unwrap();
    let pacs = enter(&device_table, "pacs").unwrap();
    let mut cut = Box::pin(pacs.stopped());
    let mut spared = Box::pin(lab.stopped());
    assert_eq!((&mut cut).now_or_never(), None);
    assert_eq!((&mut spared).now_or_never(), None);
    device_table.apply(&device(), at(1, ContainLevel::Restrict));
    assert_eq!((&mut cut).now_or_never(), Some(DenyReason::Contained));
    assert_eq!((&mut spared).now_or_never(), None);
}

#[test]
fn a_release_admits_new_flows_and_does_not_revive_cut_ones() {
    let device_table = device_table();
    let cut = enter(&device_table, "lab").unwrap();
    device_table.apply(&device(), at(1, ContainLevel::Isolate));
    device_table.apply(&device(), at(2, ContainLevel::None));
    assert_eq!(cut.check(), Err(DenyReason::Contained));
    assert!(enter(&device_table, "lab").is_ok());
}

#[test]
fn an_older_revision_changes_nothing() {
    let device_table = device_table();
    device_table.apply(&device(), at(2, ContainLevel::Isolate));
    assert!(!device_table.apply(&device(), at(1, ContainLevel::None)));
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::Contained
    );
}

#[test]
fn no_flow_is_admitted_before_the_first_lease() {
    let device_table = DeviceTable::default();
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::NoLease
    );
    let containment = ContainmentState {
        allowance: Duration::from_secs(86_400),
        ..at(0, ContainLevel::None)
    };
    device_table.apply(&device(), containment);
    let refused = enter(&device_table, "lab").unwrap_err();
    assert_eq!(
        refused,
        DenyReason::NoLease,
        "an allowance alone is no lease"
    );
    device_table.lease().extend(now() + Duration::from_secs(60));
    assert!(enter(&device_table, "lab").is_ok());
}

#[test]
fn a_device_is_served_for_the_lease_plus_its_allowance() {
    let device_table = DeviceTable::default();
    device_table.lease().extend(now() - Duration::from_secs(10));
    for (allowance_s, open) in [(0, false), (5, false), (3600, true)] {
        let containment = ContainmentState {
            allowance: Duration::from_secs(allowance_s),
            ..at(allowance_s, ContainLevel::None)
        };
        device_table.apply(&device(), containment);
        assert_eq!(enter(&device_table, "lab").is_ok(), open, "{allowance_s} s");
    }
    // A shorter allowance counts at once, for the flow that is live too.
    let live = enter(&device_table, "lab").unwrap();
    device_table.apply(&device(), at(9_999, ContainLevel::None));
    assert_eq!(live.check(), Err(DenyReason::NoLease));
    assert_eq!(live.stopped().now_or_never(), None, "nobody has swept yet");
    device_table.sweep();
    assert_eq!(live.stopped().now_or_never(), Some(DenyReason::NoLease));
}

#[test]
fn a_device_that_is_not_listed_any_more_is_not_served() {
    let device_table = device_table();
    let live = enter(&device_table, "lab").unwrap();
    let other = HashMap::from([("pump-8".parse().unwrap(), at(0, ContainLevel::None))]);
    assert!(device_table.replace(Generation::FIRST, other.clone()));
    assert_eq!(live.check(), Err(DenyReason::NoLease));
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::NoLease
    );
    assert!(
        !device_table.replace(Generation::FIRST, other),
        "the same again is no change"
    );
}

#[test]
fn an_order_is_due_when_its_last_flow_has_ended_and_it_outlives_a_restart() {
    let device_table = device_table();
    let live = [enter(&device_table, "lab"), enter(&device_table, "pacs")].map(Result::unwrap);
    device_table.apply(&device(), at(1, ContainLevel::Isolate));
    mark_all_saved(&device_table);
    assert!(device_table.due().is_empty(), "two flows are still there");
    let [first, last] = live;
    drop(first);
    assert!(device_table.due().is_empty(), "one flow is still there");
    drop(last);
    assert_eq!(device_table.due(), [order(1, 1)]);
    assert!(
        device_table.changed().now_or_never().is_some(),
        "the waiter is told"
    );
    device_table.acknowledged(&order(1, 1));
    assert!(device_table.due().is_empty(), "told once");
}

#[test]
fn an_order_that_would_not_outlive_a_restart_is_not_due() {
    let device_table = device_table();
    device_table.apply(&device(), at(1, ContainLevel::Isolate));
    assert!(device_table.due().is_empty());
    mark_all_saved(&device_table);
    assert_eq!(device_table.due(), [order(1, 1)]);
}

#[test]
fn an_order_that_came_while_another_was_acknowledged_stays_due() {
    let device_table = device_table();
    device_table.apply(&device(), at(1, ContainLevel::Isolate));
    device_table.apply(&device(), at(2, ContainLevel::Revoke));
    mark_all_saved(&device_table);
    device_table.acknowledged(&order(1, 1));
    assert_eq!(device_table.due(), [order(1, 2)]);
}

#[test]
fn a_new_run_acknowledges_an_order_again_until_it_is_settled() {
    let device_table = device_table();
    for (settled, due) in [(false, vec![order(1, 1)]), (true, Vec::new())] {
        let containment = ContainmentState {
            settled,
            ..at(1, ContainLevel::Isolate)
        };
        device_table.apply(&device(), containment);
        mark_all_saved(&device_table);
        device_table.acknowledged(&order(1, 1));

        device_table.forget_acknowledgements();
        assert_eq!(device_table.due(), due);
    }
}

#[test]
fn a_settled_order_is_not_acknowledged_again() {
    let device_table = device_table();
    let settled = ContainmentState {
        settled: true,
        ..at(3, ContainLevel::Isolate)
    };
    device_table.apply(&device(), settled);
    mark_all_saved(&device_table);
    assert!(device_table.due().is_empty());
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::Contained
    );
}

#[test]
fn the_saved_state_is_read_back_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let store = SavedStateFile::new(&dir.path().join("not/made/yet"));
    assert_eq!(store.load(), SavedState::default(), "there is nothing yet");
    let containments = [ContainLevel::None, ContainLevel::Restrict].map(|level| at(4, level));
    let containments = ["pump-7", "pump-8"]
        .map(|id| id.parse().unwrap())
        .into_iter()
        .zip(containments);
    let saved = SavedState {
        until: Some(Duration::from_secs(77)),
        containments: containments.collect(),
        policies: Some(Arc::new([
            "permit (principal, action, resource);".to_owned()
        ])),
        former: vec!["gateway/edge#1".parse().unwrap()],
        generation: Generation::FIRST,
        group: Some("edge-1".to_owned()),
        had_lease: true,
        policy_ends: PolicyEnds::default(),
    };
    store.save(&saved).unwrap();
    assert_eq!(store.load(), saved);
    let device_table = DeviceTable::default();
    for (device, containment) in &saved.containments {
        device_table.apply(device, containment.clone());
    }
    let (of_served, others) = SavedState::of(&device_table, &HashSet::from([device()]));
    store.save(&of_served).unwrap();
    assert_eq!(
        store.load().containments,
        saved.containments[..1],
        "who has no route here is left out"
    );
    assert_eq!(others, saved.containments[1..]);
}

#[test]
fn only_the_renewal_of_a_running_lease_may_stay_unsaved() {
    let seconds = Duration::from_secs;
    let state = |until_s, level| {
        let mut containment = at(1, level);
        containment.allowance = seconds(1_000);
        SavedState {
            until: Some(seconds(until_s)),
            containments: vec![(device(), containment)],
            ..SavedState::default()
        }
    };

    let saved = state(500, ContainLevel::None);
    for (now_s, until_s, level, is_saved) in [
        (590, 599, ContainLevel::None, false),
        (591, 600, ContainLevel::None, true),
        (520, 510, ContainLevel::None, true),
        (520, 500, ContainLevel::None, false),
        (490, 499, ContainLevel::None, true),
        (500, 510, ContainLevel::Isolate, true),
    ] {
        let must_replace = state(until_s, level).must_replace(&saved, seconds(now_s));
        assert_eq!(must_replace, is_saved, "{until_s} at {now_s}");
    }
}

#[test]
fn a_renewed_lease_is_written_into_the_file_and_an_order_replaces_it() {
    use std::os::unix::fs::MetadataExt;

    let dir = tempfile::tempdir().unwrap();
    let store = SavedStateFile::new(dir.path());
    let save = |until_s, epoch| {
        let saved = SavedState {
            until: Some(Duration::from_secs(until_s)),
            containments: vec![(device(), at(epoch, ContainLevel::Isolate))],
            ..SavedState::default()
        };
        store.save(&saved).unwrap();
        assert_eq!(store.load().until, saved.until);

        let file = dir.path().join("containment.toml");
        file.metadata().unwrap().ino()
    };

    assert_eq!(save(77, 1), save(98, 1));
    assert_ne!(save(98, 1), save(99, 2));
    assert_ne!(save(99, 2), save(100, 2), "another digit");
}

#[test]
fn after_a_reboot_orders_count_and_the_lease_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let store = SavedStateFile::new(dir.path());
    let saved = SavedState {
        until: Some(Duration::from_secs(77)),
        containments: vec![(device(), at(1, ContainLevel::Isolate))],
        ..SavedState::default()
    };
    store.save(&saved).unwrap();
    let path = dir.path().join("containment.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    let rebooted = text.replace(&sys::clock::boot_id(), "another-run");
    std::fs::write(&path, rebooted).unwrap();
    let read = store.load();
    assert_eq!(read.until, None);
    assert_eq!(read.containments, saved.containments);
    for damaged in [&text[..text.len() / 2], "version = 9", ""] {
        std::fs::write(&path, damaged).unwrap();
        assert_eq!(store.load(), SavedState::default(), "{damaged}");
    }
}
