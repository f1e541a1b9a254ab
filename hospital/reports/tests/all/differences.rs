//! The content of a difference report, and its signature.

use collector_api::event::EventKind;
use collector_api::v1;
use common::reason::Reason;
use common::time::DAY_MS;
use inventory::Field;
use inventory::import::{DeviceList, Mapping, Overwrite, Plan, is_known_column};
use inventory::testing::{NOW_MS, Site, conversation};
use net::identity::{Identity, Role};
use net::testing::{Authority, Validity};
use reports::difference::{History, Kind, Report, SignedReport};
use spreadsheet::{Options, Origin, Sheet};

/// A report that ended 30 days ago.
fn signed(identity: &Identity) -> SignedReport {
    let report = Report {
        name: "before".into(),
        last_event_id: 7,
        to_ms: NOW_MS - 30 * DAY_MS,
        ..Report::default()
    };
    SignedReport::sign(report, identity).unwrap()
}

fn change(kind: EventKind, device: &str, before: &str, after: &str) -> v1::Event {
    v1::Event {
        kind: kind.to_string(),
        device_id: device.into(),
        time_ms: NOW_MS - DAY_MS,
        subject: "lab".into(),
        before: before.into(),
        after: after.into(),
        ..v1::Event::default()
    }
}

/// The first line is the header.
fn plan(site: &Site, lines: &[&str]) -> Plan {
    let text = lines.join("\n");
    let options = Options::default();
    let sheet = Sheet::read(
        text.as_bytes(),
        &options,
        Origin::Foreign,
        &is_known_column,
        spreadsheet::ROWS_MAX,
    );
    let sheet = sheet.unwrap().unwrap();
    let mapping = Mapping::propose(&sheet.header.cells).unwrap();
    let list = DeviceList::read(&sheet, &mapping);
    Plan::new(&site.snapshot(), &list.records, Overwrite::default())
}

fn section(report: &Report, kind: Kind) -> Vec<String> {
    let differences = report.of(kind);
    differences
        .map(|it| format!("{}: {}", it.id, it.detail))
        .collect()
}

#[test]
fn a_report_has_what_differs_since_the_previous_one_and_nothing_else() {
    let previous = signed(&Authority::new("ward.local").identity(Role::Operator, "alice"));
    let mut site = Site::new();
    for id in ["same", "away", "updated", "moved", "new"] {
        site.enroll(id, &[(Field::Model, "<b>")]);
        site.see(id, "N");
    }
    let quiet = Report::new(&site.snapshot(), &History::default(), Some(&previous), None);
    assert!(
        quiet.differences.is_empty() && quiet.caveats.is_empty(),
        "{quiet:?}"
    );

    site.observed.devices[1].last_seen_ms = NOW_MS - 40 * DAY_MS;
    let pacs = conversation("pacs", NOW_MS - DAY_MS, NOW_MS);
    site.observed.devices[3].conversations.push(pacs);
    site.observed.devices[4].first_seen_ms = NOW_MS - DAY_MS;
    site.host("10.7.0.9");
    site.host("10.7.0.8").last_seen_ms = NOW_MS - 40 * DAY_MS;
    let events = vec![
        change(EventKind::VersionChanged, "updated", "4.2", "4.3"),
        change(EventKind::VersionChanged, "updated", "4.1", "4.2"),
        change(EventKind::PeerChanged, "moved", "a:1", "b:1"),
        change(EventKind::EventsLost, "", "", ""),
    ];
    let history = History {
        events,
        ..History::default()
    };
    let report = Report::new(&site.snapshot(), &history, Some(&previous), None);
    let expected = [
        &["away: last seen 2026-12-06"][..],
        &["?10.7.0.9: last seen 2027-01-15 by mirror; talks to 10.8.0.1:104"],
        &["updated: 4.1 → 4.3 on 2027-01-14, in 2 changes"],
        &[
            "moved: server of lab: a:1 → b:1 on 2027-01-14",
            "moved: talks to pacs (hl7) since 2027-01-14",
        ],
        &["new: first seen 2027-01-14"],
    ];
    assert_eq!(Kind::ALL.map(|kind| section(&report, kind)), expected);
    assert_eq!(
        (report.caveats.len(), &report.previous_sha256),
        (1, &previous.sha256)
    );
    let page = report.document(None).html();
    assert!(
        page.contains("&lt;b&gt;") && !page.contains("<b>"),
        "{page}"
    );
}

#[test]
fn a_report_against_a_file_has_what_only_one_side_has() {
    let mut site = Site::new();
    for id in ["listed", "unlisted"] {
        site.enroll(id, &[]);
        site.see(id, "N").software_version = "4.2".into();
    }
    let plan = plan(&site, &["device;software_version", "listed;4.1", "lost;1"]);
    let report = Report::new(
        &site.snapshot(),
        &History::default(),
        None,
        Some(("a.csv", &plan)),
    );
    let found = Kind::ALL.map(|kind| section(&report, kind).concat());
    let expected = [
        "lost: in line 3 of the file, and not enrolled",
        "unlisted: enrolled, and not in the file",
        "listed: in the file 4.1, observed 4.2",
    ];
    assert_eq!(found[..3], expected);
}

#[test]
fn a_report_from_before_a_rotation_verifies_with_the_retired_authority() {
    let retired = Authority::new("ward.local");
    let active = Authority::new("ward.local");
    let old = signed(&retired.identity(Role::Operator, "alice"));
    let proof = [old.signature, old.certificate, old.public_key];
    let reader = active.identity(Role::Operator, "bob");
    assert!(SignedReport::verify(old.document.clone(), proof.clone(), &reader).is_err());
    let reader = reader.with_ca(vec![active.certificate(), retired.certificate()]);
    assert!(SignedReport::verify(old.document, proof, &reader).is_ok());
}

#[test]
fn only_the_unchanged_report_of_an_operator_of_this_cluster_verifies() {
    let authority = Authority::new("ward.local");
    let reader = authority.identity(Role::Operator, "bob");
    let verify = |signed: SignedReport| {
        let proof = [signed.signature, signed.certificate, signed.public_key];
        let verified = SignedReport::verify(signed.document, proof, &reader);
        verified.map(|it| it.signed_by).map_err(|it| it.reason())
    };
    let genuine = signed(&authority.identity_for(Role::Operator, "alice", Validity::OVER));
    assert_eq!(verify(genuine.clone()).unwrap(), "alice");
    let foreign = signed(&Authority::new("ward.local").identity(Role::Operator, "alice"));
    let changed = SignedReport {
        document: genuine.document.replace("before", "beyond"),
        ..genuine.clone()
    };
    let other_key = SignedReport {
        certificate: genuine.certificate,
        ..foreign.clone()
    };
    for wrong in [changed, foreign, other_key] {
        assert_eq!(verify(wrong), Err(Reason::VerifyFailed));
    }
    let app = authority.identity(Role::App, "portal");
    assert!(SignedReport::sign(Report::default(), &app).is_err());
}

#[test]
fn a_change_that_arrives_after_the_report_of_its_period_is_in_the_next_one() {
    let previous = signed(&Authority::new("ward.local").identity(Role::Operator, "alice"));
    let mut site = Site::new();
    let mut history = History::default();
    for (id, device) in [(7, "reported"), (8, "late")] {
        // A date in the future hides no change.
        site.enroll(device, &[]).enrolled_ms = NOW_MS + 400 * DAY_MS;
        site.see(device, "N");
        history.events.push(v1::Event {
            id,
            time_ms: NOW_MS - 35 * DAY_MS,
            ..change(EventKind::VersionChanged, device, "1", "2")
        });
    }
    let report = Report::new(&site.snapshot(), &history, Some(&previous), None);
    let changed = section(&report, Kind::ChangedVersion);
    assert_eq!(
        (changed.concat(), report.last_event_id),
        ("late: 1 → 2 on 2026-12-11".into(), 8)
    );
}

#[test]
fn the_signed_text_has_its_released_form() {
    let json = concat!(
        r#"{"name":"n","from_ms":1,"to_ms":2,"previous":"","previous_sha256":"","#,
        r#""last_event_id":3,"against":"","devices":4,"comment":"","caveats":[],"#,
        r#""findings":[{"kind":"changed_peer","id":"a","what":"b","detail":"c"}]}"#
    );
    let identity = Authority::new("ward.local").identity(Role::Operator, "alice");
    let signed = SignedReport::sign(serde_json::from_str(json).unwrap(), &identity).unwrap();
    assert_eq!(signed.document, format!("ward device report v1\n{json}"));
}
