//! The Open Source Vulnerability format, schema 1.

use std::sync::Arc;

use serde_json::Value;

use super::cvss::base_score;
use super::json::{self, items, raw, strings, text, time_ms, too_many};
use crate::entry::{Entry, Status, Subject};
use crate::limits::{ENTRIES_MAX, ID_CHARS_MAX, LINE_CHARS_MAX, NAME_CHARS_MAX};
use crate::model::{
    Advisory, Content, Epss, ParseError, Remediation, RemediationKind, Vulnerability,
};
use crate::text::clean;
use crate::version::{Bound, Inclusion, Interval, Range, Version, Versions};

/// Most CVE numbers of one advisory.
const ALIASES_MAX: usize = 256;
/// A range with more events is not read.
const EVENTS_MAX: usize = 256;

pub(super) fn read(root: &Value) -> Result<Advisory, ParseError> {
    let id = json::id(&root["id"], "id")?;
    let affected = items(&root["affected"]);
    if affected.len() > ENTRIES_MAX {
        return Err(too_many("packages", ENTRIES_MAX));
    }
    let title = ["summary", "details", "id"].map(|field| text(&root[field], NAME_CHARS_MAX));
    let title = title
        .into_iter()
        .find(|it| !it.is_empty())
        .unwrap_or_default();
    let vulnerabilities = vulnerabilities(root, &id, &title);
    let mut content = Content::default();
    for package in affected {
        add_package(&mut content, package, vulnerabilities.len());
    }
    let references = items(&root["references"]).iter();
    let url = references
        .filter(|it| it["type"] == "ADVISORY")
        .map(|it| &it["url"]);
    let url = url
        .map(|it| text(it, LINE_CHARS_MAX))
        .find(|it| it.starts_with("https://"));
    let unnamed = affected.len().saturating_sub(content.entries.len());
    Ok(Advisory {
        publisher: id.split('-').next().unwrap_or_default().to_owned(),
        namespace: "osv".to_owned(),
        is_partial: unnamed > 0,
        notes: Vec::from_iter((unnamed > 0).then(|| format!("packages without a name: {unnamed}"))),
        id,
        title,
        url: url.unwrap_or_default(),
        updated_ms: time_ms(raw(&root["modified"]), "modified")?,
        withdrawn: !raw(&root["withdrawn"]).is_empty(),
        is_disputed: false,
        vulnerabilities,
        content,
    })
}

/// One for each CVE number among id and aliases, or else one with the id.
fn vulnerabilities(root: &Value, id: &str, title: &str) -> Vec<Vulnerability> {
    let aliases = strings(&root["aliases"]).chain(strings(&root["upstream"]));
    let numbers = [id]
        .into_iter()
        .chain(aliases)
        .filter(|it| Epss::key(it).is_some());
    let numbers = numbers.map(|it| clean(it, ID_CHARS_MAX).to_ascii_uppercase());
    let mut ids: Vec<String> = numbers.take(ALIASES_MAX).collect();
    ids.sort();
    ids.dedup();
    if ids.is_empty() {
        ids.push(id.to_owned());
    }
    let of_packages = items(&root["affected"])
        .iter()
        .flat_map(|it| items(&it["severity"]));
    let severities = items(&root["severity"]).iter().chain(of_packages);
    let vectors = severities.map(|it| text(&it["score"], NAME_CHARS_MAX));
    let scored = vectors.filter_map(|vector| Some((base_score(&vector)?, vector)));
    let (cvss, vector) = scored
        .max_by(|one, other| one.0.total_cmp(&other.0))
        .unzip();
    let vulnerability = |id| Vulnerability {
        id,
        title: title.to_owned(),
        cwe: text(&root["database_specific"]["cwe_ids"][0], ID_CHARS_MAX),
        cvss,
        cvss_vector: vector.clone().unwrap_or_default(),
        description: text(&root["details"], LINE_CHARS_MAX),
    };
    ids.into_iter().map(vulnerability).collect()
}

fn add_package(content: &mut Content, package: &Value, vulnerability_count: usize) {
    let repository = &package["ranges"][0]["repo"];
    let name = [&package["package"]["name"], repository].map(|it| text(it, NAME_CHARS_MAX));
    let Some(name) = name.iter().find(|it| !it.is_empty()) else {
        return;
    };
    let name = name.trim_end_matches('/').trim_end_matches(".git");
    let range = range(package);
    let highs = range.intervals.iter().filter_map(|it| it.high.as_ref());
    let fixed = highs.filter(|it| it.inclusion == Inclusion::Excluded);
    let fixed: Vec<String> = fixed.map(|it| it.version.to_string()).collect();
    let is_all = |it: &Interval| it.low.is_none() && it.high.is_none();
    let versions = match range.intervals.as_slice() {
        intervals if intervals.iter().any(is_all) => Versions::All,
        [] if range.listed.is_empty() => Versions::Unreadable,
        _ => Versions::Some(range),
    };
    let text = clean(&format!("{name}: {versions}"), LINE_CHARS_MAX);
    let subject = Arc::new(Subject::package(name, text, versions));
    let mut entry = Entry::new(
        &subject,
        Status::Affected,
        (0..vulnerability_count).collect(),
    );
    if !fixed.is_empty() {
        let details = format!("Update {name} to {}.", fixed.join(" or "));
        let remediation = Remediation {
            kind: RemediationKind::VendorFix,
            details: clean(&details, LINE_CHARS_MAX),
        };
        entry.remediations.push(content.remediations.len());
        content
            .remediations
            .push((remediation, entry.vulnerabilities.clone()));
    }
    content.entries.push(entry);
}

/// Ranges of commits are left out. A version that cannot be read makes the range approximate.
fn range(package: &Value) -> Range {
    let mut range = Range {
        is_complete: true,
        ..Range::default()
    };
    for listed in strings(&package["versions"]) {
        let version = version(listed);
        range.is_approximate |= version.is_none();
        range.listed.extend(version);
    }
    for of_type in items(&package["ranges"])
        .iter()
        .filter(|it| it["type"] != "GIT")
    {
        match intervals(items(&of_type["events"])) {
            Some(intervals) => range.intervals.extend(intervals),
            None => range.is_approximate = true,
        }
    }
    // Listed versions need not be all that a range of commits has.
    range.is_approximate |= range.intervals.is_empty() && !items(&package["ranges"]).is_empty();
    range
}

/// The events may be in any order.
fn intervals(events: &[Value]) -> Option<Vec<Interval>> {
    if events.len() > EVENTS_MAX {
        return None;
    }
    let bounds = |name: &'static str, inclusion| {
        let texts = events.iter().filter_map(move |event| event[name].as_str());
        texts.map(move |it| version(it).map(|version| Bound { version, inclusion }))
    };
    let highs = bounds("fixed", Inclusion::Excluded);
    let highs = highs.chain(bounds("last_affected", Inclusion::Included));
    let highs: Vec<Bound> = highs.collect::<Option<_>>()?;
    let interval = |low: Option<Bound>| {
        let low = Some(low?).filter(|low| low.version.to_string() != "0");
        Some(Interval::ending_at_first(low, &highs))
    };
    let intervals = bounds("introduced", Inclusion::Included).map(interval);
    intervals
        .collect::<Option<Vec<_>>>()
        .filter(|it| !it.is_empty())
}

fn version(text: &str) -> Option<Version> {
    Version::parse(&clean(text, ID_CHARS_MAX))
}
