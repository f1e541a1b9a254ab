//! Equipment attributes open questions and resolve nothing.

use collector_api::fact;
use collector_api::finding::QUESTION;
use collector_api::v1::{Equipment, Fact, ObservedDevice};
use inventory::{Class, Field, Row};

use crate::evaluation::testing::Site;

fn site() -> Site {
    let mut site = Site::default();
    site.advise("A-1", "Helixon", &[("CVE-2024-0001", 9.8)]);
    site
}

fn store_image(row: &mut Row, model: &str, version: &str) {
    let equipment = Equipment {
        manufacturer: "Norvane".to_owned(),
        model: model.to_owned(),
        software_versions: version.to_owned(),
        ..Equipment::default()
    };
    let observed = row.observed.get_or_insert_with(ObservedDevice::default);
    observed
        .first_equipment
        .get_or_insert_with(|| equipment.clone().into());
    observed.equipment = Some(equipment.into());
}

#[test]
fn an_image_opens_a_question_that_only_a_person_resolves() {
    for declared_version in ["", "2.0"] {
        let mut site = site();
        site.enroll("ct", "", declared_version)
            .declared
            .set(Field::Vendor, "");
        store_image(site.row("ct"), "Helixon", "2.0");
        assert_eq!(site.evaluate(), ["F-1 ct opened"]);
        assert_eq!(site.list()[0].rule, QUESTION);
        for model in ["Helixon", ""] {
            store_image(site.row("ct"), model, "3.0");
            assert_eq!(site.evaluate(), [""; 0]);
        }
        site.row("ct").declared.set(Field::Model, "Dosimax");
        assert_eq!(site.evaluate(), ["F-1 ct resolved"]);
    }
}

#[test]
fn neither_the_version_nor_the_class_of_an_image_resolves_a_finding() {
    let class = |name: &str| Class {
        name: name.to_owned(),
        ..Class::default()
    };
    for declared_version in ["", "2.0"] {
        let mut site = site();
        site.enroll("ct", "", declared_version).class = Some(class("Helixon"));
        assert_eq!(site.evaluate(), ["F-1 ct opened"]);
        let row = site.row("ct");
        store_image(row, "Dosimax", "3.0");
        row.class_before_images = row.class.replace(class("Dosimax"));
        assert_eq!(site.evaluate(), [""; 0]);
    }
}

#[test]
fn a_class_hides_neither_the_model_of_later_images_nor_that_which_a_device_states() {
    let mut site = site();
    let class = Class {
        name: "Bedside unit".to_owned(),
        ..Class::default()
    };
    let row = site.enroll("ct", "", "2.0");
    (row.class, row.class_ignores_images) = (Some(class.clone()), true);
    store_image(row, "Helixon", "2.0");
    assert_eq!(site.evaluate(), ["F-1 ct opened"]);

    let observed = site
        .enroll("mon", "", "2.0")
        .observed
        .insert(ObservedDevice::default());
    observed.fingerprint_facts.push(Fact {
        name: fact::HL7_SOFTWARE_PRODUCT.to_owned(),
        value: "Helixon".to_owned(),
    });
    assert_eq!(site.evaluate(), ["F-2 mon opened"]);
    site.row("mon").class = Some(class);
    assert_eq!(site.evaluate(), [""; 0]);
    site.row("mon").declared.set(Field::Model, "Dosimax");
    assert_eq!(site.evaluate(), ["F-2 mon resolved"]);
}
