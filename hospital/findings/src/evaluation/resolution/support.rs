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
    use inventory::Profile;
    use serde_json::json;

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

    /// A device and its model, each with a value of one field.
    fn site_with_model(field: Field, own: &str, of_model: &str) -> Site {
        let mut site = Site::default();
        site.controls.has_device_documents = true;
        let profile = json!({"vendor": "Norvane", "model": "Lumera", field.as_str(): of_model});
        let profile: Profile = serde_json::from_value(profile).unwrap();

        let row = site.enroll("ct-1", "Lumera", "1");
        row.declared.set(field, own);
        row.profile = Some(profile.into());
        site.evaluate();
        site
    }

    #[test]
    fn a_system_that_is_not_understood_is_no_better_than_that_of_the_model() {
        for (own, of_model, expected, unknown) in [
            ("embedded", "Windows XP", "end-of-support high", 0),
            ("Windows", "Windows XP", "end-of-support high", 0),
            ("embedded", "Windows 10 LTSC 2019", "", 1),
            ("Windows", "Windows 10 LTSC 2019", "unclear-system ask", 1),
            ("Windows 10 LTSC 2019", "Windows XP", "", 0),
        ] {
            let site = site_with_model(OperatingSystem, own, of_model);
            assert_eq!(found(&site), expected, "{own}, {of_model}");
            assert_eq!(site.register.totals.unknown_system_devices, Some(unknown));
        }
    }

    #[test]
    fn a_later_end_than_that_of_the_model_counts_once_it_is_confirmed() {
        let mut site = site_with_model(EndOfSupport, "2099-12-31", "2020-01-01");
        assert_eq!(found(&site), "end-of-support high");

        site.row("ct-1").declared.confirm_end_of_support();
        assert_resolved(&site.history(), "2099-12-31");

        site.row("ct-1").declared.set(EndOfSupport, "2098-12-31");
        assert!(site.history().contains("reopened"));
    }

    #[test]
    fn only_a_system_without_support_has_the_exploited_weaknesses_of_its_family() {
        let entry = json!({"cveID": "CVE-2017-0144", "dateAdded": "2022-02-10",
                           "vendorProject": "Microsoft", "product": "SMBv1"});
        let catalog = json!({"catalogVersion": "2024.01.02", "count": 1,
                             "dateReleased": "2024-01-02T00:00:00Z", "vulnerabilities": [entry]});

        for (system, expected, exploited, unchecked) in [
            ("Windows XP", "end-of-support KEV", 1, 0),
            ("Ubuntu 14.04", "end-of-support high", 0, 1),
            ("Windows 10 LTSC 2019", "", 0, 1),
        ] {
            let mut site = site_with(OperatingSystem, system);
            site.add(&catalog.to_string());
            site.evaluate();

            let totals = &site.register.totals;
            assert_eq!(found(&site), expected, "{system}");
            assert_eq!(totals.exploited_devices, exploited, "{system}");
            assert_eq!(totals.unchecked_system_devices, Some(unchecked), "{system}");
        }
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
