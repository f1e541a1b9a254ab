//! Orders after a restore of the cluster, whose revisions and epochs have gone back.

use super::*;

fn restored(epoch: u64, level: ContainLevel) -> ContainmentState {
    ContainmentState {
        generation: Generation::new(2),
        ..at(epoch, level)
    }
}

fn restore(device_table: &DeviceTable, containment: ContainmentState) {
    assert!(device_table.replace(containment.generation, [(device(), containment)].into()));
}

/// A table whose device was released at epoch 7, which was saved and acknowledged.
fn released() -> DeviceTable {
    let device_table = device_table();
    device_table.apply(&device(), at(7, ContainLevel::None));
    mark_all_saved(&device_table);
    device_table.acknowledged(&order(1, 7));
    device_table
}

#[test]
fn an_order_with_a_lower_epoch_is_enforced_and_saved_before_it_is_due() {
    let device_table = released();
    let live = enter(&device_table, "lab").unwrap();
    assert!(!device_table.is_enforced(&order(2, 1)));
    restore(&device_table, restored(0, ContainLevel::None));
    assert_eq!(live.check(), Ok(()));
    assert!(device_table.apply(&device(), restored(1, ContainLevel::Isolate)));
    assert_eq!(live.check(), Err(DenyReason::Contained));
    drop(live);
    assert!(device_table.is_enforced(&order(2, 1)));
    // A write and an acknowledgement that began before the restore end only now.
    device_table.mark_saved(&[(device(), at(7, ContainLevel::None))]);
    device_table.acknowledged(&order(1, 7));
    assert!(device_table.due().is_empty());
    mark_all_saved(&device_table);
    assert_eq!(device_table.due(), [order(2, 1)]);
}

#[test]
fn only_a_whole_table_begins_a_generation_and_a_former_one_changes_nothing() {
    let device_table = released();
    assert!(!device_table.apply(&device(), restored(9, ContainLevel::Observe)));
    restore(&device_table, restored(1, ContainLevel::Isolate));
    let former = at(8, ContainLevel::None);
    assert!(!device_table.apply(&device(), former.clone()));
    assert!(!device_table.replace(Generation::FIRST, [(device(), former)].into()));
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::Contained
    );
}

#[test]
fn a_device_that_the_backup_lacks_is_served_once_it_is_enrolled_again() {
    let device_table = released();
    assert!(device_table.replace(Generation::new(2), HashMap::new()));
    assert_eq!(
        enter(&device_table, "lab").unwrap_err(),
        DenyReason::NoLease
    );
    device_table.apply(&device(), restored(0, ContainLevel::None));
    assert!(enter(&device_table, "lab").is_ok());
    device_table.apply(&device(), restored(1, ContainLevel::Isolate));
    mark_all_saved(&device_table);
    assert_eq!(device_table.due(), [order(2, 1)]);
}

#[test]
fn the_file_names_its_generation_unless_that_is_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let store = SavedStateFile::new(dir.path());
    let device_table = released();
    let names_generation = || {
        let (saved, _) = SavedState::of(&device_table, &HashSet::from([device()]));
        store.save(&saved).unwrap();
        assert_eq!(store.load(), saved);
        let text = std::fs::read_to_string(dir.path().join("containment.toml"));
        text.unwrap().contains("generation")
    };
    assert!(!names_generation());
    restore(&device_table, restored(1, ContainLevel::Isolate));
    assert!(names_generation());
}
