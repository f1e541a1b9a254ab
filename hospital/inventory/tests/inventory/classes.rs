//! Which class and kind a device has, also after its fingerprint has changed.

use collector_api::fact;
use collector_api::v1::FormerFingerprint;
use inventory::testing::{Site, stored};
use inventory::{Class, Field, Query, export};

/// `ct` has the fingerprint `new`, and had `old` in this period.
fn site(since_ms: u64, until_ms: u64) -> Site {
    let mut site = Site::new();
    site.enroll("ct", &[]);
    let former = FormerFingerprint {
        fingerprint: "old".into(),
        since_ms,
        until_ms,
    };
    site.see("ct", "NEW").former_fingerprints.push(former);
    site
}

/// Writes a class as released versions did.
fn name(site: &mut Site, fingerprint: &str, criticality: &str, written_ms: u64) {
    let body = serde_json::json!({"name": fingerprint, "vendor": "", "criticality": criticality});
    let mut class = stored(serde_json::from_value::<Class>(body).unwrap());
    class.written_ms = written_ms;
    site.declared.classes.insert(fingerprint.into(), class);
}

fn shown(site: &Site) -> [String; 2] {
    let row = site.row("ct");
    [row.what, row.criticality]
}

#[test]
fn the_class_of_a_released_fingerprint_applies_until_the_model_has_its_own() {
    let mut site = site(0, 0);
    name(&mut site, "old", "life-support", 1);
    assert_eq!(shown(&site), ["old", "life-support"]);
    assert_eq!(site.row("ct").revisions.class, 0);
    name(&mut site, "new", "diagnostic", 2);
    assert_eq!(shown(&site), ["new", "diagnostic"]);
}

#[test]
fn a_first_image_lowers_no_criticality_until_a_person_confirms_the_class() {
    let mut site = site(0, 10);
    name(&mut site, "old", "life-support", 1);
    name(&mut site, "new", "diagnostic", 2);
    assert_eq!(shown(&site), ["new", "life-support"]);
    name(&mut site, "new", "diagnostic", 11);
    assert_eq!(shown(&site), ["new", "diagnostic"]);
}

#[test]
fn conflicting_images_neither_take_a_class_nor_give_one() {
    let mut site = site(10, 20);
    name(&mut site, "new", "administrative", 1);
    name(&mut site, "old", "life-support", 15);
    assert_eq!(shown(&site), ["old", "life-support"]);
    name(&mut site, "old", "life-support", 25);
    assert_eq!(
        shown(&site),
        ["new", "administrative"],
        "named after the conflict"
    );
    site.declared
        .classes
        .get_mut("old")
        .unwrap()
        .value
        .first_written_ms = Some(15);
    assert_eq!(
        shown(&site),
        ["old", "life-support"],
        "only changed after it"
    );
}

#[test]
fn a_toolkit_does_not_replace_what_conflicting_images_leave_unknown() {
    let mut site = site(0, 0);
    let seen = &mut site.observed.devices[0];
    seen.fingerprint_facts[0].name = fact::DICOM_IMPLEMENTATION_UID.into();
    seen.software_version = "OFFIS_DCMTK_364".into();
    assert_eq!(site.row("ct").observed_version, "OFFIS_DCMTK_364");
    let equipment = site.observed.devices[0].equipment.get_or_insert_default();
    equipment.conflicts.push(fact::DICOM_MODEL.into());
    let row = site.row("ct");
    assert_eq!(
        [&*row.observed_version, row.observed_value(Field::Model)],
        [""; 2]
    );
}

#[test]
fn a_kind_is_declared_or_of_the_class_and_is_filtered_searched_and_exported() {
    let mut site = Site::new();
    for (id, kind) in [("a", "Pump, infusion"), ("b", ""), ("c", "Injector")] {
        site.enroll(id, &[(Field::Kind, kind)]);
        site.see(id, "N");
    }
    site.enroll("d", &[]);
    let class = Class {
        kind: "pump".into(),
        ..Class::default()
    };
    site.declared.classes.insert("n".into(), stored(class));
    let snapshot = site.snapshot();
    let ids = |query| {
        snapshot
            .select(&query)
            .iter()
            .map(|row| &*row.id)
            .collect::<String>()
    };
    for (kind, expected) in [
        ("PUMP", "ab"),
        ("infusion pump", "a"),
        ("ct", ""),
        ("", "d"),
    ] {
        assert_eq!(
            ids(Query {
                kind: Some(kind.into()),
                ..Query::default()
            }),
            expected
        );
    }
    assert_eq!(
        ids(Query {
            search: "pump".into(),
            ..Query::default()
        }),
        "ab"
    );
    let text = export::csv(&[&site.row("c")]);
    // The position in the released export. New columns are added at the end.
    let cells = text.lines().filter_map(|line| line.split(',').nth(31));
    assert_eq!(cells.collect::<Vec<_>>(), ["kind", "Injector"]);
}

#[test]
fn a_later_class_of_a_wider_fingerprint_is_not_meant_for_a_device_with_its_own() {
    let mut of_maker = site(0, 0);
    name(&mut of_maker, "old", "diagnostic", 1);
    let class = of_maker.declared.classes.get_mut("old").unwrap();
    class.value.is_exact = true;
    assert_eq!(of_maker.row("ct").class, None);

    let mut of_toolkit = site(0, 10);
    name(&mut of_toolkit, "old", "diagnostic", 11);
    assert_eq!(of_toolkit.row("ct").class, None);
    name(&mut of_toolkit, "old", "diagnostic", 9);
    assert_eq!(shown(&of_toolkit), ["old", "diagnostic"]);
    assert!(of_toolkit.row("ct").class_ignores_images);
}
