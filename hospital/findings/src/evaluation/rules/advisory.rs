//! Devices that an advisory affects, and those about which a person is asked.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use advisories::{Advisory, Assessment, Catalog, Product, Remedy, Verdict, Vulnerability};
use collector_api::finding::QUESTION;
use collector_api::v1::{FindingAdvisory, FindingVulnerability};
use inventory::{Row, Snapshot};
use ring::digest::{SHA256, digest};

use crate::decision::Outcome;
use crate::evaluation::detection::{AdvisoryDetection, Detection, Input};
use crate::evaluation::product;
use crate::evaluation::rating::Scores;
use crate::patch::PatchState;

/// An assessment other than "not affected", with the scores of its vulnerabilities and the
/// product that it is about.
type Match = (Assessment, Arc<FindingAdvisory>, Remedy, Product);

/// What a device may be.
#[derive(PartialEq, Eq, Hash)]
struct Products {
    own: Vec<Product>,
    /// A class settles the questions about these, but hides no finding.
    stated: Vec<Product>,
    /// This raises a question at most.
    of_images: Option<Product>,
}

impl Products {
    fn of(row: &Row) -> Self {
        Self {
            own: product::products(row),
            stated: product::without_class(row),
            of_images: product::of_images(row),
        }
    }
}

/// All products that an evaluation compares with advisories.
#[must_use]
pub fn matched_products(snapshot: &Snapshot) -> HashSet<Product> {
    let devices = snapshot.rows.iter().filter(|row| row.is_in_service());
    let mut all = HashSet::new();
    for products in devices.map(Products::of) {
        all.extend(products.own);
        all.extend(products.stated);
        all.extend(products.of_images);
    }
    all
}

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut known = HashMap::new();
    let mut detections = Vec::new();
    for row in input.devices() {
        let matches = known.entry(Products::of(row));
        let matches = matches.or_insert_with_key(|products| assess(input, products));
        detections.extend(matches.iter().map(|it| detection(input, row, it)));
    }
    detections
}

/// For each advisory, the worst verdict on any of the products.
fn assess(input: &Input<'_>, products: &Products) -> Vec<Match> {
    let Products {
        own,
        stated,
        of_images,
    } = products;
    let mut all = Vec::new();
    for product in own.iter().chain(of_images) {
        let mut assessments = input.catalog.assess(product);
        // The rule `unnamed-model` asks for the name, once for all advisories.
        assessments.retain(|found| found.verdict != Verdict::NotAffected && !found.needs_name);
        for mut found in assessments {
            if !own.contains(product) {
                found.verdict = Verdict::Ask;
                found.reason +=
                    "; only an image names this model, which another device may have made";
            }
            all.push((found, product));
        }
    }
    for product in stated {
        let assessments = input.catalog.assess(product).into_iter();
        let affected = assessments.filter(|found| found.verdict == Verdict::Affected);
        all.extend(affected.map(|found| (found, product)));
    }
    all.sort_by_key(|(it, _)| (it.advisory.qualified_id(), it.verdict == Verdict::Ask));
    all.dedup_by(|(later, _), (first, _)| {
        let is_same = later.advisory.is_same(&first.advisory);
        if is_same && later.verdict == first.verdict {
            first.vulnerabilities.append(&mut later.vulnerabilities);
        }
        is_same
    });
    remove_repeated(&mut all);
    let scored = all.into_iter().map(|(found, product)| {
        let advisory = Arc::new(score(input, &found));
        let remedy = found.remedy();
        (found, advisory, remedy, product.clone())
    });
    scored.collect()
}

/// Leaves one finding for a CVE that a record and an advisory have: that of the advisory, unless
/// the record is certain where the advisory only asks.
fn remove_repeated(all: &mut Vec<(Assessment, &Product)>) {
    let ids = |is_record: bool, verdict: Verdict| -> HashSet<String> {
        all.iter()
            .map(|(found, _)| found)
            .filter(|found| found.advisory.is_cve_record() == is_record && found.verdict == verdict)
            .flat_map(|found| found.vulnerability_ids().map(str::to_owned))
            .collect()
    };
    let certain_by_advisory = ids(false, Verdict::Affected);
    let open_by_advisory = ids(false, Verdict::Ask);
    let certain_by_record = ids(true, Verdict::Affected);

    all.retain(|(found, _)| {
        let is_question = found.verdict == Verdict::Ask;
        let id = &found.advisory.id;
        let is_repeated = if found.advisory.is_cve_record() {
            certain_by_advisory.contains(id) || (is_question && open_by_advisory.contains(id))
        } else {
            is_question
                && !found.vulnerabilities.is_empty()
                && found
                    .vulnerability_ids()
                    .all(|id| certain_by_record.contains(id))
        };
        !is_repeated
    });
}

/// The CVE record or advisory under which a device now has the vulnerabilities of `former`.
pub(crate) fn successor(input: &Input<'_>, row: &Row, former: &Advisory) -> Option<String> {
    let is_former = |id: &str| former.vulnerabilities.iter().any(|listed| listed.id == id);
    let matches = assess(input, &Products::of(row));
    let (found, ..) = matches.iter().find(|(found, ..)| {
        found.advisory.is_cve_record() != former.is_cve_record()
            && found.vulnerability_ids().any(is_former)
    })?;
    Some(found.advisory.id.clone())
}

/// A vulnerability of an advisory, with what the other feeds say of it.
#[must_use]
pub fn with_scores(catalog: &Catalog, listed: &Vulnerability) -> FindingVulnerability {
    FindingVulnerability {
        id: listed.id.clone(),
        title: listed.title.clone(),
        cwe: listed.cwe.clone(),
        cvss: listed.cvss,
        cvss_vector: listed.cvss_vector.clone(),
        epss: catalog.epss(&listed.id),
        known_exploited: catalog.is_known_exploited(&listed.id),
    }
}

fn score(input: &Input<'_>, assessment: &Assessment) -> FindingAdvisory {
    let catalog = input.catalog;
    let advisory = &assessment.advisory;
    let positions = assessment.vulnerabilities.iter();
    let vulnerabilities = positions.filter_map(|at| advisory.vulnerabilities.get(*at));
    let cvss = |it: &Vulnerability| it.cvss.unwrap_or(-1.0);
    let described = vulnerabilities
        .clone()
        .filter(|it| !it.description.is_empty());
    let worst = described.max_by(|one, other| cvss(one).total_cmp(&cvss(other)));
    let description = worst.map(|it| format!("{}: {}", it.id, it.description));
    let vulnerabilities = vulnerabilities.map(|listed| with_scores(catalog, listed));
    let mut vulnerabilities: Vec<_> = vulnerabilities.collect();
    // An advisory may list one CVE twice; the higher score counts.
    vulnerabilities.sort_by(|one, other| {
        let by_scores = other
            .cvss
            .unwrap_or(-1.0)
            .total_cmp(&one.cvss.unwrap_or(-1.0));
        one.id.cmp(&other.id).then(by_scores)
    });
    vulnerabilities.dedup_by(|later, first| later.id == first.id);
    FindingAdvisory {
        id: advisory.id.clone(),
        title: advisory.title.clone(),
        publisher: advisory.publisher.clone(),
        namespace: advisory.namespace.clone(),
        qualified_id: input.identities.qualified_id(advisory),
        url: advisory.url.clone(),
        description: description.unwrap_or_default(),
        vulnerabilities,
    }
}

fn detection<'a>(input: &Input<'a>, row: &'a Row, found: &Match) -> Detection<'a> {
    let (assessment, advisory, Remedy { advice, fixable }, product) = found;
    let has_fix = !fixable.is_empty();
    let ids = advisory.vulnerabilities.iter().map(|listed| &listed.id);
    let unfixed = ids.filter(|id| has_fix && !fixable.contains(*id));
    let mut matched = AdvisoryDetection {
        advisory: Arc::clone(advisory),
        entry: assessment.entry.clone(),
        patch: if has_fix {
            PatchState::Available
        } else {
            PatchState::None
        },
        unfixed: unfixed.cloned().collect(),
        is_question: false,
        match_digest: String::new(),
        answer: None,
    };
    let mut subject = advisory.subject().to_owned();
    let mut title = String::new();
    let mut why = assessment.reason.clone();
    let mut remedy = if advice.is_empty() { NO_REMEDY } else { advice }.to_owned();
    if assessment.verdict == Verdict::Ask {
        // This has no digest, so "another product" never overrides the answer "affected".
        let occurrence = product::occurrence(row);
        let answer = input
            .decisions
            .latest(QUESTION, advisory.subject(), &occurrence);
        matched.answer = answer.filter(|it| Outcome::Affected.is_of(it));
        matched.is_question = matched.answer.is_none();
        if let Some(answer) = &matched.answer {
            why = format!("affected, says {}", answer.author);
        } else {
            matched.match_digest = match_digest(assessment, product);
            let vendor = &product.vendor;
            let model = &product.model;
            let version = &occurrence.version;
            subject += &format!(" {vendor} {model} {version}").to_lowercase();
            title = match &**version {
                "" => format!("{model} without a version? ({})", advisory.id),
                _ => format!("{model} \"{version}\"? ({})", advisory.id),
            };
            remedy = format!("{ANSWER} If they are affected: {remedy}");
        }
    }
    if assessment.advisory.is_disputed {
        why = format!("disputed CVE: {why}");
    }
    Detection {
        row,
        subject,
        title,
        severity: Scores::of(&advisory.vulnerabilities).severity(),
        why,
        evidence: None,
        remedy,
        since_ms: 0,
        advisory: Some(matched),
    }
}

/// It changes with the advisory's file and with any name of the product, but not with its version.
fn match_digest(assessment: &Assessment, product: &Product) -> String {
    let names = [&product.vendor, &product.model]
        .into_iter()
        .chain(&product.other_names);
    let mut names: Vec<String> = names.map(|name| name.trim().to_lowercase()).collect();
    names.sort();

    let text = format!("{}\n{}", assessment.advisory.checksum(), names.join("\n"));
    hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES])
}

const DIGEST_BYTES: usize = 12;
const NO_REMEDY: &str = "The advisory names no remedy. Ask the vendor for one.";
const ANSWER: &str = "Compare the devices with the advisory's entry, or ask the vendor. Then \
                      answer whether they are affected, or correct their model and version.";
