//! What the collector of a generated hospital takes: times of queries, memory and disk.

use std::path::Path;
use std::time::Duration;

use collector_api::v1;
use common::error::Error;
use kms_client::Client;
use prost::Message;
use rustix::process::Pid;

use super::{Hospital, gateway};
use crate::process::usage;

/// The figures of one collector.
#[derive(Debug)]
pub struct Figures {
    /// The devices in its table.
    pub devices: usize,
    pub conversations: usize,
    pub table_bytes: usize,
    /// The first table of a new client, with connecting and the cluster's decision.
    pub first_table: Duration,
    /// The median of further ones.
    pub table: Duration,
    /// One device with its facts and events, its year by day and its month by hour; a median.
    pub one_device: Duration,
    /// The longest of those readings.
    pub one_device_max: Duration,
    /// The points of its counters.
    pub points: usize,
    /// The collector's resident memory now.
    pub resident_bytes: u64,
    /// The most that it has been.
    pub resident_bytes_max: u64,
    /// The files of its store.
    pub disk_bytes: u64,
}

/// What the reports of the present cost a collector.
#[derive(Debug)]
pub struct Load {
    /// Its CPU time divided by the time that has passed.
    pub cores: f64,
    /// The longest that it has been without a report of some gateway.
    pub report_age_max: Duration,
    /// The records that it has stored meanwhile.
    pub records: u64,
}

/// Measures the collector of the `ward up` on `data_dir`.
///
/// # Errors
/// What the collector answers.
pub async fn run(hospital: &Hospital, data_dir: &Path) -> Result<Figures, Error> {
    let mut times = Vec::new();
    let mut table = Vec::new();
    for _ in 0..10 {
        let begun = sys::clock::monotonic();
        let answer = hospital.collector.list_observed_devices().await?;
        times.push(begun.elapsed());
        table = answer;
    }
    let first_table = times.remove(0);
    times.sort();
    let mut device_times = Vec::new();
    let mut points = 0;
    for _ in 0..51 {
        // Spread over more than one round of the gateways' reports.
        tokio::time::sleep(Duration::from_millis(50)).await;
        let begun = sys::clock::monotonic();
        points = one_device(hospital, &hospital.devices[0].0).await?;
        device_times.push(begun.elapsed());
    }
    device_times.sort();
    let files = ["collector.db", "collector.db-wal"].map(|it| data_dir.join("collector").join(it));
    Ok(Figures {
        devices: table.len(),
        conversations: table.iter().map(|it| it.conversations.len()).sum(),
        table_bytes: table.iter().map(Message::encoded_len).sum(),
        first_table,
        table: times[times.len() / 2],
        one_device: device_times[device_times.len() / 2],
        one_device_max: device_times[device_times.len() - 1],
        points,
        resident_bytes: memory_bytes(data_dir, "VmRSS:").unwrap_or(0),
        resident_bytes_max: memory_bytes(data_dir, "VmHWM:").unwrap_or(0),
        disk_bytes: files
            .iter()
            .flat_map(std::fs::metadata)
            .map(|it| it.len())
            .sum(),
    })
}

/// Reads the collector's status once a second, while it only receives the present.
///
/// # Errors
/// What the collector answers.
///
/// # Panics
/// When `ward up` has no collector.
pub async fn load(hospital: &Hospital, data_dir: &Path, seconds: u64) -> Result<Load, Error> {
    let pids = [collector_pid(data_dir).expect("the collector's pid file")];
    let begun = sys::clock::monotonic();
    let used = usage::cpu_time(&pids);
    let mut age_ms = 0;
    let mut first_records = None;
    let mut records = 0;
    for _ in 0..seconds {
        let request = v1::GetCollectorStatusRequest::default();
        let status = hospital.collector.get_collector_status(request).await?;
        for reporter in &status.reporters {
            age_ms = age_ms.max(status.now_ms.saturating_sub(reporter.last_report_ms));
        }
        let total: u64 = status.reporters.iter().map(|it| it.records).sum();
        records = total - *first_records.get_or_insert(total);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let used = usage::cpu_time(&pids).saturating_sub(used);
    Ok(Load {
        cores: used.div_duration_f64(begun.elapsed()),
        report_age_max: Duration::from_millis(age_ms),
        records,
    })
}

/// Times the minimal program for `ward device list`. It connects, and requests the four large lists
/// at once. It decodes them, but starts no process and makes no rows.
///
/// # Errors
/// What the node or the collector answers.
pub async fn minimal_device_list(data_dir: &Path) -> Result<Duration, Error> {
    let begun = sys::clock::monotonic();
    let client = Client::open(data_dir)?;
    let collector = gateway::connect(&client, &client).await;
    let _lists = futures::try_join!(
        client.list_devices(),
        client.list_all_routes(None),
        collector.list_observed_devices(),
        collector.list_hosts(v1::ListHostsRequest::default())
    )?;
    Ok(begun.elapsed())
}

async fn one_device(hospital: &Hospital, id: &str) -> Result<usize, Error> {
    let collector = &hospital.collector;
    let device_id = || id.to_owned();
    let request = v1::DescribeObservedDeviceRequest {
        device_id: device_id(),
    };
    collector.describe_observed_device(request).await?;
    let request = v1::ListEventsRequest {
        device_id: device_id(),
        ..Default::default()
    };
    collector.list_events(request).await?;
    let mut points = 0;
    for daily in [true, false] {
        let request = v1::GetTrafficRequest {
            device_id: device_id(),
            daily,
            since_ms: 0,
        };
        let traffic = collector.get_traffic(request).await?;
        points += traffic
            .series
            .iter()
            .map(|it| it.points.len())
            .sum::<usize>();
    }
    Ok(points)
}

fn collector_pid(data_dir: &Path) -> Option<Pid> {
    let pid = std::fs::read_to_string(data_dir.join("run/collector.pid")).ok()?;
    Pid::from_raw(pid.trim().parse().ok()?)
}

fn memory_bytes(data_dir: &Path, field: &str) -> Option<u64> {
    let pid = collector_pid(data_dir)?;
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix(field))?;
    Some(kib.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}
