//! CVE records in the CVE JSON format 5 (ADR 0103). A record is an advisory with one vulnerability.

mod cpe;
mod products;
mod prose;
mod record;
mod versions;

use serde_json::Value;

pub use self::record::CveRecord;
use self::record::english;
use super::cvss::highest_score;
use super::json::{self, invalid, items, raw, strings, text, time_ms};
use crate::entry::{Entry, Mentions, Reservations, link_siblings, statements};
use crate::limits::{
    ID_CHARS_MAX, LINE_CHARS_MAX, NAME_CHARS_MAX, REMEDIATIONS_MAX, TERMS_MAX, TEXT_CHARS_MAX,
};
use crate::model::{
    Advisory, Content, Epss, ParseError, Remediation, RemediationKind, Vulnerability,
};
use crate::name::split;
use crate::remedy::corrected_kind;
use crate::text::clean;
use crate::version::Versions;

pub(crate) fn read(record: &CveRecord) -> Result<Advisory, ParseError> {
    let metadata = record.metadata();
    let id = json::id(&metadata["cveId"], "cveMetadata.cveId")?.to_ascii_uppercase();
    if Epss::key(&id).is_none() {
        return Err(invalid("cveMetadata.cveId is no CVE number"));
    }

    let withdrawn = metadata["state"] == "REJECTED";
    let mut content = if withdrawn {
        Content::default()
    } else {
        content(record)?
    };
    let packed = record.pack();
    content.checksum = crc32fast::hash(&packed);
    content.products_checksum = Some(record.products_checksum());
    content.record = Some(packed);

    let title = title(record);
    Ok(Advisory {
        publisher: text(&metadata["assignerShortName"], NAME_CHARS_MAX),
        namespace: "cve.org".to_owned(),
        url: format!("https://www.cve.org/CVERecord?id={id}"),
        updated_ms: updated_ms(record)?,
        vulnerabilities: vec![vulnerability(record, &id, &title)],
        id,
        title,
        withdrawn,
        is_disputed: is_disputed(record),
        content,
        ..Advisory::default()
    })
}

fn content(record: &CveRecord) -> Result<Content, ParseError> {
    let description = record.description();
    let title = text(&record.cna()["title"], NAME_CHARS_MAX);
    let mut content = Content {
        title: split(&title).into_iter().take(TERMS_MAX).collect(),
        ..Content::default()
    };
    for (container, mut entries) in products::entries(record)? {
        add_remediations(&mut content.remediations, &mut entries, container);
        content.entries.append(&mut entries);
    }
    if content.entries.is_empty() && description.is_empty() {
        return Err(invalid("the CVE record has no product and no description"));
    }
    link_siblings(&mut content.entries);

    let mut texts = vec![description.as_str()];
    texts.extend(english(&record.cna()["solutions"]));
    for product in record.products() {
        let versions = items(&product["versions"]).iter();
        texts.push(raw(&product["product"]));
        texts.extend(strings(&product["modules"]).chain(strings(&product["platforms"])));
        texts.extend(versions.map(|item| raw(&item["version"])));
    }
    content.mentions = Mentions::new(&title, &texts, &content.entries);
    content.reservations = Reservations::find(&texts);
    Ok(content)
}

/// The remediations of a container are for its own entries.
fn add_remediations(
    all: &mut Vec<(Remediation, Vec<usize>)>,
    entries: &mut [Entry],
    container: &Value,
) {
    let solutions = english(&container["solutions"]);
    let solutions = solutions.map(|it| (RemediationKind::VendorFix, it));
    let workarounds = english(&container["workarounds"]);
    let workarounds = workarounds.map(|it| (RemediationKind::Workaround, it));

    // Suppliers list a solution for each of their updates, and some have hundreds.
    let own = solutions.take(REMEDIATIONS_MAX / 2).chain(workarounds);
    for (kind, details) in own.take(REMEDIATIONS_MAX) {
        let details = clean(details, TEXT_CHARS_MAX);
        if kind == RemediationKind::VendorFix {
            add_fixes(entries, &details);
        }

        let mut remediation = Remediation { kind, details };
        remediation.kind = corrected_kind(&remediation);
        for entry in &mut *entries {
            entry.remediations.push(all.len());
        }
        all.push((remediation, vec![0]));
    }
}

/// A solution does not state which product it is for, so its versions count only if there is one.
fn add_fixes(entries: &mut [Entry], solution: &str) {
    let mut pairs = entries.windows(2);
    if pairs.any(|pair| pair[0].subject.name != pair[1].subject.name) {
        return;
    }

    for entry in entries {
        let listed = match &*entry.versions {
            Versions::Some(range) => range.listed.as_slice(),
            Versions::All | Versions::Unreadable => &[],
        };
        for statement in statements(solution, false, 1) {
            entry.fixes.add(&statement.without(listed));
        }
    }
}

/// A dispute proves nothing about a device, so it is only shown.
fn is_disputed(record: &CveRecord) -> bool {
    let mut tags = record.containers().flat_map(|it| strings(&it["tags"]));
    tags.any(|tag| tag == "disputed") || record.description().starts_with(DISPUTED)
}

fn title(record: &CveRecord) -> String {
    let description = record.description();
    let title = match text(&record.cna()["title"], NAME_CHARS_MAX) {
        title if title.is_empty() => clean(description.trim_start_matches(DISPUTED), SUMMARY_CHARS),
        title => title,
    };
    if is_disputed(record) {
        format!("Disputed: {title}")
    } else {
        title
    }
}

/// The latest of its dates: all are optional, and an enrichment may change only its own.
fn updated_ms(record: &CveRecord) -> Result<u64, ParseError> {
    let fields = [
        "dateUpdated",
        "dateRejected",
        "datePublished",
        "dateReserved",
    ];
    let own = fields.map(|field| &record.metadata()[field]);
    let providers = record.containers().map(|it| &it["providerMetadata"]);
    let dates = providers.map(|it| &it["dateUpdated"]).chain(own);
    let latest = dates.filter_map(|it| time_ms(raw(it), "date").ok()).max();
    latest.ok_or_else(|| invalid("cveMetadata.dateUpdated is missing or no date"))
}

fn vulnerability(record: &CveRecord, id: &str, title: &str) -> Vulnerability {
    let metrics = record.containers().flat_map(|it| items(&it["metrics"]));
    let scores = metrics.flat_map(|metric| SCORES.map(|field| &metric[field]));
    let (cvss, vector) = highest_score(scores).unzip();

    let problems = record
        .containers()
        .flat_map(|it| items(&it["problemTypes"]));
    let cwe = problems
        .flat_map(|problem| items(&problem["descriptions"]))
        .find_map(|weakness| weakness["cweId"].as_str());
    Vulnerability {
        id: id.to_owned(),
        title: title.to_owned(),
        cwe: clean(cwe.unwrap_or_default(), ID_CHARS_MAX),
        cvss,
        cvss_vector: vector.unwrap_or_default(),
        description: clean(&record.description(), LINE_CHARS_MAX),
    }
}

const SCORES: [&str; 4] = ["cvssV2_0", "cvssV3_0", "cvssV3_1", "cvssV4_0"];
/// How a description was marked before there were tags.
const DISPUTED: &str = "** DISPUTED **";
/// So much of the description replaces a missing title.
const SUMMARY_CHARS: usize = 120;
