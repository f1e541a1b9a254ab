//! What ends the findings about support. An emptied or vaguer declaration does not.

use common::status::Status;
use inventory::Row;

use super::case::Case;
use crate::evaluation::rule::Rule;
use crate::evaluation::support::{Part, Phase};

pub(super) fn has_ended(rule: Rule, case: &Case<'_>, row: &Row) -> Status {
    let part = Part::ALL
        .into_iter()
        .find(|part| case.subject.starts_with(part.prefix()));
    let Some(support) = part.and_then(|part| part.support(case.input, row)) else {
        return Status::unknown("its end of support is no longer known");
    };

    let why = support.why;
    match support.phase {
        Phase::Supported => Status::observed_now(format!("It is supported: {why}.")),
        Phase::Unclear if rule != Rule::UnclearSystem => Status::unknown(why),
        Phase::Ended | Phase::Ending | Phase::Unclear => {
            Status::observed_now(format!("It has moved to another finding: {why}."))
        }
    }
}

#[cfg(test)]
mod tests {
    use common::time::DAY_MS;
    use inventory::Field::{self, EndOfSupport, OperatingSystem};

    use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved};

    /// Its day is 2024-10-04.
    fn site_with(field: Field, value: &str) -> Site {
        let mut site = Site::default();
        site.controls.has_device_documents = true;
        site.enroll("ct-1", "Lumera", "1")
            .declared
            .set(field, value);
        site.evaluate();
        site
    }

    fn found(site: &Site) -> String {
        let all = site.register.entries.values().map(|entry| &entry.finding);
        Vec::from_iter(all.map(|it| format!("{} {}", it.rule, it.worst))).join(", ")
    }

    #[test]
    fn support_is_a_finding_a_notice_a_question_or_unknown() {
        for (field, value, expected, unknown) in [
            (OperatingSystem, "XPe SP3", "end-of-support high", 0),
            (OperatingSystem, "Win7 Emb.", "end-of-support high", 0),
            (OperatingSystem, "Ubuntu 20.04", "support-ending low", 0),
            (OperatingSystem, "Windows 10", "unclear-system ask", 1),
            (OperatingSystem, "Windows 10 LTSC 2019", "", 0),
            (OperatingSystem, "VxWorks", "", 1),
            (EndOfSupport, "2024-10-03", "end-of-support high", 1),
            (EndOfSupport, "2025-10-04", "support-ending low", 1),
            (EndOfSupport, "2025-10-05", "", 1),
        ] {
            let site = site_with(field, value);
            assert_eq!(found(&site), expected, "{value}");
            assert_eq!(
                site.register.totals.unknown_system_devices,
                Some(unknown),
                "{value}"
            );
        }
    }

    #[test]
    fn devices_of_unknown_support_are_named_with_their_system() {
        for (system, expected) in [
            ("", "none declared (ct-1)"),
            ("VxWorks", "\"VxWorks\" (ct-1)"),
        ] {
            let site = site_with(OperatingSystem, system);
            let notes = site.register.totals.missing_sources.join(" ");
            assert!(notes.contains(expected), "{notes}");
        }
    }

    #[test]
    fn a_notice_becomes_a_finding_after_the_last_day() {
        let mut site = site_with(EndOfSupport, "2024-10-04");
        site.elapsed_ms = DAY_MS;
        assert_resolved(&site.history(), "moved to another finding");
        assert_eq!(found(&site), "support-ending low, end-of-support high");
    }

    #[test]
    fn only_a_supported_system_resolves() {
        let history = |system: &str| {
            let mut site = site_with(OperatingSystem, "Windows XP");
            site.row("ct-1").declared.set(OperatingSystem, system);
            site.history()
        };

        for vague in ["", "proprietary", "Windows"] {
            assert_unresolved(&history(vague));
        }
        assert_resolved(&history("Windows 10 LTSC 2019"), "2029-01-09");
    }
}
