//! What the collector of a generated hospital takes: times of queries, memory and disk.

use std::path::Path;
use std::time::Duration;

use collector_api::v1;
use common::error::Error;
use prost::Message;

use super::Hospital;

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
    /// One device with its facts and events, its year by day and its month by hour.
    pub one_device: Duration,
    /// The points of its counters.
    pub points: usize,
    /// The collector's resident memory now.
    pub resident_bytes: u64,
    /// The most that it has been.
    pub resident_bytes_max: u64,
    /// The files of its store.
    pub disk_bytes: u64,
}

/// Measures the collector of the `ward up` on `data_dir`.
///
/// # Errors
/// What the collector answers.
pub async fn run(hospital: &Hospital, data_dir: &Path) -> Result<Figures, Error> {
    let mut times = Vec::new();
    let mut table = v1::ListObservedDevicesResponse::default();
    for _ in 0..10 {
        let begun = sys::clock::monotonic();
        let request = v1::ListObservedDevicesRequest {};
        let answer = hospital.collector.list_observed_devices(request).await?;
        times.push(begun.elapsed());
        table = answer;
    }
    let first_table = times.remove(0);
    times.sort();
    let begun = sys::clock::monotonic();
    let points = one_device(hospital, &hospital.devices[0].0).await?;
    let one_device = begun.elapsed();
    let files = ["collector.db", "collector.db-wal"].map(|it| data_dir.join("collector").join(it));
    Ok(Figures {
        devices: table.devices.len(),
        conversations: table.devices.iter().map(|it| it.conversations.len()).sum(),
        table_bytes: table.encoded_len(),
        first_table,
        table: times[times.len() / 2],
        one_device,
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

async fn one_device(hospital: &Hospital, id: &str) -> Result<usize, Error> {
    let (collector, device_id) = (&hospital.collector, || id.to_owned());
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

fn memory_bytes(data_dir: &Path, field: &str) -> Option<u64> {
    let pid = std::fs::read_to_string(data_dir.join("run/collector.pid")).ok()?;
    let status = std::fs::read_to_string(format!("/proc/{}/status", pid.trim())).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix(field))?;
    Some(kib.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}
