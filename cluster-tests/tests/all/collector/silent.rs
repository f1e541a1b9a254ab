//! Which pauses are reported.

use collector_api::event::EventKind;
use collector_api::v1;
use common::document::DocumentKind;
use common::time::HOUR_MS;
use kms_client::model::{Absence, Absences, ContainLevel, ContainOrder};

use crate::collector::site::{Site, conversation, folder, log_traffic, until};

const DAY: u64 = 24;
const WEEK: u64 = 7 * DAY;

/// Whether a device has sent so many hours ago.
type Habit = fn(u64) -> bool;

const STOPPED: Habit = |ago| ago >= 5;

const DEVICES: [(&str, Habit); 12] = [
    ("stopped", STOPPED),
    ("stopped-after-a-repair", |ago| {
        ago >= 5 && !(100..160).contains(&ago)
    }),
    ("stopped-at-day", |ago| ago >= 30 && ago % DAY >= 12),
    ("absent", STOPPED),
    ("just-back", STOPPED),
    ("contained", STOPPED),
    ("retired", STOPPED),
    ("sending", |_| true),
    ("at-night", |ago| ago % DAY >= 12),
    ("at-the-weekend", |ago| ago % WEEK >= 60 && ago % DAY >= 12),
    ("too-new", |ago| (5..20).contains(&ago)),
    ("rarely-used", |ago| [100, 101, 400].contains(&ago)),
];

#[tokio::test]
#[ignore = "ci: real processes"]
async fn only_a_device_that_breaks_its_habit_without_a_known_cause_is_silent() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    let mut behind = site.gateway("edge-2").await;
    site.enroll("edge-1", &DEVICES.map(|(id, _)| id)).await;
    site.enroll("edge-2", &["in-the-backlog"]).await;
    let now_ms = site.now_ms;
    plan_absence(&site, "absent", now_ms + 9 * HOUR_MS).await;
    plan_absence(&site, "just-back", now_ms - HOUR_MS).await;
    let order = ContainOrder::of(ContainLevel::Isolate);
    site.operator
        .contain_device("contained", &order)
        .await
        .unwrap();
    site.operator.retire_device("retired").await.unwrap();
    for ago in (0..4 * WEEK).rev() {
        let ids: Vec<_> = DEVICES
            .iter()
            .filter(|it| it.1(ago))
            .map(|it| it.0)
            .collect();
        log_traffic(&mut edge, &ids, now_ms - ago * HOUR_MS, 1);
        if STOPPED(ago) {
            log_traffic(&mut behind, &["in-the-backlog"], now_ms - ago * HOUR_MS, 1);
        }
    }
    behind.send_while(1, |it| !it.unsent.is_empty()).await;
    edge.send_all().await;

    let silent = until("silent devices", async || {
        Some(site.devices_with(EventKind::Silent).await).filter(|it| !it.is_empty())
    });
    assert_eq!(
        silent.await,
        ["stopped", "stopped-after-a-repair", "stopped-at-day"]
    );
    edge.send_all().await;
    assert_eq!(
        site.device("stopped").await.silent_since_ms,
        now_ms - 5 * HOUR_MS
    );
    assert!(site.metrics().contains("ward_collector_devices_silent 3\n"));

    site.crash().await;
    let activity = v1::Activity {
        kinds: Vec::new(),
        answers: None,
        conversation: conversation("stopped", "lab"),
        age_ms: 0,
    };
    edge.send_all().await;
    edge.report(0, vec![activity]).await.unwrap();
    assert_eq!(site.device("stopped").await.silent_since_ms, 0);
    let ended = until("the end", async || {
        site.events(EventKind::ActiveAgain).await.pop()
    })
    .await;
    assert_eq!(ended.device_id, "stopped");
    assert_eq!(
        site.events(EventKind::Silent).await.len(),
        3,
        "each is reported once"
    );
}

async fn plan_absence(site: &Site, id: &str, end_ms: u64) {
    let absence = Absence {
        period_ms: site.now_ms - 6 * HOUR_MS..end_ms,
        reason: "maintenance".to_owned(),
    };
    let body = serde_json::to_vec(&Absences {
        absences: vec![absence],
    })
    .expect("JSON");
    let put = site
        .operator
        .put_document(DocumentKind::Absence, id, &body, 0)
        .await;
    put.expect("an administrator may plan absences");
}
