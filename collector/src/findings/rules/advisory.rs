//! Devices that an advisory affects, and those about which a person is asked.

use std::collections::HashMap;
use std::sync::Arc;

use advisories::{Assessment, Catalog, Product, RemediationKind, Verdict};
use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{FindingAdvisory, FindingVulnerability};
use findings::Outcome;
use findings::patch::PatchState;
use inventory::Row;

use crate::findings::product;
use crate::findings::rating::Scores;
use crate::findings::rule::{AdvisoryDetection, Detection, Input, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: ADVISORY,
    detect,
};

/// An assessment other than "not affected", with the scores of its vulnerabilities.
type Match = (Assessment, Arc<FindingAdvisory>);

fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut known = HashMap::new();
    let mut detections = Vec::new();
    for row in input.devices() {
        let matches = known.entry(product::products(row));
        let matches = matches.or_insert_with_key(|products| assess(input.catalog, products));
        detections.extend(matches.iter().map(|it| detection(input, row, it)));
    }
    detections
}

/// For each advisory, the worst verdict on any of the products.
fn assess(catalog: &Catalog, products: &[Product]) -> Vec<Match> {
    let all = products.iter().flat_map(|product| catalog.assess(product));
    let mut all: Vec<_> = all
        .filter(|it| it.verdict != Verdict::NotAffected)
        .collect();
    all.sort_by_key(|it| (it.advisory.id.clone(), it.verdict == Verdict::Ask));
    all.dedup_by(|later, first| {
        let is_same = later.advisory.id == first.advisory.id;
        if is_same && later.verdict == first.verdict {
            first.vulnerabilities.append(&mut later.vulnerabilities);
        }
        is_same
    });
    let scored = all.into_iter().map(|it| {
        let advisory = Arc::new(score(catalog, &it));
        (it, advisory)
    });
    scored.collect()
}

fn score(catalog: &Catalog, assessment: &Assessment) -> FindingAdvisory {
    let advisory = &assessment.advisory;
    let positions = assessment.vulnerabilities.iter();
    let vulnerabilities = positions.filter_map(|at| advisory.vulnerabilities.get(*at));
    let vulnerabilities = vulnerabilities.map(|it| FindingVulnerability {
        id: it.id.clone(),
        title: it.title.clone(),
        cwe: it.cwe.clone(),
        cvss: it.cvss,
        cvss_vector: it.cvss_vector.clone(),
        epss: catalog.epss(&it.id),
        known_exploited: catalog.is_known_exploited(&it.id),
    });
    let mut vulnerabilities: Vec<_> = vulnerabilities.collect();
    // An advisory may list one CVE twice; the higher score counts.
    vulnerabilities.sort_by(|one, other| {
        let by_scores = Scores::of([one]).worst_first(&Scores::of([other]));
        one.id.cmp(&other.id).then(by_scores)
    });
    vulnerabilities.dedup_by(|later, first| later.id == first.id);
    FindingAdvisory {
        id: advisory.id.clone(),
        title: advisory.title.clone(),
        publisher: advisory.publisher.clone(),
        url: advisory.url.clone(),
        vulnerabilities,
    }
}

fn detection<'a>(input: &Input<'a>, row: &'a Row, (assessment, advisory): &Match) -> Detection<'a> {
    let first = assessment.remediations.first();
    let has_fix = first.is_some_and(|it| it.kind == RemediationKind::VendorFix);
    let mut matched = AdvisoryDetection {
        advisory: Arc::clone(advisory),
        entry: assessment.entry.clone(),
        patch: if has_fix {
            PatchState::Available
        } else {
            PatchState::None
        },
        is_question: false,
        answer: None,
    };
    let (mut subject, mut title) = (advisory.id.clone(), String::new());
    let mut why = assessment.reason.clone();
    let mut remedy = remedy(assessment);
    if assessment.verdict == Verdict::Ask {
        let device = product::occurrence(row);
        let answer = input.decisions.latest(QUESTION, &advisory.id, &device);
        matched.answer = answer.filter(|it| it.outcome == Outcome::Affected.as_str());
        matched.is_question = matched.answer.is_none();
        if let Some(answer) = &matched.answer {
            why = format!("affected, says {}", answer.author);
        } else {
            let (vendor, model, version) = (&device.vendor, &device.model, &device.version);
            subject += &format!(" {vendor} {model} {version}").to_lowercase();
            title = match &**version {
                "" => format!("{model} without a version? ({})", advisory.id),
                _ => format!("{model} \"{version}\"? ({})", advisory.id),
            };
            remedy = ANSWER.to_owned();
        }
    }
    Detection {
        row,
        subject,
        title,
        severity: Severity::of_cvss(Scores::of(&advisory.vulnerabilities).cvss),
        why,
        remedy,
        since_ms: 0,
        advisory: Some(matched),
    }
}

/// The first remediations together: publishers split one instruction into several.
fn remedy(assessment: &Assessment) -> String {
    let mut remediations = assessment.remediations.iter().map(|it| &*it.details);
    let mut text = remediations.next().unwrap_or(NO_REMEDY).to_owned();
    for next in remediations {
        if text.len() + next.len() > REMEDY_BYTES_MAX {
            return text + " The advisory has more.";
        }
        text.extend([" ", next]);
    }
    text
}

const REMEDY_BYTES_MAX: usize = 700;
const NO_REMEDY: &str = "The advisory names no remedy. Ask the vendor for one.";
const ANSWER: &str = "Compare the devices with the advisory's entry, or ask the vendor. Then \
                      answer whether they are affected, or correct their model and version.";
