//! Audit mode and alarms.

use collector_api::fact::{HL7_APPLICATION, HL7_FACILITY, MAC};
use collector_api::v1::{Activity, Audited, Fact, FactsSeen, KindAge, Refused};

use super::*;

impl Site {
    fn with_pumps(count: usize) -> Self {
        let mut site = Self::new();
        let pump = site.view.devices["pump-1"].clone();
        let pumps = (1..=count).map(|number| (format!("pump-{number}"), pump.clone()));
        site.view.devices = Arc::new(pumps.collect());
        site
    }

    /// Reports one record a moment later. Returns its alarms as `severity: sentence`.
    fn send(&mut self, device_id: &str, content: Content) -> Vec<String> {
        self.now_ms += 1;
        let reporter = self.observations.reporters.get("edge-1");
        let record = Record {
            device_id: device_id.to_owned(),
            ..record(
                reporter.map_or(0, |it| it.records) + 1,
                self.now_ms,
                content,
            )
        };
        self.alarms_of(&[record])
    }

    fn alarms_of(&mut self, records: &[Record]) -> Vec<String> {
        let before = self.events(EventKind::Alarm).len();
        assert_eq!(self.report("edge-1", records).ignored, 0);
        let events = self.events(EventKind::Alarm).into_iter().skip(before);
        let alarms = events.filter_map(|event| event.alarm);
        let lines = alarms.map(|it| format!("{}: {}", it.severity, it.sentence));
        lines.collect()
    }

    fn send_kind(&mut self, device_id: &str, kind: &str, rules: &str) -> Vec<String> {
        let seen = ConversationSeen {
            conversation: Some(ConversationId {
                device_id: device_id.to_owned(),
                ..conversation()
            }),
            message_kinds: vec![kind.to_owned()],
            audited_rules: rules.to_owned(),
            ..ConversationSeen::default()
        };
        self.send(device_id, Content::Conversation(seen))
    }

    /// Releases pump-1, between two pauses of a second.
    fn release(&mut self) {
        let devices = Arc::make_mut(&mut self.view.devices);
        devices.get_mut("pump-1").unwrap().ordered_ms = self.now_ms + 1_000;
        self.now_ms += 2_000;
    }

    /// Reports when pump-1 has last used a kind. Returns the number of all alarms so far.
    fn use_kind(&mut self, kind: &str, age_ms: u64) -> usize {
        let activity = Activity {
            conversation: Some(conversation()),
            kinds: vec![KindAge {
                kind: kind.to_owned(),
                age_ms,
            }],
            ..Activity::default()
        };
        let request = ReportRequest {
            activity: vec![activity],
            ..ReportRequest::default()
        };
        self.send_report("edge-1", request);
        self.events(EventKind::Alarm).len()
    }

    fn send_fact(&mut self, device_id: &str, name: &str, value: &str) -> Vec<String> {
        let facts = vec![Fact {
            name: name.to_owned(),
            value: value.to_owned(),
        }];
        self.send(device_id, Content::Facts(FactsSeen { facts }))
    }
}

fn audited(detail: &str, rules: &str) -> Content {
    Content::Audited(Audited {
        conversation: Some(conversation()),
        reason: "MESSAGE_REFUSED".to_owned(),
        detail: detail.to_owned(),
        count: 2,
        audited_rules: rules.to_owned(),
    })
}

fn refused(detail: &str) -> Content {
    Content::Refused(Refused {
        reason: "MESSAGE_REFUSED".to_owned(),
        service: "lab".to_owned(),
        detail: detail.to_owned(),
        ..Refused::default()
    })
}

const NONE: [&str; 0] = [];

#[test]
fn audited_messages_are_counted_for_their_rules_and_are_no_refusals() {
    let mut site = Site::new();
    site.send_kind("pump-1", "ORU^R01", "a");
    let since_ms = site.now_ms;
    let alarm = "high: pump-1 asked lab for records (QRY^A19); its route's rules at that time \
                 would have refused it";
    assert_eq!(site.send("pump-1", audited("hl7: QRY^A19", "a")), [alarm]);
    let mut site = site.restart();
    assert_eq!(site.send("pump-1", audited("hl7: QRY^A19", "a")), NONE);
    site.send("pump-1", audited("hl7: QRY^A19", "former"));
    for number in 0..40 {
        site.send("pump-1", audited(&format!("hl7: ADT^A{number}"), "a"));
    }
    let audit = site.pump().conversations[0].audit.clone().unwrap();
    assert_eq!((audit.since_ms, audit.last_ms), (since_ms, site.now_ms));
    assert_eq!((audit.messages[0].count, audit.others), (4, 18));
    assert!(site.pump().last_refusal.is_none());
    assert_eq!(site.events(EventKind::Audited).len(), 43);
    assert_eq!(site.pump().alarms.len(), 5);
    for gateway in ["core-1", "edge-2"] {
        let foreign = record(1, site.now_ms, audited("hl7: QBP^Q22", "a"));
        assert_eq!(site.report(gateway, &[foreign]).ignored, 1);
    }
    site.send_kind("pump-1", "ORU^R01", "b");
    let audit = site.pump().conversations[0].audit.clone().unwrap();
    assert_eq!((audit.since_ms, audit.messages.len()), (site.now_ms, 0));
    site.send_kind("pump-1", "ORU^R01", "");
    assert!(site.pump().conversations[0].audit.is_none());
}

#[test]
fn while_rules_are_learned_only_queries_and_new_kinds_are_alarms() {
    // The digest of an empty `sop_classes`.
    let mut site = Site::new();
    let empty = "b61d9c1827724d27";
    let store = "sop_classes: C-STORE-RQ 1.2.840.10008.5.1.4.1.1.2";
    assert_eq!(site.send("pump-1", audited(store, empty)), NONE);
    assert_eq!(site.send_kind("pump-1", "C-STORE", empty), NONE);
    site.now_ms += 8 * DAY_MS;
    assert_eq!(site.send("pump-1", audited(store, empty)), NONE);
    assert_eq!(site.send_kind("pump-1", "N-DELETE", empty).len(), 1);
    let query = "sop_classes: C-FIND-RQ 1.2.840.10008.5.1.4.31";
    for (detail, rules) in [(query, empty), ("malformed", empty), (store, "learned")] {
        let alarms = site.send("pump-1", audited(detail, rules));
        assert_eq!(alarms.len(), 1, "{detail}");
    }
}

#[test]
fn a_message_counts_for_new_rules_also_if_it_arrives_before_the_record_of_its_flow() {
    let mut site = Site::new();
    site.send_kind("pump-1", "ORU^R01", "a");
    site.send("pump-1", audited("malformed", "b"));
    let audit = site.pump().conversations[0].audit.clone().unwrap();
    assert_eq!((audit.last_ms, audit.messages.len()), (site.now_ms, 0));
    site.send_kind("pump-1", "ORU^R01", "b");
    let audit = site.pump().conversations[0].audit.clone().unwrap();
    assert_eq!((audit.since_ms, audit.messages.len()), (site.now_ms, 1));
}

#[test]
fn a_kind_is_unexpected_after_the_first_week_unless_the_model_has_it() {
    let mut site = Site::with_pumps(3);
    for (id, model) in [("pump-1", "DOSI"), ("pump-2", "DOSI"), ("pump-3", "FLOW")] {
        site.send_kind(id, "ORU^R01", "");
        site.send_fact(id, HL7_APPLICATION, model);
    }
    site.now_ms += 6 * DAY_MS;
    assert_eq!(site.send_kind("pump-2", "QBP^Q22", ""), NONE);
    site.now_ms += 2 * DAY_MS;
    assert_eq!(site.send_kind("pump-1", "QBP^Q22", ""), NONE);
    site.send_fact("pump-1", HL7_APPLICATION, "INTRUDER");
    for (id, remark) in [
        ("pump-1", "no other of its model does"),
        ("pump-2", "others of its model have only just begun to"),
        (
            "pump-3",
            "that is new, and Ward knows no other of its model",
        ),
    ] {
        let alarm = format!("high: {id} asked lab for records (QRY^A19); {remark}");
        assert_eq!(site.send_kind(id, "QRY^A19", ""), [alarm]);
    }
    let alarm = "medium: pump-1 exchanged ORU^R40 with lab; no other of its model does";
    assert_eq!(site.send_kind("pump-1", "ORU^R40", ""), [alarm]);
    assert_eq!(site.send_kind("pump-2", "ORU^R40", ""), NONE);
    let mut site = site.restart();
    site.now_ms += DAY_MS;
    assert_eq!(site.send_kind("pump-1", "QRY^A19", ""), NONE);
}

#[test]
fn a_new_address_or_model_is_a_changed_identity_and_a_former_one_is_not() {
    let mut site = Site::new();
    let [one, other] = ["02:00:00:00:00:01", "02:00:00:00:00:02"];
    for (name, value, alarms) in [
        (MAC, one, 0),
        (MAC, other, 1),
        (MAC, one, 0),
        (HL7_FACILITY, "ICU", 0),
        (HL7_FACILITY, "WARD", 0),
        (HL7_APPLICATION, "DOSI", 0),
        (HL7_APPLICATION, "FLOW", 1),
    ] {
        assert_eq!(
            site.send_fact("pump-1", name, value).len(),
            alarms,
            "{value}"
        );
    }
}

#[test]
fn a_backlog_is_judged_by_its_own_hours_and_volume_is_high_with_another_alarm() {
    let mut site = Site::new();
    let usual = |day: u64| counted(day + 1, START_MS + day * DAY_MS, 100);
    site.now_ms = START_MS + 11 * DAY_MS;
    assert_eq!(
        site.alarms_of(&(0..10).map(usual).collect::<Vec<_>>()),
        NONE
    );
    let late_ms = START_MS + 10 * DAY_MS;
    assert_eq!(site.alarms_of(&[counted(11, late_ms, 200)]), NONE);
    let mut site = site.restart();
    let alarm = "low: pump-1 had 201 connections with lab in one hour; its usual highest is 100";
    assert_eq!(site.alarms_of(&[counted(12, late_ms, 1)]), [alarm]);
    assert_eq!(site.pump().alarms[0].time_ms, late_ms);
    assert_eq!(site.alarms_of(&[counted(13, late_ms, 900)]), NONE);
    let now_ms = site.now_ms;
    assert_eq!(site.alarms_of(&[counted(14, now_ms, 900)]).len(), 1);
    assert_eq!(site.send("pump-1", refused("no_room")), NONE);
    let alarms = site.send("pump-1", refused("malformed"));
    assert!(
        alarms[0].starts_with("medium: pump-1 sent lab"),
        "{alarms:?}"
    );
    assert!(alarms[1].starts_with("high: pump-1 had 900"), "{alarms:?}");
}

#[test]
fn a_backlog_with_implausible_times_is_no_unusual_volume_on_its_day() {
    let mut site = Site::new();
    site.now_ms = START_MS + 10 * DAY_MS;
    let usual = (0..10).map(|day| counted(day + 1, START_MS + day * DAY_MS, 100));
    let reset = (0..5).map(|day| counted(day + 11, day * DAY_MS + HOUR_MS, 100));
    let backlog: Vec<_> = usual.chain(reset).collect();
    assert_eq!(site.alarms_of(&backlog), NONE);
    let now_ms = site.now_ms;
    assert_eq!(site.alarms_of(&[counted(16, now_ms, 100)]), NONE);
    site.now_ms += DAY_MS;
    assert_eq!(
        site.alarms_of(&[counted(17, now_ms + DAY_MS, 900)]).len(),
        1
    );
}

#[test]
fn a_device_that_was_enrolled_again_has_a_new_identity_and_a_new_first_week() {
    let mut site = Site::new();
    site.send_kind("pump-1", "ORU^R01", "");
    site.send_fact("pump-1", MAC, "02:00:00:00:00:01");
    site.now_ms += 30 * DAY_MS;
    let mut cluster = inventory::testing::Site::new();
    let pump = cluster.enroll("pump-1", &[]);
    (pump.enrolled_ms, pump.containment.epoch) = (site.now_ms, 1);
    site.declarations = Some(Arc::new(Declarations {
        assignments: Default::default(),
        routes: Arc::default(),
        declared: cluster.declared,
        decisions: Default::default(),
        patches: Default::default(),
        unreadable: 0,
        controls: Default::default(),
        warnings: Vec::new(),
    }));
    assert_eq!(site.send_fact("pump-1", MAC, "02:00:00:00:00:02"), NONE);
    assert_eq!(site.send_kind("pump-1", "QRY^A19", ""), NONE);
    assert_eq!(site.send_fact("pump-1", MAC, "02:00:00:00:00:03").len(), 1);
    site.now_ms += 7 * DAY_MS;
    assert_eq!(site.send_kind("pump-1", "QBP^Q22", "").len(), 1);
}

#[test]
fn a_query_that_recurs_is_noted_and_after_an_order_is_another_alarm() {
    let mut site = Site::new();
    site.send_kind("pump-1", "ORU^R01", "");
    site.now_ms += 8 * DAY_MS;
    site.send_kind("pump-1", "QRY^A19", "");

    site.now_ms += 1_000;
    assert_eq!(site.use_kind("QRY^A19", 0), 1);
    assert_eq!(site.pump().alarms[0].repeated_ms, site.now_ms);

    site.release();
    assert_eq!(site.use_kind("ORU^R01", 0), 1);
    assert_eq!(site.use_kind("QRY^A19", 2_000), 1);
    assert_eq!(site.use_kind("QRY^A19", 0), 2);
    site.now_ms += 1_000;
    assert_eq!(site.use_kind("QRY^A19", 0), 2);
}

#[test]
fn a_refused_message_and_a_foreign_address_are_alarms_again_after_an_order() {
    let mut site = Site::new();
    for _ in 0..2 {
        assert_eq!(site.send_fact("pump-1", MAC, "02:00:00:00:00:01"), NONE);
        assert_eq!(site.send_fact("pump-1", MAC, "02:00:00:00:00:02").len(), 1);
        assert_eq!(site.send("pump-1", refused("malformed")).len(), 1);
        assert_eq!(site.send("pump-1", refused("malformed")), NONE);
        site.release();
    }
}

#[test]
fn volume_recurs_only_if_the_traffic_after_the_order_is_unusual_by_itself() {
    let mut site = Site::new();
    site.now_ms = START_MS + 10 * DAY_MS;
    let usual = (0..10).map(|day| counted(day + 1, START_MS + day * DAY_MS, 100));
    site.alarms_of(&usual.collect::<Vec<_>>());
    assert_eq!(site.alarms_of(&[counted(11, site.now_ms, 900)]).len(), 1);

    site.release();
    assert_eq!(site.alarms_of(&[counted(12, site.now_ms, 150)]), NONE);
    let alarm = "low: pump-1 had 300 connections with lab in one hour; its usual highest is 100";
    assert_eq!(site.alarms_of(&[counted(13, site.now_ms, 150)]), [alarm]);
}
