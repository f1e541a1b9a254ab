//! `ward collector status`: the store, the gateways that report, and the SIEMs.

use std::time::Duration;

use collector_api::{CollectorClient, v1};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::duration::approximate;
use crate::error::Failure;
use crate::output::{Output, print};
use crate::text::{Table, grouped, size};
use crate::time::local;

/// Prints the status.
pub(super) async fn run(
    global: &GlobalOptions,
    collector: &CollectorClient,
) -> Result<(), Failure> {
    let status = collector
        .get_collector_status(v1::GetCollectorStatusRequest {})
        .await?;
    let address = collector.address();
    print(global.format(), &StatusView { address, status })
}

#[derive(Serialize)]
struct StatusView<'a> {
    address: &'a str,
    #[serde(flatten)]
    status: v1::GetCollectorStatusResponse,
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
        text += &match status.reporters.is_empty() {
            true => "No gateway has reported; each needs [collector] in its gateway.toml.\n".into(),
            false => table.text(),
        };
        if !status.siem.is_empty() {
            text += &siem_table(status);
        }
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
        let state = if siem.error.is_empty() {
            "ok"
        } else {
            "failing"
        };
        table.row([
            siem.name.clone(),
            siem.address.clone(),
            siem.format.clone(),
            state.to_owned(),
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
