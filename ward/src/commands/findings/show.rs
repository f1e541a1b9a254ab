//! `ward finding show`.

use collector_api::finding::{FindingState, QUESTION, UNRATED};
use collector_api::v1::{FindingAdvisory, Occurrence};
use findings::Findings;
use sys::terminal::visible_value;

use super::values::{FindingView, day, others, shortened};
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Format, Output, print};
use crate::screen;
use crate::text::Table;

pub(super) async fn run(collector: &Findings, format: Format, number: u64) -> Result<(), Failure> {
    print(format, &FindingView::from(collector.get(number).await?))
}

impl Output for FindingView {
    fn text(&self) -> String {
        let Self { id, finding } = self;
        let mut lines = vec![
            (
                "Finding",
                format!(
                    "{id}, {}: {}{}",
                    finding.worst,
                    finding.title,
                    others(finding)
                ),
            ),
            ("Rule", finding.rule.clone()),
            (
                "State",
                format!(
                    "{}, found {}",
                    finding.state.replace('_', " "),
                    day(finding.since_ms)
                ),
            ),
        ];
        if let Some(it) = &finding.advisory {
            lines.push((
                "Advisory",
                format!("{} ({}) {}", it.title, it.publisher, it.url),
            ));
        }
        let entries = distinct(finding.occurrences.iter().map(|it| it.entry.clone()));
        lines.extend(
            entries
                .into_iter()
                .map(|entry| ("Entry", format!("\"{entry}\""))),
        );
        let remedies = finding.occurrences.iter().map(|on| match &*on.remedy {
            "" => String::new(),
            own => format!("On {} {}: {own}", on.model, on.version),
        });
        lines.push(("To do", finding.remedy.clone()));
        lines.extend(distinct(remedies).into_iter().map(|text| ("To do", text)));
        lines.extend(
            distinct(decisions(&finding.occurrences))
                .into_iter()
                .map(|text| ("Decision", text)),
        );
        let line = |(name, text): &(&str, String)| {
            format!("{name:<9} {}\n", visible_value(text.trim_end()))
        };
        let mut text: String = lines.iter().map(line).collect();
        text.extend(finding.advisory.iter().map(vulnerabilities));
        text += &devices(&finding.occurrences);
        if finding.state() == Some(FindingState::Open) {
            text += &match &*finding.rule {
                QUESTION => format!(
                    "To answer: ward finding answer {id} affected|not-affected|another-product \
                     --reason …\n"
                ),
                _ => format!("To accept it: ward finding accept {id} --until 90d --reason …\n"),
            };
        }
        text
    }
}

fn decisions(occurrences: &[Occurrence]) -> impl Iterator<Item = String> {
    let decisions = occurrences.iter().filter_map(|it| it.decision.as_ref());
    decisions.map(|decision| {
        let outcome = decision.outcome.replace('_', " ");
        let until = (decision.until_ms != 0).then(|| format!(" until {}", day(decision.until_ms)));
        let until = until.unwrap_or_default();
        let when = day(decision.written_ms);
        format!(
            "{outcome}{until}, by {} on {when}, owner {}: {}",
            decision.author, decision.owner, decision.reason
        )
    })
}

/// The texts that are not empty, each once.
fn distinct(texts: impl Iterator<Item = String>) -> std::collections::BTreeSet<String> {
    texts.filter(|text| !text.is_empty()).collect()
}

fn vulnerabilities(advisory: &FindingAdvisory) -> String {
    let mut table = Table::new(&["VULNERABILITY", "EXPLOITED", "EPSS", "CVSS", "TITLE"]);
    for it in &advisory.vulnerabilities {
        table.row([
            it.id.clone(),
            if it.known_exploited {
                screen::choose("exploited", "KEV")
            } else {
                ""
            }
            .to_owned(),
            it.epss
                .map(|epss| format!("{:.2} %", epss * 100.0))
                .unwrap_or_default(),
            it.cvss
                .map_or(UNRATED.to_owned(), |cvss| format!("{cvss:.1}")),
            shortened(&it.title, 70),
        ]);
    }
    format!("\n{}", table.text())
}

fn devices(occurrences: &[Occurrence]) -> String {
    let heading = [
        "DEVICE",
        "STATE",
        "VERSION",
        "CRITICALITY",
        "PATCH",
        "SINCE",
        "WHY",
    ];
    let mut table = Table::new(&heading);
    for it in occurrences {
        let until_ms = it.decision.as_ref().map_or(0, |decision| decision.until_ms);
        table.row([
            it.device_id.clone(),
            match until_ms {
                0 => it.state.replace('_', " "),
                _ => format!("{} until {}", it.state, day(until_ms)),
            },
            it.version.clone(),
            it.criticality.clone(),
            it.patch
                .as_ref()
                .map(|patch| patch.state.clone())
                .unwrap_or_default(),
            day(it.since_ms),
            match &*it.missing_evidence {
                "" => it.why.clone(),
                missing => format!("{}; not known to have ended: {missing}", it.why),
            },
        ]);
    }
    let count = occurrences.len();
    format!("\n{}{}", table.text(), count_line(count, count, "device"))
}
