//! Facts, fingerprints and the events about them; and records that are malformed.

use collector_api::event::EventKind;
use collector_api::v1::record::Event;
use collector_api::{fact, v1};
use common::reason::Reason;
use common::time::{DAY_MS, HOUR_MS};

use crate::collector::site::{Site, conversation, facts, folder, log_traffic, seen};

#[tokio::test]
#[ignore = "ci: real processes"]
async fn siblings_share_a_fingerprint_that_an_update_does_not_change() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["ct-1", "ct-2", "ct-3"]).await;
    let dicom = |title, uid, version| {
        facts(&[
            (fact::DICOM_AE_TITLE, title),
            (fact::DICOM_IMPLEMENTATION_UID, uid),
            (fact::DICOM_IMPLEMENTATION_VERSION, version),
        ])
    };
    let old = |title| dicom(title, "1.2.276.0.7230010.3.0.3.6.7", "OFFIS_DCMTK_367");
    let day_ms = |day: u64| site.now_ms - (30 - day) * DAY_MS;
    edge.log(day_ms(0), "ct-1", old("CT1"));
    edge.log(day_ms(0), "ct-2", old("CT2"));
    edge.log(
        day_ms(0),
        "ct-3",
        dicom("CT1", "1.2.826.0.1.3680043.9.3811.2.0.2", "PYNETDICOM_202"),
    );
    edge.log(day_ms(1), "ct-2", old("CT2"));
    edge.log(
        day_ms(2),
        "ct-2",
        dicom("CT2", "1.2.276.0.7230010.3.0.3.6.8", "OFFIS_DCMTK_368"),
    );
    edge.send_all().await;
    site.crash().await;

    let [one, two, three] = [
        site.device("ct-1").await,
        site.device("ct-2").await,
        site.device("ct-3").await,
    ];
    // Classes are named by it, so it is the same in every version of Ward.
    assert_eq!(one.fingerprint, "0b62822c0424");
    assert_eq!(one.fingerprint, two.fingerprint);
    assert_ne!(one.fingerprint, three.fingerprint);
    assert_eq!(two.software_version, "OFFIS_DCMTK_368");
    let stored = site.describe("ct-2").await.facts.into_iter();
    let versions = stored.filter(|it| it.name == fact::DICOM_IMPLEMENTATION_VERSION);
    let versions: Vec<_> = versions
        .map(|it| (it.first_seen_ms, it.last_seen_ms, it.source))
        .collect();
    let source = || "edge-1".to_owned();
    assert_eq!(
        versions,
        [
            (day_ms(2), day_ms(2), source()),
            (day_ms(0), day_ms(1), source())
        ]
    );
    assert_eq!(
        site.devices_with(EventKind::DuplicateAeTitle).await,
        ["ct-1", "ct-3"]
    );

    edge.log(day_ms(3), "ct-2", old("CT2"));
    edge.send_all().await;
    let changes = site.events(EventKind::VersionChanged).await;
    let changes: Vec<_> = changes.iter().map(|it| &it.after).collect();
    assert_eq!(changes, ["OFFIS_DCMTK_368", "OFFIS_DCMTK_367"]);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn two_names_side_by_side_are_no_daily_change() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["ct-1"]).await;
    let day_ms = |day: u64| site.now_ms - (30 - day) * DAY_MS;
    for day in 3..9 {
        for (minute, name) in [(0, "ORDERS"), (1, "RESULTS")] {
            edge.log(
                day_ms(day) + minute * 60_000,
                "ct-1",
                facts(&[(fact::HL7_APPLICATION, name)]),
            );
        }
    }
    edge.send_all().await;
    assert_eq!(
        site.device("ct-1").await.fingerprint_facts[0].value,
        "ORDERS"
    );
    let changes = site.devices_with(EventKind::FactChanged).await;
    assert_eq!(
        changes.iter().filter(|id| *id == "ct-1").count(),
        2,
        "not twice a day"
    );
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn one_hardware_number_is_no_merge_and_a_refusal_ends_with_the_next_flow() {
    let dir = folder();
    std::fs::create_dir_all(dir.path().join("data/collector")).unwrap();
    let list = "Registry,Assignment,Organization Name\nMA-L,00A037,\"Mindray DS USA, Inc.\"\n";
    std::fs::write(dir.path().join("oui.csv"), list).unwrap();
    let settings = "listen = \"127.0.0.1:1\"\noui_file = \"../../oui.csv\"\n";
    std::fs::write(dir.path().join("data/collector/collector.toml"), settings).unwrap();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    let mut core = site.gateway("core-1").await;
    site.enroll("edge-1", &["mon-1", "mon-2"]).await;
    let then_ms = site.now_ms - HOUR_MS;
    for (id, address) in [("mon-1", "10.0.0.1"), ("mon-2", "10.0.0.2")] {
        edge.log(then_ms, id, seen(id, "lab", address));
        edge.log(then_ms, id, facts(&[(fact::HL7_EUI64, "00A037009B077696")]));
        edge.send_all().await;
    }
    let device = site.device("mon-1").await;
    assert_eq!(
        (&*device.address, &*device.hardware_vendor),
        ("10.0.0.1", "Mindray DS USA, Inc.")
    );
    assert_eq!(device.same_hardware_as, ["mon-2"]);
    assert_eq!(
        site.devices_with(EventKind::DuplicateHardware).await,
        ["mon-1", "mon-2"]
    );

    for server in ["10.8.0.1:2575", "10.8.0.1:2575", "10.8.0.2:2575"] {
        core.log(then_ms, "mon-1", seen("mon-1", "lab", server));
    }
    let refused = v1::Refused {
        reason: "UPSTREAM_REFUSED".into(),
        service: "lab".into(),
        ..Default::default()
    };
    core.log(then_ms + 1, "mon-1", Event::Refused(refused));
    core.send_all().await;
    let changes = site.events(EventKind::PeerChanged).await;
    assert_eq!(
        changes.iter().map(|it| &it.before).collect::<Vec<_>>(),
        ["10.8.0.1:2575"]
    );
    assert_eq!(
        site.devices_with(EventKind::ConversationNew).await,
        ["mon-1", "mon-2"]
    );
    assert!(site.device("mon-1").await.last_refusal.is_some());
    let activity = v1::Activity {
        kinds: Vec::new(),
        answers: None,
        conversation: conversation("mon-1", "lab"),
        age_ms: 0,
    };
    edge.report(0, vec![activity]).await.unwrap();
    assert_eq!(site.device("mon-1").await.last_refusal, None);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn malformed_records_are_bounded_or_ignored_and_hold_up_nothing() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let now_ms = site.now_ms;
    edge.unsent.extend([b"\xff\xff\xff".to_vec(), Vec::new()]);
    edge.log(now_ms, "mon-1", seen("mon-1", "a service\n", "10.0.0.1"));
    edge.log(
        now_ms,
        "mon-1",
        facts(&[(fact::MAC, "=1+1"), ("Name'); --", "x")]),
    );
    for number in 0..100 {
        let name = format!("<b>\x1b[2J{number}{}", "é".repeat(2048));
        let service = format!("s{number}");
        edge.log(
            now_ms,
            "mon-1",
            facts(&[(fact::HL7_APPLICATION, &name), (&service, "x")]),
        );
        edge.log(u64::MAX, "mon-1", seen("mon-1", &service, "no address"));
    }
    (0..2).for_each(|_| log_traffic(&mut edge, &["mon-1"], now_ms, u64::MAX));
    edge.send_all().await;
    site.crash().await;

    assert_eq!(site.reporter("edge-1").await.ignored, 4);
    assert_eq!(site.events(EventKind::RecordsIgnored).await.len(), 1);
    let described = site.describe("mon-1").await;
    let device = described.device.unwrap();
    assert_eq!(
        (device.conversations.len(), described.facts.len()),
        (64, 31 + 8)
    );
    assert_eq!((&*device.mac, &*device.address), ("", ""));
    let name = &device.fingerprint_facts[0].value;
    assert!(
        name.starts_with("<b>?[2J99é") && name.len() <= 256,
        "{name}"
    );
    assert_eq!(site.bytes_sent("mon-1").await, 1 << 50);

    let request = v1::ReportRequest {
        records: vec![vec![0; 600_000]; 2],
        ..Default::default()
    };
    let refusal = edge.collector.report(request).await.unwrap_err();
    assert_eq!(refusal.reason(), Reason::InvalidArgument);

    let filter = [
        "collector",
        "events",
        "--device",
        "mon-1",
        "--kind",
        "fact_changed",
    ];
    assert_eq!(site.stack.json(&filter).as_array().unwrap().len(), 99);
    let limited = site.stack.ward(&[&filter[..], &["--limit", "3"]].concat());
    assert_eq!(
        String::from_utf8_lossy(&limited.stdout).lines().count(),
        1 + 3
    );
    assert!(String::from_utf8_lossy(&limited.stderr).contains("--limit"));
}
