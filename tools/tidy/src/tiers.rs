//! The reason in a test's `#[ignore]` puts it into a tier (ADR 0064). `.ci/tiers.py` selects by
//! these reasons, so there are no others.

use crate::Violation;
use crate::tree::File;

const REASONS: [&str; 7] = [
    "ci: real processes",
    "ci: needs another program",
    "ci: needs root",
    "ci: slow",
    "ci, alone: loads the machine",
    "release-check: other versions",
    "release-check: measurement",
];

/// Finds tests that are ignored and in no tier.
pub fn check(files: &[File]) -> Vec<Violation> {
    let known = REASONS.map(|reason| format!("#[ignore = {reason:?}]"));
    let mut violations = Vec::new();

    for file in files.iter().filter(|file| file.is_rust()) {
        for (number, line) in (1..).zip(file.text.lines().map(str::trim)) {
            if line.starts_with("#[ignore") && !known.iter().any(|attribute| attribute == line) {
                let message = format!("give one of these reasons: {REASONS:?}");
                violations.push(Violation::new(&file.path, number, message));
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_names_a_tier() {
        for (line, violations) in [
            ("    #[ignore = \"ci: slow\"]", 0),
            ("    #[ignore = \"fails now and then\"]", 1),
            ("#[ignore = \"release-check: later\"]", 1),
            ("#[ignore]", 1),
        ] {
            let found = check(&[File::new("a/tests/b.rs", line)]);
            assert_eq!(found.len(), violations, "{line}");
        }
    }
}
