//! What a released collector answers about imported files and hosts.

/// The warning about a refused row. A released tool recognises it by its first word, and would
/// otherwise print the row twice.
#[must_use]
pub fn row_warning(line: u64, reason: &str) -> String {
    format!("line {line}: {reason}")
}

/// The positions of the warnings that are about refused rows.
#[must_use]
pub fn row_warnings(warnings: &[String]) -> Vec<u64> {
    (0..)
        .zip(warnings)
        .filter(|(_, warning)| warning.starts_with("line "))
        .map(|(position, _)| position)
        .collect()
}

/// Why a host is or may be a device, from its `evidence`.
#[must_use]
pub fn match_reason(evidence: &str) -> &str {
    evidence
        .split_once(": ")
        .map_or(evidence, |(_, reason)| reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_about_rows_are_found_among_others() {
        let warnings = [
            "line 4: `note` is no type of notice".to_owned(),
            "it is stored, but findings are out of date: see `ward collector status`".to_owned(),
            row_warning(9, "any reason"),
        ];
        assert_eq!(row_warnings(&warnings), [0, 2]);
    }

    #[test]
    fn the_reason_of_a_match_follows_the_device() {
        let evidence = "this may be ct-1: it had its IP address at another time";
        assert_eq!(
            match_reason(evidence),
            "it had its IP address at another time"
        );
    }
}
