//! The base score of a vector of CVSS 2, 3 or 4.

use ::cvss::Cvss;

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
