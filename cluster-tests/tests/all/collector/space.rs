//! A full store and a full disk.

use std::io::Write;
use std::path::PathBuf;
use std::process::Command;

use cluster_harness::scenario::hospital::gateway::SimulatedGateway;
use collector_api::event::EventKind;
use common::time::HOUR_MS;
use testkit::skip;

use crate::collector::site::{Site, folder, log_traffic};

const DEVICES: usize = 100;
const HOURS: u64 = 29 * 24;

#[tokio::test]
#[ignore = "ci: real processes"]
async fn a_full_store_deletes_its_oldest_hours_first_and_says_so() {
    let dir = folder();
    let home = dir.path().join("data/collector");
    std::fs::create_dir_all(&home).unwrap();
    let settings = "listen = \"127.0.0.1:1\"\nstore_max_mib = 1\n";
    std::fs::write(home.join("collector.toml"), settings).unwrap();
    let site = Site::start(&dir).await;
    let (mut edge, ids) = enroll(&site).await;
    send(&site, &mut edge, &ids, 0..HOURS).await;

    assert_oldest_is_deleted(&site, "store_max_mib").await;
    let status = site.status().await;
    assert!(status.store_bytes <= status.store_bytes_max, "{status:?}");
}

#[tokio::test]
#[ignore = "ci: real processes"]
async fn on_a_full_disk_new_reports_replace_the_oldest_hours() {
    let dir = folder();
    let Some(disk) = SmallDisk::mount(dir.path().join("data/collector")) else {
        return skip("a full disk (only root can mount one)");
    };
    let site = Site::start(&dir).await;
    let (mut edge, ids) = enroll(&site).await;
    send(&site, &mut edge, &ids, 200..HOURS).await;
    assert_eq!(site.events(EventKind::DetailDeleted).await, []);

    let mut filler = std::fs::File::create(disk.0.join("filler")).unwrap();
    while filler.write_all(&[0; 4096]).is_ok() {}
    send(&site, &mut edge, &ids, 0..200).await;
    assert_oldest_is_deleted(&site, "disk is full").await;
}

async fn enroll(site: &Site) -> (SimulatedGateway, Vec<String>) {
    let edge = site.gateway("edge-1").await;
    let ids: Vec<_> = (0..DEVICES).map(|number| format!("mon-{number}")).collect();
    let enrolled = ids
        .iter()
        .map(async |id| site.enroll("edge-1", &[id]).await);
    futures::future::join_all(enrolled).await;
    (edge, ids)
}

/// Sends the hours of a period, counted back from now.
async fn send(site: &Site, edge: &mut SimulatedGateway, ids: &[String], ago: std::ops::Range<u64>) {
    let ids: Vec<_> = ids.iter().map(String::as_str).collect();
    for ago in ago.rev() {
        log_traffic(edge, &ids, site.now_ms - ago * HOUR_MS, 1 << 30);
        if ago % 50 == 0 {
            edge.send_all().await;
        }
    }
}

async fn assert_oldest_is_deleted(site: &Site, remedy: &str) {
    let hours = site.traffic("mon-0", false).await;
    let first_ms = (site.now_ms / HOUR_MS + 1 - hours.len() as u64) * HOUR_MS;
    assert!(
        (48..HOURS as usize).contains(&hours.len()),
        "{}",
        hours.len()
    );
    assert_eq!(hours[0].start_ms, first_ms, "the latest hours are complete");
    assert_eq!(site.bytes_sent("mon-0").await, HOURS << 30, "the days are");
    assert_eq!(site.events(EventKind::DeviceNew).await.len(), DEVICES);
    let events = site.events(EventKind::DetailDeleted).await;
    assert!(
        events.len() == 1 && events[0].message.contains(remedy),
        "{events:?}"
    );
    let status = site.stack.ward(&["collector", "status"]).stdout;
    assert!(String::from_utf8_lossy(&status).contains("Deleted early: hourly counters"));
    assert!(
        !site
            .metrics()
            .contains("ward_collector_early_deletions_total 0")
    );
}

/// A file system of its own, in memory.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(at: PathBuf) -> Option<Self> {
        std::fs::create_dir_all(&at).ok()?;
        let options = ["-t", "tmpfs", "-o", "size=64m", "ward-test"];
        let status = Command::new("mount").args(options).arg(&at).status().ok()?;
        status.success().then(|| Self(at))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        drop(Command::new("umount").arg("--lazy").arg(&self.0).status());
    }
}
