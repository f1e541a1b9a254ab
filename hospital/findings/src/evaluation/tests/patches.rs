//! The work order of an installation, which is seen before or after its version.

use collector_api::finding::FindingState;
use inventory::Field;
use serde_json::json;

use crate::evaluation::testing::Site;

fn site() -> Site {
    let mut site = Site::default();
    site.enroll("pump", "Dosimax", "2.1");
    site.advise("SA-1", "Dosimax", &[("CVE-2024-0001", 9.8)]);
    site.evaluate();
    site
}

fn record_work_order(site: &mut Site) {
    let patch = site.register.entries[&1].occurrences["pump"].patch.as_ref();
    let entry = json!({"advisory": "SA-1", "device": "pump", "version": "2.1",
                       "state": patch.unwrap().state, "work_order": "WO-1"});
    site.record_patch(&entry);
}

#[test]
fn a_work_order_attributes_no_state_to_its_author() {
    let mut site = site();
    record_work_order(&mut site);
    site.evaluate();
    assert_eq!(site.messages, ["Work order: WO-1, says erin"]);
}

#[test]
fn a_resolved_device_gets_the_work_order_that_follows_its_version() {
    let mut site = site();
    site.row("pump").declared.set(Field::SoftwareVersion, "3.0");
    assert_eq!(site.evaluate(), ["F-1 pump resolved"]);
    record_work_order(&mut site);
    site.evaluate();
    let patch = site.register.entries[&1].occurrences["pump"].patch.as_ref();
    assert_eq!(patch.unwrap().work_order, "WO-1");
}

#[test]
fn a_work_order_stays_until_the_device_states_the_version_that_was_declared() {
    let mut site = site();
    let state = |site: &mut Site, version: &str| {
        let observed = site.row("pump").observed.get_or_insert_default();
        observed.software_version = version.to_owned();
    };
    state(&mut site, "2.1");
    site.row("pump").declared.set(Field::SoftwareVersion, "3.0");
    record_work_order(&mut site);
    site.evaluate();
    assert!(site.register.entries[&1].occurrences["pump"].is(FindingState::Open));
    state(&mut site, "3.0");
    assert_eq!(site.evaluate(), ["F-1 pump resolved"]);
    let patch = site.register.entries[&1].occurrences["pump"].patch.as_ref();
    assert_eq!(patch.unwrap().work_order, "WO-1");
}
