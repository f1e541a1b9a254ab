//! `ward finding history`.

use std::time::Duration;

use clap::Args;
use collector_api::v1::{FindingChange, ListFindingChangesRequest};
use findings::Findings;
use serde::Serialize;

use super::values::number;
use crate::duration::span;
use crate::error::Failure;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;
use crate::time::{local, with_shown_times};

/// Which changes.
#[derive(Args, Debug)]
pub(crate) struct HistoryArguments {
    /// Only those of this finding, such as F-31.
    #[arg(value_name = "FINDING", value_parser = number)]
    finding: Option<u64>,
    /// Only those of this device.
    #[arg(long, value_name = "ID")]
    device: Option<String>,
    /// Only those of this last time: 12h, 7d, 1y.
    #[arg(long, value_name = "DURATION", value_parser = span)]
    last: Option<Duration>,
    /// At most so many.
    #[arg(long, value_name = "N", default_value_t = 100,
          value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
}

pub(super) async fn run(
    collector: &Findings,
    format: Format,
    arguments: HistoryArguments,
) -> Result<(), Failure> {
    if let Some(number) = arguments.finding {
        collector.get(number).await?;
    }
    let last_ms = arguments
        .last
        .map_or(u64::MAX, |last| last.as_secs().saturating_mul(1_000));
    let mut request = ListFindingChangesRequest {
        number: arguments.finding.unwrap_or(0),
        device_id: arguments.device.unwrap_or_default(),
        since_ms: sys::clock::wall_ms().saturating_sub(last_ms),
        limit: arguments.limit,
        ..ListFindingChangesRequest::default()
    };
    let mut changes = Vec::new();
    let mut more = true;
    while more && request.limit > 0 {
        let page = collector
            .collector
            .list_finding_changes(request.clone())
            .await?;
        more = page.more && !page.changes.is_empty();
        request.limit = request.limit.saturating_sub(page.changes.len() as u32);
        request.before_id = page.changes.last().map_or(0, |it| it.id);
        changes.extend(page.changes);
    }
    if more {
        let limit = arguments.limit;
        print_note(format_args!(
            "There are more than {limit}: raise --limit, or filter."
        ));
    }
    print(format, &History(changes))
}

#[derive(Serialize)]
#[serde(transparent)]
struct History(Vec<FindingChange>);

impl Output for History {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return "No changes.\n".to_owned();
        }
        let mut table = Table::new(&["TIME", "FINDING", "DEVICE", "CHANGE", "WHY"]);
        for it in &self.0 {
            table.row([
                local(it.time_ms),
                it.finding.iter().map(|finding| finding.id()).collect(),
                it.occurrence.iter().map(|on| &*on.device_id).collect(),
                it.kind.replace('_', " "),
                with_shown_times(&it.message),
            ]);
        }
        table.text()
    }
}
