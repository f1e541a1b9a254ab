//! `ward collector status`: the store, the gateways that report, and the SIEMs.

use std::time::Duration;

use collector_api::{CollectorClient, v1};
use common::disk::{DiskLevel, DiskReport};
use common::text::{grouped, size};
use common::version::ProgramReport;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::disk_lines::disk_lines;
use crate::duration::approximate;
use crate::error::Failure;
use crate::output::{Output, print};
use crate::text::Table;
use crate::time::local;

pub(super) async fn run(
    global: &GlobalOptions,
    collector: &CollectorClient,
) -> Result<(), Failure> {
    let status = collector
        .get_collector_status(v1::GetCollectorStatusRequest {})
        .await?;
    let address = collector.address();
    let cluster = Box::pin(client(global)?.cluster_status()).await?;
    let has_reported = |id: &String| {
        status
            .reporters
            .iter()
            .any(|reporter| reporter.gateway == *id)
    };
    let ids = cluster.gateways.into_iter().map(|gateway| gateway.id);
    let never_reported = ids.filter(|id| !has_reported(id)).collect();
    print(
        global.format(),
        &StatusView {
            address,
            status,
            never_reported,
        },
    )
}

#[derive(Serialize)]
struct StatusView<'a> {
    address: &'a str,
    #[serde(flatten)]
    status: v1::GetCollectorStatusResponse,
    /// The cluster's gateways that the collector has no report of.
    never_reported: Vec<String>,
}

impl Output for StatusView<'_> {
    fn text(&self) -> String {
        let status = &self.status;
        let mut text = format!(
            "Collector at {}, since {}. Store: {} of {}.\n",
            self.address,
            local(status.created_ms),
            size(status.store_bytes),
            size(status.store_bytes_max)
        );
        let mut table = Table::new(&[
            "GATEWAY",
            "ROLE",
            "LAST REPORT",
            "RECORDS",
            "BACKLOG",
            "LOST",
            "IGNORED",
        ]);
        for reporter in &status.reporters {
            let age = Duration::from_millis(status.now_ms.saturating_sub(reporter.last_report_ms));
            table.row([
                reporter.gateway.clone(),
                reporter.role.clone(),
                format!("{} ago", approximate(age)),
                grouped(reporter.records),
                grouped(reporter.backlog),
                grouped(reporter.lost),
                grouped(reporter.ignored),
            ]);
        }
        text += &if status.reporters.is_empty() {
            "No gateway has reported; each needs [collector] in its gateway.toml.\n".into()
        } else {
            table.text()
        };
        if !status.reporters.is_empty() {
            for id in &self.never_reported {
                text += &format!("{id} has never reported; see [collector] in its gateway.toml.\n");
            }
        }
        if !status.siem.is_empty() {
            text += &siem_table(status);
        }

        // The others are among the warnings.
        let disks = status.disks.iter().map(DiskReport::from);
        let disks: Vec<_> = disks.filter(|it| it.level() < DiskLevel::Low).collect();
        text += &disk_lines("", &disks);
        text += &format!("{}\n", ProgramReport::from(status));

        for warning in &status.warnings {
            text += &format!("warning: {warning}\n");
        }
        text
    }
}

fn siem_table(status: &v1::GetCollectorStatusResponse) -> String {
    let heading = [
        "SIEM",
        "TO",
        "FORMAT",
        "STATE",
        "LAST DELIVERY",
        "BACKLOG",
        "MISSING",
        "REPEATED",
    ];
    let mut table = Table::new(&heading);
    for siem in &status.siem {
        let age = Duration::from_millis(status.now_ms.saturating_sub(siem.last_delivery_ms));
        table.row([
            siem.name.clone(),
            siem.address.clone(),
            siem.format.clone(),
            siem_state(siem, status.now_ms).to_owned(),
            match siem.last_delivery_ms {
                0 => "never".to_owned(),
                _ => format!("{} ago", approximate(age)),
            },
            grouped(siem.backlog),
            grouped(siem.missing),
            grouped(siem.repeated),
        ]);
    }
    format!("\n{}", table.text())
}

fn siem_state(siem: &v1::SiemDestination, now_ms: u64) -> &'static str {
    let status = siem.status(now_ms);
    if status.is_bad() {
        "failing"
    } else if status.is_good() {
        "ok"
    } else if siem.backlog > 0 {
        "waiting"
    } else {
        "idle"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_siem_is_ok_only_after_a_recent_delivery() {
        let state = |last_delivery_ms, backlog| {
            let siem = v1::SiemDestination {
                last_delivery_ms,
                backlog,
                ..v1::SiemDestination::default()
            };
            siem_state(&siem, 100_000)
        };
        assert_eq!(
            [state(99_000, 3), state(1_000, 3), state(0, 0)],
            ["ok", "waiting", "idle"]
        );
    }
}
