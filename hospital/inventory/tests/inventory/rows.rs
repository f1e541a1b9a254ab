//! The join, searches, attention, and the effect of a containment.

use collector_api::refusal::RefusalReason;
use collector_api::{fact, v1};
use common::released_text::route_errors::RouteFault;
use common::time::DAY_MS;
use inventory::testing::{NOW_MS, Site, conversation, refusal, stored};
use inventory::{
    AttentionKind, Class, Field, Impact, Observed, Protection, Query, Snapshot, Sort, Source, State,
};
use kms_client::model::{Absence, Absences, ContainLevel, ContainOrder};

fn ids(snapshot: &Snapshot, query: &Query) -> Vec<String> {
    let rows = snapshot.select(query);
    rows.iter().map(|row| row.id.clone()).collect()
}

#[test]
fn a_declared_name_comes_before_that_of_the_class_and_that_before_the_observed_one() {
    let mut site = Site::new();
    site.enroll(
        "a",
        &[(Field::Model, "M3"), (Field::Criticality, "diagnostic")],
    );
    site.enroll("b", &[]);
    site.enroll("c", &[]);
    for (id, application) in [("a", "N"), ("b", "N"), ("c", "PUMP")] {
        site.see(id, application);
    }
    let class = Class {
        name: "N Series".into(),
        vendor: "Mindray".into(),
        criticality: "life-support".into(),
        ..Class::default()
    };
    site.declared.classes.insert("n".into(), stored(class));
    for (id, expected) in [
        ("a", ("M3", Source::Declared, "diagnostic")),
        ("b", ("Mindray N Series", Source::Class, "life-support")),
        ("c", ("PUMP", Source::Observed, "")),
    ] {
        let row = site.row(id);
        assert_eq!((&*row.what, row.what_source, &*row.criticality), expected);
        assert_eq!(row.declared.get(Field::Vendor), "");
    }
    let row = site.row("b");
    let columns = [&*row.seen_by, &row.talks_to, row.protected];
    assert_eq!(
        columns,
        ["hl7 edge-1", "lab ORU^R01", "all but the last metre"]
    );
}

#[test]
fn only_contradictions_are_differences() {
    let mut site = Site::new();
    let declared = [
        (Field::SoftwareVersion, "V4.1"),
        (Field::Mac, "00-A0-37-00-00-01"),
    ];
    for (id, version) in [("same", "4.1"), ("other", "4.2"), ("ct", "OFFIS_DCMTK_367")] {
        site.enroll(id, &declared);
        let seen = site.see(id, "N");
        (seen.software_version, seen.mac) = (version.into(), "00:a0:37:00:00:01".into());
    }
    site.observed.devices[2].fingerprint_facts[0].name = fact::DICOM_IMPLEMENTATION_UID.into();
    let differences = ["same", "other", "ct"].map(|id| site.row(id).differences);
    assert_eq!(differences, [vec![], vec![Field::SoftwareVersion], vec![]]);
    assert_eq!(
        site.row("other").declared.get(Field::SoftwareVersion),
        "V4.1"
    );
    assert_eq!(
        site.row("ct").observed_value(Field::Model),
        "OFFIS_DCMTK_367"
    );
}

#[test]
fn each_state_has_its_cause_and_a_quiet_site_needs_no_attention() {
    let mut site = Site::new();
    site.enroll("active", &[(Field::Model, "M3")]);
    site.see("active", "N");
    assert_eq!(site.snapshot().attention(), []);

    for id in ["new", "silent", "absent", "refused", "released", "never"] {
        site.enroll(id, &[(Field::Model, "M3")]);
    }
    site.enroll("contained", &[]).containment.level = ContainLevel::Isolate;
    site.see("new", "N").first_seen_ms = NOW_MS - DAY_MS;
    site.see("silent", "N").silent_since_ms = NOW_MS - DAY_MS;
    site.see("absent", "N").silent_since_ms = NOW_MS - DAY_MS;
    site.see("refused", "N").last_refusal =
        Some(refusal(1, "refused", RefusalReason::Denied).into());
    site.see("released", "N").last_refusal =
        Some(refusal(2, "", RefusalReason::DeviceContained).into());
    let absences = vec![Absence {
        period_ms: NOW_MS - 1..NOW_MS + 1,
        reason: String::new(),
    }];
    site.declared
        .absences
        .insert("absent".into(), stored(Absences { absences }));
    site.host("10.7.0.9");
    let snapshot = site.snapshot();
    let states: Vec<_> = snapshot.rows.iter().map(|row| row.state.label()).collect();
    let expected = "active,new,silent,absent,refused,active,never seen,contained,unknown";
    assert_eq!(states.join(","), expected);
    let attention = snapshot.attention();
    let kinds: Vec<_> = attention.iter().map(|item| item.kind).collect();
    use AttentionKind::{Contained, New, Refused, Silent, Unknown};
    assert_eq!(kinds, [Refused, Silent, Contained, Unknown, New]);
    assert_eq!(attention[1].ids, ["silent"]);
    site.route("never");
    let routed = site.snapshot().attention().remove(3);
    assert_eq!(routed.message, "Routed, but never seen: 1 device");

    site.observed = Observed::default();
    assert_eq!(site.row("never").state, State::Enrolled);
}

#[test]
fn a_device_that_is_enrolled_anew_has_nothing_of_the_former_one() {
    let mut site = Site::new();
    site.enroll(
        "mon-1",
        &[(Field::Contact, "4711"), (Field::AssetNumber, "A1")],
    );
    site.see("mon-1", "N");
    let absences = vec![Absence {
        period_ms: 0..u64::MAX,
        reason: String::new(),
    }];
    site.declared
        .absences
        .insert("mon-1".into(), stored(Absences { absences }));
    assert_eq!(site.row("mon-1").contact, "4711");
    site.declared.devices[0].enrolled_ms = NOW_MS - 1_000;
    assert_ne!(site.row("mon-1").state, State::NeverSeen);
    site.declared.devices[0].containment.epoch = 2;
    let row = site.row("mon-1");
    assert_eq!(row.state, State::NeverSeen);
    assert_eq!(
        [
            &*row.contact,
            row.declared.get(Field::AssetNumber),
            &row.what
        ],
        [""; 3]
    );
    assert!(row.peers.is_empty() && row.absences.is_empty());
}

#[test]
fn an_enrolment_that_is_dated_in_the_future_hides_no_observation() {
    let ahead_ms = NOW_MS + 400 * DAY_MS;
    // The second is the day on which the clocks reach the wrong date.
    for (enrolled_ms, ordered_ms) in [(ahead_ms, ahead_ms), (NOW_MS, NOW_MS - 400 * DAY_MS)] {
        let mut site = Site::new();
        let device = site.enroll("mon-1", &[]);
        device.enrolled_ms = enrolled_ms;
        device.containment.epoch = 2;
        device.containment.ordered_ms = ordered_ms;
        site.see("mon-1", "N");
        let row = site.row("mon-1");
        assert_eq!((row.state, row.peers.len()), (State::Active, 1));
    }
}

#[test]
fn a_refused_address_needs_no_attention_while_it_is_silent_after_a_correction() {
    let is_listed = |site: &Site| {
        let attention = site.snapshot().attention();
        attention.iter().any(|it| it.kind == AttentionKind::Unknown)
    };
    let mut site = Site::new();
    site.enroll("pump-1", &[]);
    site.route("pump-1");
    let peer = &mut site.host("10.3.0.88").peers[0];
    (peer.address, peer.refused) = ("10.3.0.1:2575".into(), true);
    assert!(is_listed(&site));
    site.declared.routes[0].1.changed_ms = NOW_MS - 60_000;
    assert!(!is_listed(&site));
    assert_eq!(site.row("?10.3.0.88").state, State::Unknown);
    site.observed.hosts[0].last_seen_ms = NOW_MS - 30_000;
    assert!(is_listed(&site));
    site.see("pump-1", "N").conversations[0].first_seen_ms = NOW_MS - 10_000;
    assert!(!is_listed(&site));
    site.observed.hosts[0].peers[0].refused = false;
    assert!(is_listed(&site));
}

#[test]
fn a_host_belongs_to_a_device_only_if_that_is_certain() {
    let mut site = Site::new();
    site.enroll("mon-1", &[]);
    site.see("mon-1", "N");
    for (address, confidence) in [("10.7.0.8", "certain"), ("10.7.0.9", "possible")] {
        let host = site.host(address);
        (host.device_id, host.confidence) = ("mon-1".into(), confidence.into());
    }
    let snapshot = site.snapshot();
    let [device, host] = &snapshot.rows[..] else {
        panic!("{:?}", snapshot.rows);
    };
    assert_eq!(device.talks_to, "lab ORU^R01, 10.8.0.1:104");
    assert_eq!(device.protection, Protection::PastWard);
    let columns = [&*host.id, &host.what, &host.seen_by, host.protected];
    assert_eq!(
        columns,
        [
            "?10.7.0.9",
            "ICU Medical (by MAC)",
            "mirror",
            "no, not enrolled"
        ]
    );
}

#[test]
fn what_a_box_counts_goes_past_ward_unless_it_is_a_route_or_no_connection() {
    let mut site = Site::new();
    site.enroll("mon-1", &[]);
    site.route("mon-1");
    site.see("mon-1", "N");
    site.declared.routes[0].1.changed_ms = NOW_MS;
    for (transport, peer, port, is_past) in [
        ("tcp", "10.20.0.9", 23, true),
        ("udp", "10.3.0.1", 2575, true),
        ("tcp", "10.3.0.1", 2575, false),
        ("icmp", "10.20.0.9", 0, false),
        ("ethertype 0x88cc", "", 0, false),
    ] {
        site.observed.port_audits = vec![v1::PortAudit {
            devices: vec!["mon-1".into()],
            flows: vec![v1::PortFlow {
                direction: "out".into(),
                transport: transport.into(),
                peer: peer.into(),
                port,
                packets: 1,
                last_seen_ms: NOW_MS,
                ..v1::PortFlow::default()
            }],
            ..v1::PortAudit::default()
        }];
        let protection = site.row("mon-1").protection;
        assert_eq!(
            protection == Protection::PastWard,
            is_past,
            "{transport} {port}"
        );
    }
}

#[test]
fn a_diagnosis_names_a_box_that_has_not_confirmed_a_release_and_swapped_cables() {
    let mut site = Site::new();
    let order = &mut site.enroll("mon-1", &[]).containment;
    (order.epoch, order.ordered_ms) = (2, NOW_MS);
    site.see("mon-1", "N");
    let diagnose = |site: &Site| site.snapshot().diagnose(&site.row("mon-1"));
    for (mode, epoch, is_named) in [
        ("isolate", 1, true),
        ("", 0, true),
        ("audit", 0, false),
        ("enforce", 2, false),
    ] {
        site.observed.status.reporters[0].port = Some(v1::PortStatus {
            devices: vec!["mon-1".into()],
            mode: mode.into(),
            epoch,
            ..v1::PortStatus::default()
        });
        let why = diagnose(&site).why;
        assert_eq!(why.contains("alarms included"), is_named, "{why}");
    }
    let error = ("edge-1".into(), RouteFault::CablesSwapped.message(""));
    site.route("mon-1").errors.push(error);
    assert_eq!(
        diagnose(&site).advice.to_string(),
        "Swap the box's two cables."
    );
}

#[test]
fn the_weakest_current_conversation_is_the_protection() {
    let mut site = Site::new();
    site.enroll("a", &[]);
    let seen = site.see("a", "N");
    seen.conversations[0].device_tls = "TLS 1.2".into();
    seen.conversations
        .push(conversation("former", 1, NOW_MS - 90 * DAY_MS));
    assert_eq!(site.row("a").protection, Protection::AllButLastMetre);
    site.observed.devices[0].conversations[0].server_tls = "TLS 1.3".into();
    assert_eq!(site.row("a").protection, Protection::EndToEnd);
    site.observed.devices[0].conversations[0].plaintext_fallback = true;
    assert_eq!(site.row("a").protection, Protection::Plaintext);
}

#[test]
fn a_containment_names_what_stops_and_whom_to_call() {
    let mut site = Site::new();
    site.enroll("mon-1", &[(Field::Contact, "ICU, 4711")]);
    site.enroll("printer", &[]);
    let conversations = &mut site.see("mon-1", "N").conversations;
    conversations.push(conversation("alarms", 1, NOW_MS));
    let restrict = ContainOrder {
        services: vec!["alarms".into()],
        ..ContainOrder::of(ContainLevel::Restrict)
    };
    let impact = Impact::of(&site.row("mon-1"), &restrict, &[], None);
    let expected = "mon-1 (N): its connections to lab (ORU^R01) stop. It still reaches alarms. \
                    Call ICU, 4711.";
    assert_eq!(impact.sentences.join(" "), expected);
    assert!(impact.needs_confirmation);
    for (id, level) in [
        ("mon-1", ContainLevel::Observe),
        ("printer", ContainLevel::Isolate),
    ] {
        assert!(
            !Impact::of(&site.row(id), &ContainOrder::of(level), &[], Some(0)).needs_confirmation
        );
    }
}

#[test]
fn an_isolation_says_that_a_quarantine_vlan_stops_the_traffic_past_ward() {
    let mut site = Site::new();
    site.enroll("mon-1", &[(Field::Mac, "02:00:00:00:00:01")]);
    site.enroll("without-mac", &[]);
    site.observed.port_audits = Vec::from(["mon-1", "without-mac"].map(|id| v1::PortAudit {
        devices: vec![id.into()],
        flows: vec![v1::PortFlow {
            direction: "out".into(),
            transport: "udp".into(),
            peer: "10.20.0.9".into(),
            port: 24105,
            packets: 1,
            last_seen_ms: NOW_MS,
            ..v1::PortFlow::default()
        }],
        ..v1::PortAudit::default()
    }));

    for (id, level, vlan, expected) in [
        (
            "mon-1",
            ContainLevel::Isolate,
            Some(666),
            "gets the quarantine VLAN 666",
        ),
        ("mon-1", ContainLevel::Revoke, None, "could not be read"),
        ("mon-1", ContainLevel::Isolate, Some(0), "does not stop"),
        ("mon-1", ContainLevel::Restrict, Some(666), "does not stop"),
        (
            "without-mac",
            ContainLevel::Isolate,
            Some(666),
            "does not stop",
        ),
    ] {
        let impact = Impact::of(&site.row(id), &ContainOrder::of(level), &[], vlan);
        let text = impact.sentences.join(" ");

        assert!(
            text.contains(expected) && text.contains("10.20.0.9"),
            "{text}"
        );
        assert_eq!(
            text.contains("does not stop"),
            expected == "does not stop",
            "{text}"
        );
    }
}

/// With `--nocapture` it prints the times.
#[test]
fn ten_thousand_devices_are_searched_filtered_and_sorted() {
    let mut site = Site::new();
    for number in 0..10_000 {
        let id = format!("mon-{number}");
        let place = format!("Röntgen {}", number % 50);
        site.enroll(
            &id,
            &[
                (Field::Location, &place),
                (Field::Serial, &format!("SN{number}X")),
            ],
        );
        site.route(&id);
        site.see(&id, &format!("MAKE_{}", number % 150))
            .last_seen_ms -= number;
    }
    let begun = sys::clock::monotonic();
    let snapshot = site.snapshot();
    let joined = begun.elapsed();
    let search = |text: &str| Query {
        search: text.into(),
        sort: Sort::What,
        ..Query::default()
    };
    assert_eq!(snapshot.select(&search("oru^r01 RÖNTGEN")).len(), 10_000);
    let searched = begun.elapsed() - joined;
    sys::terminal::print(format_args!(
        "join {joined:?}, search and sort {searched:?}"
    ));
    assert_eq!(ids(&snapshot, &search("make_27 sn177x")), ["mon-177"]);
    assert_eq!(ids(&snapshot, &search("make_28 sn177x")), [""; 0]);
    let oldest = Query {
        place: Some("Röntgen 7".into()),
        sort: Sort::LastSeen,
        reverse: true,
        ..Query::default()
    };
    assert_eq!(ids(&snapshot, &oldest)[..2], ["mon-9957", "mon-9907"]);
}

#[test]
fn each_of_ten_thousand_rows_is_found_by_its_id() {
    let mut site = Site::new();
    for number in 0..10_000 {
        site.enroll(&format!("pump-{number:04}"), &[]);
    }
    site.host("10.7.0.9");
    let snapshot = site.snapshot();
    for row in &snapshot.rows {
        assert_eq!(snapshot.row(&row.id).unwrap().id, row.id);
    }
    assert!(snapshot.row("pump-5").is_none());
}

#[test]
fn moved_observations_reach_the_same_rows_as_copied_ones() {
    let mut site = Site::new();
    for id in ["ct-1", "mon-1", "pump-1"] {
        site.enroll(id, &[]);
    }
    for (id, application) in [("ct-0", "Gone"), ("ct-1", "Scanner"), ("pump-1", "Pump")] {
        site.see(id, application);
    }
    site.host("10.7.0.9");
    let copied = site.snapshot();
    let moved = Snapshot::join_owned(&site.declared, site.observed);
    let fingerprints: Vec<_> = moved.rows.iter().map(inventory::Row::fingerprint).collect();
    assert_eq!(fingerprints, ["scanner", "", "pump", ""]);
    assert_eq!(moved.unlisted, 1);
    assert_eq!(format!("{:?}", moved.rows), format!("{:?}", copied.rows));
}
