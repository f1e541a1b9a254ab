//! A protection that a device lacks by its maker's MDS2 form, weighted by the data that it handles.
//! A severity belongs to a whole finding, so each weight has its own subject.

use inventory::{Field, Mds2Answer, Row, is_sensitive};

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    if !input.controls.has_device_documents {
        return Vec::new();
    }
    let mut detections = Vec::new();
    for row in input.devices() {
        for question in QUESTIONS
            .iter()
            .filter(|it| it.answer(row) == Some(Mds2Answer::No))
        {
            let (severity, data) = question.weigh(row);
            let why = format!("its maker answers {} with no; {data}", question.number);
            detections.push(Detection {
                subject: format!("{}/{}", question.subject, severity.as_str()),
                ..detection(row, severity, (question.title, question.remedy), why)
            });
        }
    }
    detections
}

pub(in crate::evaluation) struct Question {
    /// In the form of 2019.
    pub(in crate::evaluation) number: &'static str,
    subject: &'static str,
    field: Field,
    title: &'static str,
    remedy: &'static str,
    with_sensitive_data: Severity,
    with_unknown_data: Severity,
}

impl Question {
    pub(in crate::evaluation) fn of_subject(subject: &str) -> Option<&'static Self> {
        let name = subject.split('/').next()?;
        QUESTIONS.iter().find(|it| it.subject == name)
    }

    pub(in crate::evaluation) fn answer(&self, row: &Row) -> Option<Mds2Answer> {
        let own = Mds2Answer::parse(row.declared.get(self.field));
        let of_model = Mds2Answer::parse(row.of_model(self.field));

        // A reference to notes is no better answer than the model's no.
        if own == Some(Mds2Answer::SeeNotes) && of_model == Some(Mds2Answer::No) {
            return of_model;
        }
        own.or(of_model)
    }

    /// The severity on this device, and the reason for it.
    pub(in crate::evaluation) fn weigh(&self, row: &Row) -> (Severity, &'static str) {
        let Some(has_sensitive_data) = is_sensitive(row.declared.get(Field::DataSensitivity))
        else {
            return (
                self.with_unknown_data,
                "Ward does not know how sensitive its data is",
            );
        };
        if has_sensitive_data {
            (self.with_sensitive_data, "it handles sensitive data")
        } else {
            (Severity::Low, "it handles no sensitive data")
        }
    }
}

static QUESTIONS: [Question; 2] = [
    Question {
        number: "STCF-1",
        subject: "encryption-at-rest",
        field: Field::EncryptionAtRest,
        title: "stored data cannot be encrypted",
        remedy: "Secure the device against theft, delete its data early, and erase its storage \
            before repair or disposal. If its maker adds encryption, declare that with \
            `ward device edit ID --encryption-at-rest yes`.",
        with_sensitive_data: Severity::High,
        with_unknown_data: Severity::Medium,
    },
    // Few devices have a second factor, so a higher severity would hide more urgent findings.
    Question {
        number: "PAUT-8",
        subject: "second-factor",
        field: Field::SecondFactor,
        title: "a login has no second factor",
        remedy: "Permit remote logins only through a host that requires a second factor. If its \
            maker adds one, declare that with `ward device edit ID --second-factor yes`.",
        with_sensitive_data: Severity::Medium,
        with_unknown_data: Severity::Low,
    },
];

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use inventory::Field;

    #[test]
    fn a_declared_no_is_weighted_by_the_data() {
        let declared = [
            ("ct-1", "no", "no", "Patient Data"),
            ("ct-2", "no", "see-notes", ""),
            ("ct-3", "no", "", "none"),
            ("ct-4", "yes", "n/a", "patient-data"),
        ];
        let rows = declared.map(|(id, encryption, factor, data)| {
            let mut row = device(id, |_| {});
            row.declared.set(Field::EncryptionAtRest, encryption);
            row.declared.set(Field::SecondFactor, factor);
            row.declared.set(Field::DataSensitivity, data);
            row
        });
        let snapshot = Snapshot {
            rows: rows.into(),
            ..Snapshot::default()
        };
        let controls = Controls {
            has_device_documents: true,
            ..Controls::default()
        };
        let found = detect_with(Rule::Mds2, &snapshot, &controls);
        let found: Vec<_> = found.iter().filter_map(|it| it.split(':').next()).collect();
        let expected = [
            "ct-1 encryption-at-rest/high high",
            "ct-1 second-factor/medium medium",
            "ct-2 encryption-at-rest/medium medium",
            "ct-3 encryption-at-rest/low low",
        ];
        assert_eq!(found, expected);
        assert_eq!(detect_in(Rule::Mds2, &snapshot), [""; 0]);
    }
}
