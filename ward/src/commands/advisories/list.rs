//! `ward advisory list` and `show`.

use std::cmp::Reverse;
use std::collections::HashMap;

use clap::Args;
use collector_api::finding::{ADVISORY, FindingState, QUESTION, UNRATED};
use collector_api::{CollectorClient, v1};
use common::text::grouped;
use common::time::date;
use serde::Serialize;

use crate::error::{Failure, Reason};
use crate::listing::count_line;
use crate::output::{Format, Output, print, print_note};
use crate::screen;
use crate::text::Table;

/// Which advisories.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those that affect a device, or need an answer.
    #[arg(long)]
    concerned: bool,
}

/// An advisory with its findings.
#[derive(Serialize)]
struct AdvisoryView {
    #[serde(flatten)]
    advisory: v1::StoredAdvisory,
    /// Open or accepted.
    affected_devices: u64,
    question_devices: u64,
    /// With their devices only in `show`.
    findings: Vec<v1::Finding>,
}

#[derive(Serialize)]
#[serde(transparent)]
struct Listed {
    shown: Vec<AdvisoryView>,
    #[serde(skip)]
    all: usize,
}

#[derive(Serialize)]
#[serde(transparent)]
struct Shown(Vec<AdvisoryView>);

pub(super) async fn run(
    format: Format,
    collector: &CollectorClient,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let mut shown = load(collector, "").await?;
    let all = shown.len();
    shown.retain(|it| !arguments.concerned || it.affected_devices + it.question_devices > 0);
    print(format, &Listed { shown, all })
}

pub(super) async fn show(
    format: Format,
    collector: &CollectorClient,
    id: &str,
) -> Result<(), Failure> {
    let views = load(collector, id).await?;
    if views.is_empty() {
        let sentence = format!("no feed has {id}; `ward advisory list` shows the advisories");
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    print(format, &Shown(views))
}

/// Those that affect devices first, then those with questions, then the newest.
async fn load(collector: &CollectorClient, id: &str) -> Result<Vec<AdvisoryView>, Failure> {
    let mut states = vec![FindingState::Open, FindingState::Accepted];
    states.extend((!id.is_empty()).then_some(FindingState::NotAffected));
    let request = v1::ListFindingsRequest {
        rules: vec![ADVISORY.to_owned(), QUESTION.to_owned()],
        states: states.into_iter().map(|it| it.to_string()).collect(),
        with_occurrences: !id.is_empty(),
        refresh: true,
        ..v1::ListFindingsRequest::default()
    };
    let advisories = collector.list_advisories(v1::ListAdvisoriesRequest { id: id.to_owned() });
    let (advisories, list) = futures::try_join!(advisories, collector.list_findings(request))?;
    for warning in &list.warnings {
        print_note(format_args!("warning: {warning}"));
    }
    let mut findings = HashMap::<_, Vec<_>>::new();
    for finding in list.findings {
        let key = finding
            .advisory
            .as_ref()
            .map(|advisory| (advisory.id.clone(), advisory.namespace.clone()));
        findings
            .entry(key.unwrap_or_default())
            .or_default()
            .push(finding);
    }
    let views = advisories.advisories.into_iter().map(|advisory| {
        let findings = findings
            .remove(&(advisory.id.clone(), advisory.namespace.clone()))
            .unwrap_or_default();
        let devices = |rule: &str| -> u64 {
            let own = findings.iter().filter(|it| it.rule == rule);
            own.map(|it| it.open_devices + it.accepted_devices).sum()
        };
        AdvisoryView {
            affected_devices: devices(ADVISORY),
            question_devices: devices(QUESTION),
            advisory,
            findings,
        }
    });
    let mut views: Vec<_> = views.collect();
    views.sort_by_key(|view| {
        let concerns = (view.affected_devices > 0, view.question_devices > 0);
        let is_exploited = view.advisory.known_exploited && view.affected_devices > 0;
        Reverse((is_exploited, concerns, view.advisory.updated_ms))
    });
    Ok(views)
}

impl Output for Listed {
    fn text(&self) -> String {
        if self.all == 0 {
            return "There is no advisory; `ward advisory add` adds some.\n".to_owned();
        }
        let question = screen::choose("QUESTION", "ASK");
        let mut table = Table::new(&["ADVISORY", "UPDATED", "CVSS", "AFFECTED", question, "TITLE"]);
        for view in &self.shown {
            let advisory = &view.advisory;
            let mark = if advisory.withdrawn {
                "withdrawn: "
            } else {
                ""
            };
            let title: String = advisory.title.chars().take(TITLE_CHARS_MAX).collect();
            table.row([
                advisory.id.clone(),
                date(advisory.updated_ms),
                score(advisory.cvss, advisory.known_exploited),
                grouped(view.affected_devices),
                grouped(view.question_devices),
                format!("{mark}{title}"),
            ]);
        }
        table.text() + &count_line(self.shown.len(), self.all, "advisory")
    }
}

impl Output for Shown {
    fn text(&self) -> String {
        let texts: Vec<_> = self.0.iter().map(describe).collect();
        texts.join("\n")
    }
}

fn describe(view: &AdvisoryView) -> String {
    let advisory = &view.advisory;
    let mut text = format!(
        "{}: {}\n{}, {}{}; feed {}\n",
        advisory.id,
        advisory.title,
        advisory.publisher,
        if advisory.withdrawn { "withdrawn " } else { "" },
        date(advisory.updated_ms),
        advisory.feeds.join(", ")
    );
    if !advisory.url.is_empty() {
        text += &format!("{}\n", advisory.url);
    }
    let mut table = Table::new(&["VULNERABILITY", "CVSS", "EPSS", "CWE", "TITLE"]);
    for it in &advisory.vulnerabilities {
        table.row([
            it.id.clone(),
            score(it.cvss, it.known_exploited),
            (it.epss).map_or("-".to_owned(), |epss| format!("{:.1} %", epss * 100.0)),
            it.cwe.clone(),
            it.title.clone(),
        ]);
    }
    text += &format!("\n{}\n", table.text());
    if view.findings.is_empty() {
        return text + "It concerns none of the devices whose vendor and model are known.\n";
    }
    let mut table = Table::new(&["DEVICE", "VERSION", "FINDING", "STATE", "WHY"]);
    for finding in &view.findings {
        for on in &finding.occurrences {
            let is_question = finding.rule == QUESTION && on.is(FindingState::Open);
            let state = if is_question {
                screen::choose("question", "ask")
            } else {
                &on.state
            };
            let cells = [&*on.device_id, &on.version, &finding.id(), state, &on.why];
            table.row(cells.map(str::to_owned));
        }
    }
    text + &table.text()
}

fn score(cvss: Option<f64>, is_exploited: bool) -> String {
    let cvss = cvss.map_or(UNRATED.to_owned(), |it| format!("{it:.1}"));
    cvss + if is_exploited {
        screen::choose(" exploited", " KEV")
    } else {
        ""
    }
}

const TITLE_CHARS_MAX: usize = 70;
