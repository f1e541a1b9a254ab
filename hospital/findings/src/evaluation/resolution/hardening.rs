//! What ends the findings about old passwords and about answers of the MDS2 form.

use common::status::Status;
use inventory::{Mds2Answer, Row};

use super::case::Case;
use crate::evaluation::rules::mds2::Question;
use crate::evaluation::rules::old_password::{Age, oldest};

pub(super) fn old_password(case: &Case<'_>, row: &Row) -> Status {
    let controls = case.input.controls;
    if controls.secrets.is_none() || !controls.has_device_documents {
        return Status::unknown("the collector cannot read the ages of passwords, or their rules");
    }
    match oldest(case.input, row) {
        Some(Age::Permitted) => Status::observed_now("No stored password is older than its rule."),
        Some(Age::Unknown | Age::Overdue) | None => {
            Status::unknown("no recent password is confirmed to be in use")
        }
    }
}

pub(super) fn mds2(case: &Case<'_>, row: &Row) -> Status {
    if !case.input.controls.has_device_documents {
        return Status::unknown("the collector cannot read the answers of the MDS2 form");
    }
    let Some(question) = Question::of_subject(case.subject) else {
        return Status::unknown("this version of the collector does not have its question");
    };
    let number = question.number;
    match question.answer(row) {
        Some(answer @ (Mds2Answer::Yes | Mds2Answer::NotApplicable)) => Status::observed_now(
            format!("The declared answer to {number} is {}.", answer.as_str()),
        ),
        // The rule detects every no, so it has this one under another subject.
        Some(Mds2Answer::No) => {
            let (severity, data) = question.weigh(row);
            let severity = severity.as_str();
            Status::observed_now(format!("It has moved to the {severity} finding: {data}."))
        }
        Some(Mds2Answer::SeeNotes) | None => {
            Status::unknown(format!("neither yes nor n/a is declared for {number}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use inventory::Field;

    use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved, device};

    fn declare(site: &mut Site, answer: &str) -> String {
        let mut row = device("ct-1", |_| {});
        row.declared.set(Field::SecondFactor, answer);
        site.history_of(row)
    }

    fn with_finding() -> Site {
        let mut site = Site::default();
        site.controls.has_device_documents = true;
        assert!(declare(&mut site, "no").contains("ct-1"));
        site
    }

    #[test]
    fn each_weight_is_a_finding_between_which_a_device_moves() {
        let mut site = Site::default();
        site.controls.has_device_documents = true;
        for (id, data) in [("ct-1", "patient-data"), ("ct-2", "")] {
            let mut row = device(id, |_| {});
            row.declared.set(Field::EncryptionAtRest, "no");
            row.declared.set(Field::DataSensitivity, data);
            site.snapshot.rows.push(row);
        }
        site.evaluate();
        site.row("ct-1").declared.set(Field::EncryptionAtRest, "");
        assert_unresolved(&site.history());
        let entries = site.register.entries.values();
        let entries = entries.filter(|it| it.finding.rule == "mds2");
        let severities: Vec<_> = entries.map(|it| it.finding.severity.as_str()).collect();
        assert_eq!(severities, ["high", "medium"]);

        site.row("ct-2").declared.set(Field::DataSensitivity, "PHI");
        let history = site.history();
        assert_resolved(&history, "moved to the high finding");
        let mut entries = site.register.entries.values();
        let high = entries.find(|it| it.finding.subject == "encryption-at-rest/high");
        assert_eq!(high.unwrap().occurrences.len(), 2, "{history}");
    }

    #[test]
    fn only_a_declared_yes_or_not_applicable_resolves() {
        for answer in ["", "See Notes"] {
            assert_unresolved(&declare(&mut with_finding(), answer));
        }
        for answer in ["yes", "n/a"] {
            assert_resolved(&declare(&mut with_finding(), answer), answer);
        }
        let mut site = with_finding();
        site.controls.has_device_documents = false;
        assert_unresolved(&declare(&mut site, "yes"));
    }
}
