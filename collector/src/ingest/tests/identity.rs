//! Fingerprints and equipment attributes, from the facts that an edge reports.

use collector_api::fact::{
    ASTM_SENDER, ASTM_SENDER_DETAIL, DICOM_IMPLEMENTATION_UID, DICOM_IMPLEMENTATION_VERSION,
    DICOM_MODEL, EQUIPMENT, HL7_APPLICATION, HL7_APPLICATION_DETAIL,
};
use collector_api::v1::{Fact, FactsSeen};

use super::*;
use crate::equipment;
use crate::fingerprint::{self, Fingerprint};

impl Site {
    fn state(&mut self, day: u64, facts: &[(&str, &str)]) -> Fingerprint {
        let facts = facts.iter().map(|&(name, value)| Fact {
            name: name.to_owned(),
            value: value.to_owned(),
        });
        let content = Content::Facts(FactsSeen {
            facts: facts.collect(),
        });
        self.now_ms = START_MS + day * DAY_MS;
        let record = Record {
            device_id: "pump-1".to_owned(),
            ..record(day + 1, self.now_ms, content)
        };
        self.report("edge-1", &[record]);
        fingerprint::of(self.pump())
    }

    fn store_image(&mut self, day: u64, model: &str, version: &str) -> Fingerprint {
        let facts = EQUIPMENT
            .into_iter()
            .zip(["Norvane", model, "4711", version]);
        self.state(day, &facts.chain(DCMTK).collect::<Vec<_>>())
    }
}

const DCMTK: [(&str, &str); 2] = [
    (DICOM_IMPLEMENTATION_UID, "1.2.276.0.7230010.3.0.3.6.7"),
    (DICOM_IMPLEMENTATION_VERSION, "OFFIS_DCMTK_367"),
];

#[test]
fn each_model_has_one_fingerprint_and_keeps_its_released_one() {
    let astm =
        |detail| Site::new().state(0, &[(ASTM_SENDER, "Acme"), (ASTM_SENDER_DETAIL, detail)]);
    let hl7 = |name| Site::new().state(0, &[(HL7_APPLICATION, name)]);
    let hl7_model = |detail| {
        Site::new().state(
            0,
            &[
                (HL7_APPLICATION, "VITALUX"),
                (HL7_APPLICATION_DETAIL, detail),
            ],
        )
    };
    let dicom = |(model, version)| Site::new().store_image(0, model, version);
    for (released, [one, sibling, other]) in [
        (
            "bb273a143104",
            ["Vent V500", "Vent V500 2.1", "Monitor M540"].map(hl7_model),
        ),
        (
            "53bfd4717310",
            ["GAS-9^1.60^1", "GAS-9^1.61^2", "URINE-3^2.0^7"].map(astm),
        ),
        (
            "3b1629ce813b",
            ["020000FFFE004401", "020000FFFE004402", "060000FFFE004401"].map(hl7),
        ),
        (
            "0b62822c0424",
            [("CT", "1"), ("CT", "2"), ("Arc", "1")].map(dicom),
        ),
    ] {
        assert_eq!(one.value, sibling.value);
        assert_ne!(one.value, other.value);
        assert_eq!(one.former[0].fingerprint, released);
    }
    assert_eq!(hl7("VITALUX").value, "bb273a143104");
    assert_eq!(hl7_model("SN4711").value, "bb273a143104");
    assert_eq!(astm("2.1^4711").value, "53bfd4717310");
}

#[test]
fn images_of_other_models_make_all_unknown_and_do_not_displace_the_first() {
    let mut site = Site::new();
    let first = site.store_image(0, "CT", "1");
    for day in 1..20 {
        site.store_image(day, &format!("MR {day}"), "1");
    }
    let mut site = site.restart();
    let last = site.store_image(99, "MR 1", "1");
    let agreed = equipment::agreed(site.pump()).unwrap();
    assert_eq!(agreed.conflicts, [DICOM_MODEL]);
    assert_eq!([agreed.model, agreed.serial], ["", ""]);
    assert_eq!(last.value, first.former[0].fingerprint);
    assert_eq!(last.former[0].fingerprint, first.value);
    assert_eq!(last.former[0].until_ms, START_MS + DAY_MS);
}

#[test]
fn two_versions_are_unknown_until_one_has_outlived_the_other_by_a_month() {
    let mut site = Site::new();
    for (day, sent, known) in [(0, "1", "1"), (1, "2", ""), (30, "2", "2"), (31, "1", "")] {
        site.store_image(day, "CT", sent);
        let agreed = equipment::agreed(site.pump()).unwrap();
        assert_eq!([agreed.model, agreed.software_versions], ["CT", known]);
    }
}
