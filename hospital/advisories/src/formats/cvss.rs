//! The base score of a vector of CVSS 2, 3 or 4.

use ::cvss::Cvss;
use serde_json::Value;

use super::json::{raw, text};
use crate::limits::NAME_CHARS_MAX;

/// The highest base score among objects of FIRST's JSON schemas, with its vector.
pub(super) fn highest_score<'a>(scores: impl Iterator<Item = &'a Value>) -> Option<(f64, String)> {
    let scored = scores.filter_map(|score| {
        let vector = text(&score["vectorString"], NAME_CHARS_MAX);
        let stated = score["baseScore"]
            .as_f64()
            .or_else(|| raw(&score["baseScore"]).parse().ok())
            .filter(|it| (0.0..=10.0).contains(it));
        // A 0 next to a vector with an impact is a template's placeholder.
        let positive = stated.filter(|score| *score > 0.0);
        Some((positive.or_else(|| base_score(&vector)).or(stated)?, vector))
    });
    scored.max_by(|one, other| one.0.total_cmp(&other.0))
}

/// `None` unless it has each base metric once. Metrics of threat and environment are ignored.
pub(super) fn base_score(vector: &str) -> Option<f64> {
    let vector = vector.trim_matches(['(', ')', ' ']);
    let (prefix, names) = match vector.split('/').next()? {
        prefix @ "CVSS:4.0" => (Some(prefix), "AV AC AT PR UI VC VI VA SC SI SA"),
        prefix @ ("CVSS:3.0" | "CVSS:3.1") => (Some(prefix), "AV AC PR UI S C I A"),
        _ => (None, "AV AC Au C I A"),
    };
    let mut base = Vec::from_iter(prefix);
    for name in names.split(' ') {
        let mut found = vector
            .split('/')
            .filter(|metric| metric.split(':').next() == Some(name));
        base.push(found.next().filter(|_| found.next().is_none())?);
    }
    let score = base.join("/").parse::<Cvss>().ok()?.score();
    Some((score * 10.0).round() / 10.0)
}
