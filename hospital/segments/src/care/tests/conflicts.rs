//! Orders that two people give at the same moment.

use kms_client::model::ContainLevel::{self, Isolate};

use super::hospital::{Hospital, POOL};
use crate::care::orders::{Request, decide};
use crate::care::sightings::Sightings;

#[test]
fn an_order_that_is_given_again_spares_what_the_interrupted_one_spared() {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.add("vent", POOL, "life-support");
    hospital.see("vent", 1);

    hospital.order("ecg", Isolate, &[]);
    let interrupted = hospital.device("ecg").containment.clone();
    hospital.order("ecg", ContainLevel::None, &[]);
    let release = hospital.device("ecg").containment.clone();

    let mut restored = hospital.device("ecg").clone();
    restored.containment.level = Isolate;
    restored.containment.epoch += 1;
    restored.containment.ordered_ms += 1;

    // Without the collector, only the former record shows where the ventilator is.
    let request = Request {
        ids: &["ecg".to_owned()],
        level: Isolate,
        included: &[],
    };
    let mut decision = decide(&hospital.declarations, request, &Sightings::default()).unwrap();

    decision.inherit(&restored, &release);
    assert!(decision.document(&restored, &[]).spared.is_empty());

    decision.inherit(&restored, &interrupted);
    let document = decision.document(&restored, &[]);
    assert_eq!(document.spared["10.3.0.1"], "vent");
    assert_eq!(document.epoch, restored.containment.epoch);
}

#[test]
fn an_order_inherits_across_a_change_of_the_allowance_but_not_across_a_release() {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.add("vent", POOL, "life-support");
    hospital.see("vent", 1);
    hospital.order("ecg", Isolate, &[]);

    // A change of the allowance raises only the epoch.
    let mut device = hospital.device("ecg").clone();
    device.containment.epoch += 1;
    let mut history = [device.containment.clone()];
    device.containment.epoch += 1;
    device.containment.ordered_ms += 1;

    let request = Request {
        ids: &["ecg".to_owned()],
        level: Isolate,
        included: &[],
    };
    let decision = decide(&hospital.declarations, request, &Sightings::default()).unwrap();
    assert!(decision.document(&device, &[]).spared.is_empty());

    let inherited = decision.with_history(&device, &history).unwrap();
    assert_eq!(inherited.document(&device, &[]).spared["10.3.0.1"], "vent");

    history[0].level = ContainLevel::None;
    assert!(decision.with_history(&device, &history).is_none());
}
