//! The store and its backups as SQLite's own program sees them.

use std::path::Path;
use std::process::Command;

use collector_api::event::EventKind;
use common::time::HOUR_MS;
use testkit::skip;

use crate::collector::site::{Site, folder, log_traffic, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn a_backup_during_reports_has_one_moment() {
    if !has_sqlite() {
        return;
    }
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut edge = site.gateway("edge-1").await;
    site.enroll("edge-1", &["mon-1"]).await;
    let now_ms = site.now_ms;
    let _reports = sys::task::AbortOnDrop(sys::task::spawn("reports", async move {
        loop {
            log_traffic(&mut edge, &["mon-1"], now_ms, 1);
            edge.send_all().await;
        }
    }));
    until("traffic", async || {
        (site.bytes_sent("mon-1").await > 5).then_some(())
    })
    .await;
    let copy = dir.path().join("copy.db");
    let saved = site
        .stack
        .json(&["collector", "backup", copy.to_str().unwrap()]);
    assert_eq!(saved["devices"], 1);
    assert_eq!(sqlite(&copy, "PRAGMA integrity_check"), "ok");
    let counted = sqlite(&copy, "SELECT sum(bytes_sent) FROM days");
    assert!(counted.parse::<u64>().unwrap() > 5);
    assert_eq!(
        sqlite(
            &copy,
            "SELECT records FROM reporters WHERE gateway = 'edge-1'"
        ),
        counted
    );

    let store = dir.path().join("collector.db");
    std::fs::rename(&copy, &store).unwrap();
    let config = dir.path().join("collector.toml");
    let settings = "listen = \"127.0.0.1:1\"\nidentity_dir = \"data/collector/identity\"\n";
    std::fs::write(&config, settings).unwrap();
    for (change, reason) in [
        ("user_version = 99", "VERSION_NEWER"),
        ("application_id = 1", "STORAGE"),
    ] {
        sqlite(&store, &format!("PRAGMA {change}"));
        let before = std::fs::read(&store).unwrap();
        let refused = site
            .stack
            .ward(&["collector", "run", "--config", config.to_str().unwrap()]);
        assert_eq!(
            cluster_harness::process::tool::refusal(&refused).unwrap(),
            reason
        );
        assert!(
            std::fs::read(&store).unwrap() == before,
            "it is left as it is"
        );
    }
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn the_time_without_reports_does_not_count_as_a_pause() {
    if !has_sqlite() {
        return;
    }
    let dir = folder();
    let site = Site::start(&dir).await;
    let mut away = site.gateway("edge-1").await;
    let mut other = site.gateway("edge-2").await;
    site.enroll("edge-1", &["mon-1"]).await;
    site.enroll("edge-2", &["mon-2"]).await;
    for ago in (5..60).rev() {
        log_traffic(&mut away, &["mon-1"], site.now_ms - ago * HOUR_MS, 1);
        log_traffic(&mut other, &["mon-2"], site.now_ms - ago * HOUR_MS, 1);
    }
    away.send_while(1, |it| !it.unsent.is_empty()).await;
    let backdate = format!("UPDATE reporters SET last_report_ms = last_report_ms - 5 * {HOUR_MS}");
    let site = site
        .restart(|plan| drop(sqlite(&plan.dir.join("collector/collector.db"), &backdate)))
        .await;
    let warnings = site.status().await.warnings;
    assert!(
        warnings.contains(&"edge-1 has not reported for 5 hours.".to_owned()),
        "{warnings:?}"
    );
    away.send_all().await;
    other.send_all().await;
    let silent =
        async || Some(site.devices_with(EventKind::Silent).await).filter(|it| !it.is_empty());
    assert_eq!(until("a silent device", silent).await, ["mon-2"]);
}

fn has_sqlite() -> bool {
    let is_there = Command::new("sqlite3").arg("--version").output().is_ok();
    if !is_there {
        skip("the collector's store in SQLite's own program (install sqlite3)");
    }
    is_there
}

fn sqlite(file: &Path, statement: &str) -> String {
    let output = Command::new("sqlite3").arg(file).arg(statement).output();
    let output = output.expect("it is installed");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
