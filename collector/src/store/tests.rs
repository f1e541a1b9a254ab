//! The store in a temporary folder, at given times.

use ::findings::evaluation::{Change, Update};
use alarms::volume::{Day, Series};
use collector_api::event::EventKind;
use collector_api::finding::ChangeKind;
use collector_api::password::Mechanism;
use collector_api::v1::{self, ListEventsRequest};
use common::confirmed_time::ClockReading;
use common::time::DAY_MS;

use super::*;
use crate::limits::RETENTION_MS;
use crate::model::{ActiveHours, Assignment, Conversation, Device, Reporter, Traffic, own_event};

const NOW_MS: u64 = 20_000 * DAY_MS;
const MIB: u64 = 1 << 20;
const TRAFFIC: Traffic = Traffic {
    flows: 1,
    bytes_sent: 2,
    bytes_received: 3,
};

/// Adds an event of `bytes` for each kind and time.
fn add(store: &mut Store, events: impl IntoIterator<Item = (EventKind, u64)>, bytes: usize) {
    let mut changes = Changes::to(&store.load(NOW_MS).unwrap());
    for (kind, time_ms) in events {
        changes.push_event(own_event(kind, "", time_ms, "x".repeat(bytes)));
    }
    store.commit(&changes, NOW_MS).unwrap();
}

fn ids(store: &Store) -> Vec<u64> {
    let events = store.reader().unwrap().events_after(0, 10_000).unwrap();
    events.iter().map(|event| event.id).collect()
}

fn refusal(dir: &Path) -> Reason {
    Store::open(dir, MIB).map(drop).unwrap_err().reason()
}

#[test]
fn a_store_in_use_or_of_a_newer_version_or_another_program_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(dir.path(), MIB).unwrap();
    assert_eq!(refusal(dir.path()), Reason::Locked);
    drop(store);
    let file = Connection::open(dir.path().join(STORE_FILE)).unwrap();
    file.execute_batch("PRAGMA user_version = 1000").unwrap();
    assert_eq!(refusal(dir.path()), Reason::VersionNewer);
    file.execute_batch("PRAGMA application_id = 1").unwrap();
    assert_eq!(refusal(dir.path()), Reason::Storage);
}

/// Fields of one type have different values, so that swapped columns show.
fn device() -> Device {
    let mut conversation = Conversation {
        number: 1,
        service: "pacs".into(),
        protocol: "dicom".into(),
        reverse: true,
        first_seen_ms: 2,
        last_seen_ms: 3,
        edge: "edge-1".into(),
        core: "core-1".into(),
        server: "10.0.0.1:104".into(),
        listen: "10.0.0.2:104".into(),
        device_tls: "none".into(),
        server_tls: "TLS 1.3".into(),
        message_kinds: vec!["C-STORE".into()],
        server_facts: [("dicom.ae_title".into(), "PACS".into())].into(),
        answers: Some(v1::Answers::default()),
        audit: Some(Box::default()),
        kinds_first_seen_ms: vec![14],
        recent: vec![(NOW_MS / HOUR_MS, TRAFFIC)],
        ..Conversation::default()
    };
    conversation.passwords.mark_used(Mechanism::Dicom, 4);
    let mut active_hours = ActiveHours::default();
    active_hours.mark(5);
    Device {
        first_seen_ms: 6,
        last_seen_ms: 7,
        gateway: "edge-2".into(),
        conversations: vec![conversation],
        facts: vec![v1::ObservedFact {
            name: "address".into(),
            value: "10.0.0.3".into(),
            source: "edge-3".into(),
            first_seen_ms: 8,
            last_seen_ms: 9,
        }],
        certificates: vec![v1::ObservedCertificate {
            certificate: Some(v1::CertificateSeen {
                usage: "device".into(),
                subject: "CN=ct-1".into(),
                sha256: "ab".into(),
                not_after_ms: 10,
            }),
            source: "edge-4".into(),
            last_seen_ms: 11,
        }],
        active_hours,
        silent_since_ms: 12,
        last_refusal: Some(Box::default()),
        last_archive_gap_ms: 13,
        alarms: vec![v1::Alarm::default()],
    }
}

#[test]
fn observations_are_loaded_as_they_were_committed() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    let mut expected = store.load(NOW_MS).unwrap();
    let mut changes = Changes::to(&expected);
    changes.put_device("ct-1".into(), device());
    changes.details.insert("ct-1".into());
    changes.traffic.push(((NOW_MS / HOUR_MS, 1), TRAFFIC));
    changes.reporters.push(Reporter {
        gateway: "edge-1".into(),
        role: "edge".into(),
        first_report_ms: 1,
        last_report_ms: 2,
        caught_up_ms: 3,
        resumed_ms: 4,
        records: 5,
        lost: 6,
        backlog: 7,
        clock_offset_ms: -8,
        ignored: 9,
        ignored_event_ms: 10,
        logs: Vec::new(),
    });
    let assignment = Assignment {
        gateway: "edge-1".into(),
        former: Vec::new(),
    };
    changes.assignments.insert("ct-1".into(), assignment);
    (changes.meta.last_number, changes.meta.deleted_early_ms) = (11, 12);
    changes.push_event(v1::Event {
        gateway: "edge-1".into(),
        sequence: 13,
        refused: Some(v1::Refused::default()),
        alarm: Some(v1::Alarm::default()),
        subject: "subject".into(),
        before: "before".into(),
        after: "after".into(),
        ..own_event(EventKind::Refused, "ct-1", NOW_MS, "message".into())
    });
    store.commit(&changes, NOW_MS).unwrap();
    let events = store.reader().unwrap().events_after(0, 10).unwrap();
    assert_eq!(events, changes.events);
    expected.apply(changes);
    let loaded = store.load(NOW_MS).unwrap();
    assert_eq!(format!("{loaded:#?}"), format!("{expected:#?}"));
}

#[test]
fn only_an_occurrence_without_evidence_is_read_from_its_clause() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    store.load(NOW_MS).unwrap();

    let finding = v1::Finding {
        number: 7,
        rule: "risky-port".into(),
        ..v1::Finding::default()
    };
    let port = |number| Some(Box::new(v1::Evidence::of_open_port("tcp", number)));
    let occurrence = |id: &str, evidence| v1::Occurrence {
        device_id: id.into(),
        why: "nmap found tcp/23 open".into(),
        evidence,
        ..v1::Occurrence::default()
    };
    let update = Update {
        findings: vec![finding],
        occurrences: vec![
            (7, occurrence("released", None)),
            (7, occurrence("current", port(21))),
        ],
        ..Update::default()
    };
    store.save_findings(&update, NOW_MS).unwrap();

    let register = store.load_findings().unwrap();
    let loaded = &register.entries[&7].occurrences;
    assert_eq!(loaded["released"].evidence, port(23));
    assert_eq!(loaded["current"].evidence, port(21));
}

#[test]
fn findings_are_loaded_as_they_were_saved_and_their_changes_are_filtered() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    store.load(NOW_MS).unwrap();
    let finding = v1::Finding {
        number: 7,
        ..v1::Finding::default()
    };
    let occurrence = v1::Occurrence {
        device_id: "ct-1".into(),
        ..v1::Occurrence::default()
    };
    let change = |kind| Change {
        number: 7,
        kind,
        message: "message".into(),
        occurrence: occurrence.clone(),
    };
    let update = Update {
        findings: vec![finding.clone()],
        occurrences: vec![(7, occurrence.clone())],
        changes: vec![change(ChangeKind::Opened), change(ChangeKind::Resolved)],
        ..Update::default()
    };
    store.save_findings(&update, NOW_MS).unwrap();
    let register = store.load_findings().unwrap();
    assert_eq!(register.entries[&7].finding, finding);
    assert_eq!(register.entries[&7].occurrences["ct-1"], occurrence);
    let request = v1::ListFindingChangesRequest {
        number: 7,
        device_id: "ct-1".into(),
        kinds: vec!["resolved".into()],
        since_ms: NOW_MS,
        ..v1::ListFindingChangesRequest::default()
    };
    let resolved = [v1::FindingChange {
        id: 2,
        time_ms: NOW_MS,
        kind: "resolved".into(),
        message: "message".into(),
        finding: Some(finding),
        occurrence: Some(occurrence),
    }];
    let mut reader = store.reader().unwrap();
    assert_eq!(reader.finding_changes(&request).unwrap().changes, resolved);
    assert_eq!(reader.finding_changes_after(1, 10).unwrap(), resolved);
    assert_eq!(reader.finding_changes_after(0, 10).unwrap().len(), 2);
    assert_eq!(reader.last_ids().unwrap(), (0, 2));
}

#[test]
fn the_released_store_gets_the_highest_hour_of_each_day_and_no_alarms() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(STORE_FILE);
    let released = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../cluster-tests/released/741cdddd/site/collector/collector.db"
    );
    std::fs::write(&path, std::fs::read(released).unwrap()).unwrap();
    // It has 2 flows in hour 1 of day 20815. The hours of the day before were deleted.
    let more = "INSERT INTO hours VALUES (499562, 3, 1, 200, 100);
                REPLACE INTO days VALUES (20815, 3, 3, 356, 236), (20814, 3, 7, 8, 9);";
    Connection::open(&path)
        .unwrap()
        .execute_batch(more)
        .unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    let now_ms = 499_562 * HOUR_MS;
    let observations = store.load(now_ms).unwrap();
    let monitor = &observations.devices["mon-1"];
    assert!(monitor.alarms.is_empty());
    assert_eq!(
        monitor.conversations[0].kind_first_seen_ms("ORU^R01"),
        Some(0)
    );
    let peaks = |store: &Store| {
        let mut series = Series::default();
        store
            .fill_series(&mut series, 3, (0, 20_813..20_816))
            .unwrap();
        let peaks = series.days.values().map(|day: &Day| day.peak);
        peaks.collect::<Vec<_>>()
    };
    assert_eq!(peaks(&store), [[7, 8, 9], [2, 200, 136]]);
    let mut changes = Changes::to(&observations);
    changes.traffic.push(((499_561, 3), TRAFFIC));
    store.commit(&changes, now_ms).unwrap();
    assert_eq!(peaks(&store), [[7, 8, 9], [3, 200, 139]]);
}

#[test]
fn a_commit_that_fails_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    let mut changes = Changes::to(&store.load(NOW_MS).unwrap());
    let event = own_event(EventKind::DeviceNew, "", NOW_MS, String::new());
    let with_the_same_id = changes.push_event(event).clone();
    changes.events.push(with_the_same_id);
    store.commit(&changes, NOW_MS).unwrap_err();
    assert!(ids(&store).is_empty());
}

#[test]
fn hours_expire_before_days_and_the_id_of_an_expired_event_is_not_used_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    add(&mut store, [(EventKind::DeviceNew, NOW_MS)], 0);
    let mut changes = Changes::to(&store.load(NOW_MS).unwrap());
    changes.traffic.push(((NOW_MS / HOUR_MS, 1), TRAFFIC));
    store.commit(&changes, NOW_MS).unwrap();
    for (age_ms, hours_days_events) in [
        (HOURS_RETENTION_MS, [1, 1, 1]),
        (HOURS_RETENTION_MS + HOUR_MS, [0, 1, 1]),
        (RETENTION_MS, [0, 1, 1]),
        (RETENTION_MS + DAY_MS, [0, 0, 0]),
    ] {
        store.expire(&ClockReading::at(NOW_MS + age_ms)).unwrap();
        let mut reader = store.reader().unwrap();
        let mut points = |daily| reader.traffic(1, daily, &(NOW_MS..=NOW_MS)).unwrap().len();
        let left = [points(false), points(true), ids(&store).len()];
        assert_eq!(left, hours_days_events, "after {age_ms} ms");
    }
    add(&mut store, [(EventKind::DeviceNew, NOW_MS)], 0);
    assert_eq!(ids(&store), [2]);
}

#[test]
fn a_wrong_clock_expires_nothing_early() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    let dates = [500, 400, 380, 0].map(|days| NOW_MS - days * DAY_MS);
    add(&mut store, dates.map(|it| (EventKind::DeviceNew, it)), 0);
    let mut clock = ClockReading::at(NOW_MS);
    for wrong_ms in [dates[1], NOW_MS, NOW_MS + 400 * DAY_MS] {
        clock.jump(wrong_ms);
        store.expire(&clock).unwrap();
    }
    let mut left = ids(&store);
    left.sort_unstable();
    assert_eq!(left, [2, 4]);
    assert!(store.is_expiry_postponed(&clock).unwrap());
}

#[test]
fn a_full_store_deletes_repeated_refusals_before_older_events() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), 2 * MIB).unwrap();
    add(
        &mut store,
        [(EventKind::DeviceNew, NOW_MS - 30 * DAY_MS)],
        0,
    );
    assert_eq!(store.shrink(NOW_MS).unwrap(), None);
    let refusals = (1..=3_000)
        .rev()
        .map(|age| (EventKind::Refused, NOW_MS - age));
    add(&mut store, refusals, 1_000);
    let deleted = store.shrink(NOW_MS).unwrap().unwrap();
    assert!(deleted.starts_with("refusals"), "{deleted}");
    assert!(store.usage().unwrap().bytes < 2 * MIB);
    let left = ids(&store);
    assert_eq!((left[0], left[left.len() - 1]), (1, 3_001));
}

#[test]
fn pages_of_events_are_filtered_and_follow_each_other() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), MIB).unwrap();
    let kinds = [EventKind::Refused, EventKind::DeviceNew].repeat(3);
    add(&mut store, kinds.into_iter().map(|kind| (kind, NOW_MS)), 0);
    for (before_id, expected, more) in [(0, vec![5, 3], true), (3, vec![1], false)] {
        let request = ListEventsRequest {
            kinds: vec![EventKind::Refused.to_string()],
            limit: 2,
            before_id,
            ..ListEventsRequest::default()
        };
        let page = store.reader().unwrap().events(&request).unwrap();
        let found: Vec<_> = page.events.iter().map(|event| event.id).collect();
        assert_eq!((found, page.more), (expected, more));
    }
}

#[test]
fn a_backup_opens_as_a_store_and_replaces_no_file() {
    let [dir, copy] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut store = Store::open(dir.path(), MIB).unwrap();
    add(&mut store, [(EventKind::DeviceNew, NOW_MS)], 0);
    let cursor = Cursor {
        number: 1,
        ..Cursor::default()
    };
    let cursors = Cursors::from([("events".to_owned(), cursor)]);
    store.save_cursors("siem", &cursors).unwrap();
    let target = copy.path().join(STORE_FILE);
    assert_eq!(backup(dir.path(), &target).unwrap().events, 1);
    add(&mut store, [(EventKind::DeviceNew, NOW_MS)], 0);
    let again = backup(dir.path(), &target).unwrap_err();
    assert_eq!(again.reason(), Reason::InvalidArgument);
    let restored = Store::open(copy.path(), MIB).unwrap();
    assert_eq!(ids(&restored), [1]);
    assert_eq!(restored.reader().unwrap().cursors("siem").unwrap(), cursors);
}
