//! `ward collector events`: stored events, the newest first.

use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use collector_api::event::EventKind;
use collector_api::{CollectorClient, v1};
use serde::Serialize;
use strum::IntoEnumIterator;

use crate::arguments::GlobalOptions;
use crate::duration::span;
use crate::error::Failure;
use crate::output::{Output, print, print_note};
use crate::text::Table;
use crate::time::{Period, TypedTime, local};

/// Which events.
#[derive(Args, Debug)]
pub(crate) struct EventsArguments {
    /// Only those of this device.
    #[arg(long, value_name = "ID")]
    device: Option<String>,
    /// Only those that this gateway has reported.
    #[arg(long, value_name = "ID")]
    gateway: Option<String>,
    /// Only these kinds; may be repeated.
    #[arg(long, value_name = "KIND", value_delimiter = ',',
          value_parser = PossibleValuesParser::new(EventKind::iter().map(EventKind::as_str)))]
    kind: Vec<String>,
    /// Only those of this last time: 30m, 12h, 7d, 1y.
    #[arg(long, value_name = "DURATION", value_parser = span, conflicts_with_all = ["from", "to"])]
    last: Option<Duration>,
    /// From this local time on: 14:00, "yesterday 14:00", 2026-12-01, 2026-12-24T14:00+01:00.
    #[arg(long, value_name = "TIME")]
    from: Option<TypedTime>,
    /// Before this time; a date alone includes that day.
    #[arg(long, value_name = "TIME", alias = "until")]
    to: Option<TypedTime>,
    /// At most so many.
    #[arg(long, value_name = "N", default_value_t = 100,
          value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
}

/// Prints the events that were stored last, ordered by their time.
pub(super) async fn run(
    global: &GlobalOptions,
    collector: &CollectorClient,
    arguments: EventsArguments,
) -> Result<(), Failure> {
    let now_ms = sys::clock::wall_ms();
    let mut period = Period::new(arguments.from.as_ref(), arguments.to.as_ref(), now_ms)?.range();
    if let Some(last) = arguments.last {
        period.start = now_ms.saturating_sub(last.as_secs().saturating_mul(1_000));
    }
    let is_shown = |event: &v1::Event| {
        period.contains(&event.time_ms)
            && (arguments.gateway.as_ref()).is_none_or(|id| *id == event.gateway)
    };
    let mut request = v1::ListEventsRequest {
        device_id: arguments.device.unwrap_or_default(),
        kinds: arguments.kind,
        since_ms: period.start,
        before_id: 0,
        limit: PAGE,
    };
    let limit = arguments.limit as usize;
    let mut events = Vec::new();
    while events.len() <= limit {
        let page = collector.list_events(request.clone()).await?;
        let last_id = page.events.last().map(|event| event.id);
        events.extend(page.events.into_iter().filter(is_shown));
        match last_id.filter(|_| page.more) {
            Some(id) => request.before_id = id,
            None => break,
        }
    }
    if events.len() > limit {
        events.truncate(limit);
        print_note(format_args!(
            "There are more than {limit}: raise --limit, or filter."
        ));
    }
    events.sort_by_key(|event| std::cmp::Reverse(event.time_ms));
    print(global.format(), &EventList(events))
}

#[derive(Serialize)]
#[serde(transparent)]
struct EventList(Vec<v1::Event>);

impl Output for EventList {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return "No events.\n".to_owned();
        }
        let mut table = Table::new(&["TIME", "KIND", "EVENT"]);
        for event in &self.0 {
            table.row([
                local(event.time_ms),
                event.kind.clone(),
                event.message.clone(),
            ]);
        }
        table.text()
    }
}

const PAGE: u32 = 2_000;
