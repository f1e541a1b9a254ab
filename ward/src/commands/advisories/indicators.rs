//! `ward advisory indicators`, and what `add` says of indicators.

use std::collections::BTreeMap;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use collector_api::{CollectorClient, v1};
use common::text::{counted, first_of, grouped};
use common::time::date;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::Failure;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// Which indicators.
#[derive(Args, Debug)]
pub(crate) struct IndicatorsArguments {
    /// Only those of this feed.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    feed: Option<String>,
    /// Also those that are not matched: expired, revoked or not usable.
    #[arg(long)]
    all: bool,
}

#[derive(Serialize)]
struct Listed(Vec<v1::Indicator>);

pub(super) async fn list(
    format: Format,
    collector: &CollectorClient,
    arguments: IndicatorsArguments,
) -> Result<(), Failure> {
    let request = v1::ListIndicatorsRequest {
        feed: arguments.feed.unwrap_or_default(),
        all: arguments.all,
        only_summary: false,
        values: Vec::new(),
    };
    let response = collector.list_indicators(request).await?;
    print(format, &Listed(response.indicators))?;
    print_note(summary_text(&response.summary.unwrap_or_default()));
    if response.left_out > 0 {
        let count = grouped(response.left_out);
        print_note(format!(
            "warning: {count} do not fit into the list; name one feed with --feed"
        ));
    }
    for warning in &response.warnings {
        print_note(format!("warning: {}", visible_value(warning)));
    }
    Ok(())
}

impl Output for Listed {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        let mut table = Table::new(&[
            "KIND", "VALUE", "STATE", "UNTIL", "FINDING", "FEED", "TITLE",
        ]);
        let none = || "-".to_owned();
        for indicator in &self.0 {
            table.row([
                indicator.kind.clone(),
                indicator.value.clone(),
                indicator.state.clone(),
                indicator.valid_until_ms.map_or_else(none, date),
                indicator
                    .finding
                    .map_or_else(none, |number| format!("F-{number}")),
                indicator.feed.clone(),
                indicator.title.clone(),
            ]);
        }
        table.text()
    }
}

/// Such as `3 indicators: 2 file hashes, 1 not usable (domain)`, and what matches them.
pub(super) fn summary_text(summary: &v1::IndicatorSummary) -> String {
    if summary.total == 0 {
        return NO_INDICATOR.to_owned();
    }
    let mut parts = Vec::new();
    for (count, one, many) in [
        (
            summary.addresses,
            "address or network",
            "addresses or networks",
        ),
        (summary.file_hashes, "file hash", "file hashes"),
    ] {
        parts.extend(phrase(count, one, many));
    }
    for (state, count) in BTreeMap::from_iter(&summary.inactive) {
        parts.push(format!("{} {}", grouped(*count), state.replace('_', " ")));
    }
    let mut kinds: Vec<_> = summary.not_usable.keys().map(String::as_str).collect();
    kinds.sort_unstable();
    if !kinds.is_empty() {
        let count = grouped(summary.not_usable.values().sum());
        parts.push(format!("{count} not usable ({})", kinds.join(", ")));
    }
    let counts = format!(
        "{}: {}",
        counted(summary.total, "indicator"),
        parts.join(", ")
    );
    let sentences = [Some(counts), matches_text(summary), coverage_text(summary)];
    let text = Vec::from_iter(sentences.into_iter().flatten()).join(". ");
    visible_value(&text).into_owned()
}

fn matches_text(summary: &v1::IndicatorSummary) -> Option<String> {
    let clauses = [
        phrase(
            summary.devices,
            "device has contacted one",
            "devices have contacted one",
        ),
        phrase(
            summary.other_hosts,
            "other host matches one",
            "other hosts match one",
        ),
        phrase(
            summary.firmware_devices,
            "device has listed firmware",
            "devices have listed firmware",
        ),
    ];
    let clauses = Vec::from_iter(clauses.into_iter().flatten()).join(", ");
    let numbers = Vec::from_iter(summary.findings.iter().map(|number| format!("F-{number}")));
    (!numbers.is_empty()).then(|| format!("{clauses}: {}", first_of(&numbers, FINDINGS_SHOWN)))
}

/// What it means that no device has contacted a listed address.
fn coverage_text(summary: &v1::IndicatorSummary) -> Option<String> {
    if summary.addresses == 0 || summary.devices > 0 {
        return None;
    }
    let unknown = "Whether a device has contacted one is unknown";
    Some(match summary.observed_devices {
        None => format!("{unknown}: findings are out of date"),
        Some(0) => format!(
            "{unknown}: nothing observes the destinations of enrolled devices. `ward discovery \
             import` needs a recent log with their addresses; other hosts in it do not count"
        ),
        Some(observed) => format!(
            "No contact of a device is open as a finding; destinations are observed for {} of {}",
            grouped(observed),
            counted(summary.all_devices, "device")
        ),
    })
}

fn phrase(count: u64, one: &str, many: &str) -> Option<String> {
    (count > 0).then(|| format!("{} {}", grouped(count), if count == 1 { one } else { many }))
}

const FINDINGS_SHOWN: usize = 10;
const NO_INDICATOR: &str = "0 indicators; `ward advisory add` reads MISP attributes and STIX \
    objects of the type indicator, but no bare observables such as ipv4-addr";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_match_is_good_news_only_for_the_devices_that_are_observed() {
        let mut summary = v1::IndicatorSummary {
            total: 18,
            addresses: 15,
            file_hashes: 2,
            not_usable: [("domain".to_owned(), 1)].into(),
            all_devices: 9,
            ..v1::IndicatorSummary::default()
        };
        for (observed, expected) in [
            (None, "is unknown: findings are out of date"),
            (Some(0), "is unknown: nothing observes"),
            (Some(4), "observed for 4 of 9 devices"),
        ] {
            summary.observed_devices = observed;
            assert!(summary_text(&summary).contains(expected), "{expected}");
        }
        (summary.devices, summary.findings) = (1, vec![91]);
        assert_eq!(
            summary_text(&summary),
            "18 indicators: 15 addresses or networks, 2 file hashes, 1 not usable (domain). 1 \
             device has contacted one: F-91"
        );
    }
}
