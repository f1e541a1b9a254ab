//! Code, HELP texts, alert rules and dashboard name the same metrics.

use std::collections::BTreeSet;

use crate::Violation;
use crate::tree::File;

/// The HELP texts of each kind of process, with the crates whose metrics it serves.
const TEXTS: [(&str, &[&str]); 3] = [
    (
        "kms-server/src/node/pages/metrics.txt",
        &["kms-server", DISKS, VERSIONS],
    ),
    (
        "gateway-proxy/src/process/metrics.txt",
        &["gateway-proxy", "libs/archive", DISKS, VERSIONS],
    ),
    (
        "collector/src/process/metrics.txt",
        &["collector", DISKS, VERSIONS],
    ),
];

/// The metrics of disks, which every process serves.
const DISKS: &str = "libs/common/src/disk";
/// The same for the metrics of its program.
const VERSIONS: &str = "libs/common/src/version.rs";

const RULES: &str = "deploy/monitoring/ward.rules.yml";
const RULE_TESTS: &str = "deploy/monitoring/ward.rules.test.yml";

/// Finds metrics without a text, names without a metric, and alerts without a test.
pub fn check(files: &[File]) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut known = BTreeSet::new();
    for (path, crates) in TEXTS {
        let described = lines(files, path).filter_map(|(at, line)| {
            let name = line.split_once(' ')?.0;
            name.starts_with(PREFIX).then_some((at, name))
        });
        let described: Vec<_> = described.collect();
        let mut recorded = BTreeSet::new();
        let sources = files
            .iter()
            .filter(|it| crates.iter().any(|folder| it.path.starts_with(folder)));
        for file in sources.filter(|it| it.is_rust() && !it.is_test()) {
            for (at, name) in literals(&file.text) {
                if recorded.insert(name) && !described.iter().any(|(_, it)| *it == name) {
                    let message = format!("give {name} a HELP text in {path}");
                    violations.push(Violation::new(&file.path, at, message));
                }
            }
        }
        for (at, name) in described.iter().filter(|(_, it)| !recorded.contains(it)) {
            let message = format!("no code records {name}; remove its line");
            violations.push(Violation::new(path, *at, message));
        }
        known.extend(recorded);
    }
    violations.extend(unknown_names(files, &known));
    violations.extend(untested_alerts(files));
    violations
}

fn unknown_names(files: &[File], known: &BTreeSet<&str>) -> Vec<Violation> {
    let is_known = |name: &str| {
        let suffixes = ["", "_bucket", "_sum", "_count"].into_iter();
        let mut bare = suffixes.filter_map(|suffix| name.strip_suffix(suffix));
        bare.any(|name| known.contains(name))
    };
    let mut violations = Vec::new();
    for file in files
        .iter()
        .filter(|it| it.path.starts_with("deploy/monitoring/"))
    {
        for (at, line) in (1..).zip(file.text.lines()) {
            for name in names(line).filter(|name| !is_known(name)) {
                violations.push(Violation::new(
                    &file.path,
                    at,
                    format!("no code records {name}"),
                ));
            }
        }
    }
    violations
}

fn untested_alerts(files: &[File]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (at, line) in lines(files, RULES) {
        if let Some((_, alert)) = line.split_once("- alert: ")
            && !lines(files, RULE_TESTS).any(|(_, it)| it.contains(&format!("\"{alert}\"")))
        {
            violations.push(Violation::new(
                RULES,
                at,
                format!("let {alert} fire in {RULE_TESTS}"),
            ));
        }
    }
    violations
}

/// The string literals that are names of metrics, with their lines.
fn literals(source: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1..).zip(source.lines());
    lines.flat_map(|(at, line)| {
        // With a colon it is a key of JSON.
        let is_literal = move |name: &&str| {
            line.contains(&format!("\"{name}\"")) && !line.contains(&format!("\"{name}\":"))
        };
        names(line).filter(is_literal).map(move |name| (at, name))
    })
}

fn names(line: &str) -> impl Iterator<Item = &str> {
    let terms = line.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    terms.filter(|term| term.starts_with(PREFIX) && !term.ends_with('_'))
}

fn lines<'a>(files: &'a [File], path: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
    let found = files.iter().filter(move |file| file.path == path);
    found.flat_map(|file| (1..).zip(file.text.lines()))
}

const PREFIX: &str = "ward_";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_disagreement_is_found() {
        let files = [
            File::new(
                "libs/archive/src/a.rs",
                "gauge!(\"ward_a\");\ngauge!(\"ward_b\");",
            ),
            File::new(TEXTS[1].0, "ward_a Text.\nward_c Text."),
            File::new(RULES, "- alert: A\n  expr: ward_a_count > ward_d"),
        ];
        let found = check(&files);
        let expected = [
            "give ward_b a HELP text",
            "no code records ward_c",
            "no code records ward_d",
            "let A fire",
        ];
        assert_eq!(found.len(), expected.len(), "{found:?}");
        for (violation, message) in found.iter().zip(expected) {
            assert!(violation.message.starts_with(message), "{violation}");
        }
    }
}
