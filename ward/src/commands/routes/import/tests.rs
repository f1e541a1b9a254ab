//! What an import makes of a file, before the cluster checks it.

use kms_client::model::{EntryStatus, GatewayRole, GatewayRoutes, RouteList};
use routes::{Route, Service};
use spreadsheet::{Options, Sheet, testing};

use super::*;
use crate::output::Output;

/// One edge, the service lab, and a route of mon-1 that has a rule.
fn cluster() -> RouteList {
    let status = EntryStatus {
        revision: 1,
        changed_ms: 0,
        changed_by: String::new(),
        pending: Vec::new(),
        errors: Vec::new(),
    };
    let route = r#"{"device": "mon-1", "service": "lab", "protocol": "hl7", "edge": "edge-1",
        "listen": "10.0.0.4:1", "from": ["10.0.0.64/32"], "allow": {"hl7": ["ORU^R01"]}}"#;
    let service = r#"{"name": "lab", "protocol": "hl7", "upstream": "lis:2575"}"#;
    RouteList {
        routes: vec![(
            serde_json::from_str::<Route>(route).unwrap(),
            status.clone(),
        )],
        services: vec![(serde_json::from_str::<Service>(service).unwrap(), status)],
        gateways: vec![GatewayRoutes {
            gateway_id: "edge-1".to_owned(),
            role: GatewayRole::Edge,
            revision: Some(1),
            bounds: vec!["10.0.0.4".to_owned()],
        }],
    }
}

fn read(bytes: &[u8]) -> (Sheet, Plan) {
    let (columns, sheet) = table(bytes, &Options::default()).unwrap();
    let plan = Plan::new(&cluster(), &columns, &sheet.rows);
    (sheet, plan)
}

fn plan(text: &str) -> Plan {
    read(text.as_bytes()).1
}

#[track_caller]
fn check_report(text: &str, expected: &[&str]) {
    let (sheet, plan) = read(text.as_bytes());
    let report = ImportView::new(&sheet, &plan, &[], None).text();
    let report = report.split(' ').filter(|part| !part.is_empty());
    let report = report.collect::<Vec<_>>().join(" ");
    for part in expected {
        assert!(report.contains(part), "{part:?} is not in\n{report}");
    }
}

#[test]
fn an_option_is_removed_by_an_empty_cell_and_not_by_a_missing_column() {
    let without_column = "device,listen,from,service\nmon-1,10.0.0.4:2,10.0.0.64,lab";
    assert_eq!(plan(without_column).changes().routes[0].allow.len(), 1);
    check_report(without_column, &["listen 10.0.0.4:1 → 10.0.0.4:2\n"]);
    let empty_cell = "device,listen,from,service,Allow HL7\nmon-1,10.0.0.4:1,10.0.0.64,lab,";
    check_report(empty_cell, &["allow_hl7 ORU^R01 → (not set)\n"]);
}

#[test]
fn a_route_at_a_box_needs_no_profile_in_the_file() {
    let mut list = cluster();
    list.gateways[0].bounds.push(routes::INLINE.to_owned());
    list.routes[0].0.profile = Some(routes::INLINE.to_owned());
    let text = "device,listen,from,service,profile\nmon-1,10.0.0.4:1,10.0.0.64/32,lab,\n\
                mon-2,10.0.0.4:2,any,lab,";
    let (columns, sheet) = table(text.as_bytes(), &Options::default()).unwrap();
    let plan = Plan::new(&list, &columns, &sheet.rows);
    let profiles = plan.rows.iter().map(|row| row.route.profile.as_deref());
    assert_eq!(Vec::from_iter(profiles), [Some(routes::INLINE); 2]);
}

#[test]
fn a_doubled_row_is_noted_and_a_contradicting_one_is_wrong() {
    let text = "device,listen,from,service\n\
                mon-2,10.0.0.4:2,any,lab\n\
                mon-2, 10.0.0.4 : 2 ,ANY,Lab\n\
                mon-2,10.0.0.4:3,any,lab\n\
                mon-1,10.0.0.4:1,10.0.0.64,lab";
    let expected = [
        "line 2: new mon-2 → lab: hl7 at edge-1 10.0.0.4:2 from any",
        "line 3: repeated mon-2 → lab: the same as line 2",
        "line 4: wrong mon-2 → lab: line 2 has the same device and service",
        "4 rows: 1 new, 0 differs, 1 unchanged, 1 repeated, 1 wrong",
        "Skipped lines 2, 5: an import stores all rows or none",
        "4 rows read: 0 taken, 3 skipped, 1 refused",
    ];
    check_report(text, &expected);
    assert_eq!(plan(text).changes().routes.len(), 1);
}

#[test]
fn every_error_of_every_row_is_reported() {
    let text = "device,protocol,listen,from,service\n\
                2026-03-01,hl8,edge-1:2,192168100200,lab\n\
                mon-3,hl7,10.0.0.4:2,,lba\n\
                mon-4,hl7,10.0.0.4:2,10.0.0.1,10.0.0.2,lab\n\
                mon-\u{1b}[2J,hl7";
    let expected = [
        "line 2: wrong device `2026-03-01`: a spreadsheet has probably turned it into a date",
        "line 2: wrong protocol `hl8`: unknown protocol",
        "line 2: wrong listen `edge-1:2`: host names are not looked up",
        "line 2: wrong from `192168100200`: a spreadsheet has probably turned it into a number",
        "line 3: wrong mon-3 → lba: from is empty",
        "no service lba (did you mean lab?)",
        "more cells than the header",
        "line 5: wrong device `mon-\\u{1b}[2J`",
        "line 5: wrong listen is empty",
    ];
    check_report(text, &expected);
    assert_eq!(plan(text).changes().routes, []);
}

#[test]
fn what_the_edge_would_refuse_is_wrong() {
    let text = "device,listen,from,service,allow_hl7,allow_http,replay_kib\n\
                mon-2,10.0.0.5:2,any,lab,,,\n\
                mon-3,10.0.0.4:3,any,lab,ORU R01,,\n\
                mon-4,10.0.0.4:4,any,lab,,GET /,\n\
                mon-5,10.0.0.4:5,any,lab,,,1";
    let expected = [
        "mon-2 → lab: 10.0.0.5 is outside the bounds of edge-1 (10.0.0.4)",
        "mon-3 → lab: allow_hl7: write the first two parts of MSH-9",
        "mon-4 → lab: allow_http: it is a rule for another protocol",
        "mon-5 → lab: replay_kib is 0, or",
    ];
    check_report(text, &expected);
}

#[test]
fn an_upstream_adds_a_service_and_changes_none() {
    let text = "device,protocol,listen,from,service,upstream\n\
                ct-1,,10.0.0.4:2,any,pacs,\n\
                ct-2,DICOM,10.0.0.4:3,any,pacs,pacs:104\n\
                ct-3,dicom,10.0.0.4:4,any,pacs,pacs:105\n\
                mon-2,hl7,10.0.0.4:5,any,lab,other:2575";
    let expected = [
        "new service pacs: dicom at pacs:104",
        "line 2: new ct-1 → pacs: dicom",
        "line 4: wrong ct-3 → pacs: line 3 has the upstream pacs:104",
        "line 5: wrong mon-2 → lab: service lab has the upstream lis:2575",
    ];
    check_report(text, &expected);
}

#[test]
fn a_change_expects_the_revisions_that_were_read() {
    let text = "device,listen,from,service\nmon-1,10.0.0.4:2,any,lab\nmon-2,10.0.0.4:3,any,lab";
    let mut change = Change {
        before: &cluster(),
        device: None,
        changes: plan(text).changes(),
        unchanged: Vec::new(),
    };
    change.expect_revisions();
    let routes = &change.changes.routes;
    let stored = routes[0].name();
    let new = routes[1].name();
    assert_eq!(change.changes.expected, [(stored, 1), (new, 0)]);
}

#[test]
fn a_wrong_header_says_what_is_expected() {
    for (text, expected) in [
        ("", "no line names the columns"),
        ("mon-1,hl7,edge-1,10.0.0.4:1,any,lab", "no line names"),
        (
            "Title\ndevice,listen,service\n",
            "line 2 has no column from",
        ),
        ("device,listen,from,service,From\n", "two columns for from"),
        ("device,listen,from,service\n,,,\n", "no row below"),
    ] {
        let problem = table(text.as_bytes(), &Options::default())
            .err()
            .unwrap()
            .to_string();
        assert!(problem.contains(expected), "{problem}");
    }
    let text = b"Device ID;LISTEN ;from;service;Room;alow_hl7\nx";
    let (columns, _) = table(text, &Options::default()).unwrap();
    assert_eq!(
        columns.ignored,
        ["Room", "alow_hl7 (did you mean allow_hl7?)"]
    );
}

#[test]
fn a_file_with_more_rows_than_a_cluster_can_take_is_not_planned() {
    let text = format!("device,listen,from,service\n{}", "d\n".repeat(20_001));
    let problem = table(text.as_bytes(), &Options::default()).err().unwrap();
    let expected = "more than 20000 rows: split it; one import may have 2500 changes";
    assert!(problem.to_string().contains(expected), "{problem}");
}

#[test]
fn routes_mean_the_same_in_every_saved_form() {
    let text = "device|listen|from|service|allow_hl7|Raum\n\
                mon-2|10.0.0.4:2|10.0.0.65 10.0.0.66|lab|ORU^R01,ADT^*|Röntgen\n\
                10412|10.0.0.4:3|any|lab||\n\
                total|10.0.0.4:4|10.0.1.0/24|lab||Süd";
    let expected = plan(text).changes().routes;
    for (form, bytes) in testing::saved_forms(&testing::table(text)) {
        let (sheet, plan) = read(&bytes);
        assert_eq!(plan.changes().routes, expected, "{form}");
        assert_eq!(plan.account(&sheet).taken, 3, "{form}");
    }
}

#[test]
fn a_disposed_device_gets_no_route() {
    let text = "device,listen,from,service,Status\n\
                mon-2,10.0.0.4:2,any,lab,Disposed\n\
                mon-3,10.0.0.4:3,any,lab,Inactive";
    check_report(text, &["Skipped line 2: Status is", "1 taken, 1 skipped"]);
    assert_eq!(plan(text).changes().routes.len(), 1);
}

#[test]
fn a_status_that_only_resembles_a_disposal_skips_no_route() {
    let text = "device,listen,from,service,Status\n\
                mon-2,10.0.0.4:2,any,lab,Active - Removed from PM\n\
                mon-3,10.0.0.4:3,any,lab,Lost and found";

    check_report(text, &["not know the status \"Lost and found\"", "2 taken"]);
}

#[test]
fn a_remark_in_a_column_of_rules_is_no_rule() {
    for remark in ["ALL", "TBD", "n/a", "-", "Yes"] {
        let text = format!("device,listen,from,service,allow_hl7\nm,10.0.0.4:2,any,lab,{remark}");

        check_report(&text, &["would allow only what has this name"]);
    }
}
