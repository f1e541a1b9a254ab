//! Devices that an advisory affects, and those about which a person is asked.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use advisories::{Advisory, Assessment, Catalog, Product, Remedy, Verdict, Vulnerability};
use collector_api::finding::QUESTION;
use collector_api::v1::{
    DecisionInForce, FindingAdvisory, FindingVulnerability, ListedProduct, Occurrence,
};
use inventory::{Row, Snapshot};
use ring::digest::{SHA256, digest};

use super::confirmations::Confirmations;
use super::scanner_result::Reported;
use crate::decision::Outcome;
use crate::evaluation::detection::{AdvisoryDetection, Detection, Input, Question};
use crate::evaluation::product;
use crate::evaluation::rating::Scores;
use crate::limits::STANDING_PRODUCTS_MAX;
use crate::patch::PatchState;

/// An assessment other than "not affected", with the scores of its vulnerabilities and the
/// product that it is about.
type Match = (Assessment, Arc<FindingAdvisory>, Remedy, Product);

/// What all advisories say about a device.
struct Assessed {
    matches: Vec<Match>,
    /// The ids of the advisories that have a verdict on it, and of the vulnerabilities of
    /// `matches`.
    ids: HashSet<String>,
}

impl Assessed {
    fn covers(&self, other: &Assessment) -> bool {
        self.ids.contains(&other.advisory.id)
    }
}

/// Where a device has the vulnerabilities of a finding that it has left.
pub(crate) enum Successor {
    /// Under the CVE record or advisory with this id.
    Other(String),
    /// In the question about the same advisory.
    Question,
}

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
    let answered = answered_advisories(input);
    let mut known = HashMap::new();
    let mut detections = Vec::new();
    for row in input.devices() {
        let assessed = known.entry(Products::of(row));
        let assessed = assessed.or_insert_with_key(|products| assess(input, products));
        let reported = LazyCell::new(|| Reported::all(input, row));
        let own = assessed.matches.iter();
        detections
            .extend(own.map(|found| detection(input, row, found, (&reported, &assessed.ids))));

        let device = LazyCell::new(|| product::occurrence(row));
        for unrelated in answered.iter().filter(|(it, ..)| !assessed.covers(it)) {
            if affirmation(input, unrelated.1.subject(), &device).is_some() {
                detections.push(detection(input, row, unrelated, (&reported, &assessed.ids)));
            }
        }
    }
    detections
}

/// A question about each advisory of which somebody has answered "affected". That answer outlasts
/// the resemblance that raised the question, which a later version of Ward may no longer see.
fn answered_advisories(input: &Input<'_>) -> Vec<Match> {
    let subjects = input.decisions.answered_as_affecting();
    if subjects.is_empty() {
        return Vec::new();
    }

    let is_answered = |advisory: &&Arc<Advisory>| {
        let subject = match input.identities.qualified_id(advisory) {
            qualified if qualified.is_empty() => advisory.id.clone(),
            qualified => qualified,
        };
        !advisory.withdrawn && subjects.contains(&*subject)
    };
    let answered = input.catalog.advisories().iter().filter(is_answered);
    let matches = answered.map(|advisory| {
        let found = Assessment::question(advisory, String::new());
        let scored = Arc::new(score(input, &found));
        (found, scored, Remedy::default(), Product::default())
    });
    matches.collect()
}

/// The answer "affected" to a question, if it is in force.
fn affirmation(input: &Input<'_>, subject: &str, on: &Occurrence) -> Option<DecisionInForce> {
    let answer = input.decisions.latest(QUESTION, subject, on);
    answer.filter(|it| Outcome::Affected.is_of(it))
}

/// For each advisory, the worst verdict on any of the products.
fn assess(input: &Input<'_>, products: &Products) -> Assessed {
    let Products {
        own,
        stated,
        of_images,
    } = products;
    let mut all = Vec::new();
    let mut ids = HashSet::new();
    for product in own.iter().chain(of_images) {
        let mut assessments = input.catalog.assess(product);
        let verdicts = assessments.iter().filter(|found| !found.needs_name);
        ids.extend(verdicts.map(|found| found.advisory.id.clone()));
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
            first.add_products_of(later);
        }
        is_same
    });
    remove_repeated(&mut all);
    for (found, _) in &all {
        ids.insert(found.advisory.id.clone());
        ids.extend(found.vulnerability_ids().map(str::to_owned));
    }

    let scored = all.into_iter().map(|(found, product)| {
        let advisory = Arc::new(score(input, &found));
        let remedy = found.remedy();
        (found, advisory, remedy, product.clone())
    });
    Assessed {
        matches: scored.collect(),
        ids,
    }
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

/// Where a device now has the vulnerabilities of `former`.
pub(crate) fn successor(input: &Input<'_>, row: &Row, former: &Advisory) -> Option<Successor> {
    let is_former = |id: &str| former.vulnerabilities.iter().any(|listed| listed.id == id);
    let Assessed { matches, .. } = assess(input, &Products::of(row));
    matches.iter().find_map(|(found, ..)| {
        if found.advisory.is_same(former) {
            return (found.verdict == Verdict::Ask).then_some(Successor::Question);
        }

        let has_replaced = found.advisory.is_cve_record() != former.is_cve_record()
            && found.vulnerability_ids().any(is_former);
        has_replaced.then(|| Successor::Other(found.advisory.id.clone()))
    })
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

fn detection<'a>(
    input: &Input<'a>,
    row: &'a Row,
    found: &Match,
    (reported, advised_ids): (&[Reported<'_>], &HashSet<String>),
) -> Detection<'a> {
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
        question: None,
        answer: None,
    };
    let scanned = Confirmations::of(input, row, (assessment, advisory), reported);
    let mut title = String::new();
    let mut why = assessment.reason.clone();
    let mut remedy = if advice.is_empty() { NO_REMEDY } else { advice }.to_owned();
    if assessment.verdict == Verdict::Ask {
        // This has no digest, so "another product" never overrides the answer "affected".
        let occurrence = Occurrence {
            vulnerability_ids: assessment.vulnerability_ids().map(str::to_owned).collect(),
            ..product::occurrence(row)
        };
        matched.answer = affirmation(input, advisory.subject(), &occurrence);
        if let Some(answer) = &matched.answer {
            why = format!("affected, says {}", answer.author);
        } else if !scanned.is_empty() {
            why = "it resembles a product of the advisory".to_owned();
        } else {
            matched.question = Some(question(assessment, product));
            let model = &product.model;
            let version = &occurrence.version;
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
        subject: advisory.subject().to_owned(),
        title,
        severity: Scores::of(&advisory.vulnerabilities).severity(),
        why: why + &scanned.clause(),
        evidence: scanned.evidence(advised_ids),
        remedy,
        since_ms: 0,
        advisory: Some(matched),
        exploited_family: None,
        scanned: None,
    }
}

fn question(assessment: &Assessment, product: &Product) -> Question {
    let advisory = &assessment.advisory;
    let of_file = match_digest(advisory.checksum(), product, &product.other_names);
    let (match_digest, released_match_digest) = match advisory.products_checksum() {
        Some(checksum) => {
            let names = &assessment.concerned_names;
            (match_digest(checksum, product, names), of_file)
        }
        None => (of_file, String::new()),
    };

    // A part of them would let standing answers hide what the rest asks.
    let has_few = assessment.products.len() <= STANDING_PRODUCTS_MAX;
    let products = assessment
        .products
        .iter()
        .filter(|_| has_few)
        .map(|listed| ListedProduct {
            vendor: listed.vendor.clone(),
            name: listed.name.clone(),
        });
    Question {
        model: product.model.clone(),
        match_digest,
        released_match_digest,
        products: products.collect(),
    }
}

/// It changes with the checksum and with any of these names, but not with the product's version.
fn match_digest(checksum: u32, product: &Product, other_names: &[String]) -> String {
    let names = [&product.vendor, &product.model].into_iter();
    let names = names.chain(other_names);
    let mut names: Vec<String> = names.map(|name| name.trim().to_lowercase()).collect();
    names.sort();

    let text = format!("{checksum}\n{}", names.join("\n"));
    hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES])
}

const DIGEST_BYTES: usize = 12;
const NO_REMEDY: &str =
    "Ward has found no remedy for this model. Read the advisory, or ask the vendor.";
const ANSWER: &str = "Compare the devices with the advisory's entry, or ask the vendor. Then \
                      answer whether they are affected, or correct their model and version.";
