//! `ward finding show`.

use std::collections::BTreeMap;

use collector_api::finding::{FindingState, QUESTION, UNRATED};
use collector_api::v1::{
    ExploitedFamily, Finding, FindingAdvisory, FindingVulnerability, Occurrence,
};
use common::text::counted;
use findings::{Findings, ModelVersion, plain};
use inventory::phrases::make;
use sys::terminal::visible_value;

use super::values::{FindingView, assignment_text, day, decision_text, others, shortened};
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
        let line = |(name, text): &(&str, String)| {
            format!("{name:<9} {}\n", visible_value(text.trim_end()))
        };
        let lines = [about(finding), work(finding)].concat();
        let mut text: String = lines.iter().map(line).collect();
        text.extend(finding.advisory.iter().map(vulnerabilities));
        text += &scanned(&finding.scanned_vulnerabilities);
        text.extend(finding.exploited_family.iter().map(of_family));
        text += &devices(&finding.occurrences);

        if finding.state() == Some(FindingState::Open) {
            text += &match &*finding.rule {
                QUESTION => format!(
                    "To answer: ward finding answer {id} \
                     affected|not-affected|another-product|not-ours [--model …] --reason …\n"
                ),
                _ => format!("To accept it: ward finding accept {id} --until 90d --reason …\n"),
            };
        }
        text
    }
}

/// What is found, as lines with a name.
fn about(finding: &Finding) -> Vec<(&'static str, String)> {
    let Finding { worst, title, .. } = finding;
    let state = finding.state.replace('_', " ");
    let mut lines = vec![
        (
            "Finding",
            format!("{}, {worst}: {title}{}", finding.id(), others(finding)),
        ),
        ("Rule", finding.rule.clone()),
        ("State", format!("{state}, found {}", day(finding.since_ms))),
    ];
    if let Some(it) = &finding.advisory {
        let text = format!("{} ({}) {}", it.title, it.publisher, it.url);
        lines.push(("Advisory", text));
    }
    let entries = distinct(finding.occurrences.iter().map(|it| it.entry.clone()));
    lines.extend(
        entries
            .into_iter()
            .map(|entry| ("Entry", format!("\"{entry}\""))),
    );
    if finding.rule == QUESTION {
        lines.extend(of_question(finding));
    }
    lines
}

/// What to do, who does it, and what was decided.
fn work(finding: &Finding) -> Vec<(&'static str, String)> {
    let remedies = finding.occurrences.iter().map(|on| match &*on.remedy {
        "" => String::new(),
        own => format!("On {} {}: {own}", on.model, on.version),
    });
    let mut lines = vec![("To do", finding.remedy.clone())];
    lines.extend(distinct(remedies).into_iter().map(|text| ("To do", text)));
    lines.extend(
        distinct(decisions(&finding.occurrences))
            .into_iter()
            .map(|text| ("Decision", text)),
    );
    lines.extend(
        finding
            .assignment
            .iter()
            .map(|it| ("Assignee", assignment_text(it))),
    );
    lines
}

fn decisions(occurrences: &[Occurrence]) -> impl Iterator<Item = String> {
    let decisions = occurrences.iter().filter_map(|it| it.decision.as_ref());
    decisions.map(decision_text)
}

/// What a question is about: the advisory's products, and the hospital's models.
fn of_question(finding: &Finding) -> Vec<(&'static str, String)> {
    let listed = finding.occurrences.iter().flat_map(|on| &on.products);
    let products = distinct(listed.map(|it| make(&it.vendor, &it.name)));

    let mut models = BTreeMap::<_, u64>::new();
    for on in finding
        .occurrences
        .iter()
        .filter(|on| !on.is(FindingState::Resolved))
    {
        *models.entry((ModelVersion::of(on), &on.state)).or_default() += 1;
    }
    let models = models.into_iter().map(|((product, state), count)| {
        let name = make(&product.vendor, &product.model);
        let devices = counted(count, "device");
        let state = state.replace('_', " ");
        (
            "Model",
            format!("{name} \"{}\": {devices}, {state}", product.version),
        )
    });
    products
        .into_iter()
        .map(|it| ("Product", it))
        .chain(models)
        .collect()
}

fn of_family(family: &ExploitedFamily) -> String {
    let examples = FindingAdvisory {
        vulnerabilities: family.examples.clone(),
        ..FindingAdvisory::default()
    };
    let sentence = plain::exploitation(family);
    format!(
        "\n{} For example:{}",
        visible_value(&sentence),
        vulnerabilities(&examples)
    )
}

/// The texts that are not empty, each once.
fn distinct(texts: impl Iterator<Item = String>) -> std::collections::BTreeSet<String> {
    texts.filter(|text| !text.is_empty()).collect()
}

fn vulnerabilities(advisory: &FindingAdvisory) -> String {
    let mut table = Table::new(&["VULNERABILITY", "EXPLOITED", "EPSS", "CVSS", "TITLE"]);
    for it in &advisory.vulnerabilities {
        let [id, exploited, epss] = threat_cells(it);
        table.row([
            id,
            exploited,
            epss,
            it.cvss
                .map_or(UNRATED.to_owned(), |cvss| format!("{cvss:.1}")),
            shortened(&it.title, 70),
        ]);
    }
    format!("\n{}", table.text())
}

/// A scanner rates its check, and not each CVE.
fn scanned(all: &[FindingVulnerability]) -> String {
    if all.is_empty() {
        return String::new();
    }

    let mut table = Table::new(&["VULNERABILITY", "EXPLOITED", "EPSS"]);
    for vulnerability in all {
        table.row(threat_cells(vulnerability));
    }
    format!("\n{}", table.text())
}

fn threat_cells(vulnerability: &FindingVulnerability) -> [String; 3] {
    let exploited = if vulnerability.known_exploited {
        screen::choose("exploited", "KEV")
    } else {
        ""
    };
    let epss = vulnerability
        .epss
        .map(|epss| format!("{:.2} %", epss * 100.0));
    [
        vulnerability.id.clone(),
        exploited.to_owned(),
        epss.unwrap_or_default(),
    ]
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
