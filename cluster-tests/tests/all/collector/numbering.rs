//! Each record counts once, whatever happens to gateways, their clocks and the collector.

use collector_api::event::EventKind;
use collector_api::v1::EventsLost;
use collector_api::v1::record::Event;
use common::time::{DAY_MS, HOUR_MS};

use crate::collector::site::{Site, folder, log_traffic, seen, until};

#[tokio::test]
#[ignore = "ci: real processes"]
async fn repeats_count_once_and_restored_logs_and_gaps_are_named() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let log = |edge: &mut _, bytes| log_traffic(edge, &["mon-1"], site.now_ms - HOUR_MS, bytes);
    log(&mut edge, 1);
    log(&mut edge, 2);
    let mut restored = edge.clone();
    log(&mut edge, 4);
    log(&mut edge, 8);
    let mut unanswered = edge.clone();
    edge.send_all().await;
    site.crash().await;
    assert_eq!(
        site.bytes_sent("mon-1").await,
        15,
        "what was answered is on disk"
    );

    unanswered.unsent.extend(unanswered.unsent.clone());
    unanswered.send_all().await;
    assert_eq!(site.bytes_sent("mon-1").await, 15);
    assert_eq!(site.events(EventKind::LogRestored).await, []);

    // Numbers 1 and 2 again, and other records as 3 and 4.
    log(&mut restored, 16);
    log(&mut restored, 32);
    restored.send_all().await;
    assert_eq!(site.bytes_sent("mon-1").await, 63);
    let events = site.events(EventKind::LogRestored).await;
    assert_eq!(events.iter().map(|it| it.sequence).collect::<Vec<_>>(), [3]);

    (0..3).for_each(|_| log(&mut restored, 1_000));
    restored.unsent.clear();
    let lost = EventsLost {
        count: 3,
        reason: "log-full".to_owned(),
        first_sequence: 5,
        last_sequence: 7,
    };
    restored.log(site.now_ms, "", Event::EventsLost(lost));
    restored.send_all().await;
    let gaps = site.events(EventKind::SequenceGap).await;
    assert_eq!(
        gaps.iter()
            .map(|it| (&*it.before, &*it.after))
            .collect::<Vec<_>>(),
        [("5", "7")]
    );
    assert_eq!(
        site.events(EventKind::EventsLost).await[0].subject,
        "log-full"
    );
    let reporter = site.reporter("edge-1").await;
    assert_eq!(
        (reporter.records, reporter.lost, reporter.last_sequence),
        (7, 3, 8)
    );
    assert_eq!(site.device("mon-1").await.conversations[0].bytes_24h, 63);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn wrong_clocks_are_corrected() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["reset", "ahead", "set-since", "before-reset"])
        .await;
    let now_ms = site.now_ms;
    let then_ms = site.now_ms - 5 * HOUR_MS;
    let in_1970_ms = (9 * HOUR_MS).cast_signed() - now_ms.cast_signed();
    for (id, offset_ms) in [
        ("reset", in_1970_ms),
        ("ahead", (900 * DAY_MS).cast_signed()),
    ] {
        edge.clock_offset_ms = offset_ms;
        log_traffic(
            &mut edge,
            &[id],
            then_ms.saturating_add_signed(offset_ms),
            7,
        );
        log_traffic(&mut edge, &["before-reset"], then_ms, 7);
        edge.send_all().await;
    }
    edge.clock_offset_ms = 0;
    log_traffic(&mut edge, &["set-since"], 60_000, 7);
    log_traffic(&mut edge, &["before-reset"], then_ms, 7);
    edge.send_all().await;
    for id in ["reset", "ahead", "set-since"] {
        let seen_ms = site.device(id).await.last_seen_ms;
        assert!(
            seen_ms.abs_diff(then_ms) < HOUR_MS / 4,
            "{id}: {seen_ms}, not {then_ms}"
        );
        let hours = site.traffic(id, false).await;
        assert!(
            hours.len() == 1 && hours[0].start_ms.abs_diff(then_ms) < 2 * HOUR_MS,
            "{hours:?}"
        );
    }
    assert_eq!(site.device("before-reset").await.last_seen_ms, then_ms);
    let wrong = site.events(EventKind::ClockWrong).await;
    assert_eq!(wrong.iter().filter(|it| it.gateway == "edge-1").count(), 1);
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn hours_expire_after_a_month_and_the_rest_after_a_year() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["mon-1", "ancient"]).await;
    let now_ms = site.now_ms;
    edge.log(
        now_ms - 400 * DAY_MS,
        "ancient",
        seen("ancient", "lab", "10.0.0.1"),
    );
    log_traffic(&mut edge, &["mon-1"], now_ms - 40 * DAY_MS, 1);
    log_traffic(&mut edge, &["mon-1"], now_ms, 7);
    edge.send_all().await;
    assert!(site.describe("ancient").await.device.is_some());
    site.crash().await;
    until("the expiry", async || {
        site.describe("ancient")
            .await
            .device
            .is_none()
            .then_some(())
    })
    .await;
    assert!(
        !site
            .devices_with(EventKind::DeviceNew)
            .await
            .contains(&"ancient".to_owned())
    );
    assert_eq!(site.traffic("mon-1", false).await.len(), 1);
    assert_eq!(site.bytes_sent("mon-1").await, 8);
}
