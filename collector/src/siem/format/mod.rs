//! Turns a record into one line of OCSF, CEF or ATNA, of bounded size.

mod atna;
mod atna_codes;
mod budget;
mod cef;
mod ocsf;
mod ocsf_finding;
mod summary;

use serde::{Deserialize, Serialize};

use self::budget::Budget;
use self::summary::Summary;
use super::limits::RECORD_BYTES_MAX;
use super::record::Record;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Format {
    /// JSON by the Open Cybersecurity Schema Framework 1.8.
    Ocsf,
    /// ArcSight's Common Event Format, version 0.
    Cef,
    /// The XML of IHE's Audit Trail and Node Authentication (DICOM PS3.15 A.5).
    Atna,
}

impl Format {
    /// The record as one line without control characters, of at most 7 600 bytes. Texts and lists
    /// are cut as far as that needs, and the line is then marked as truncated.
    #[must_use]
    pub fn render(self, record: &Record) -> String {
        self.render_within(record, RECORD_BYTES_MAX)
    }

    /// As [`Self::render`], with another limit of at least 1 900 bytes.
    #[must_use]
    pub fn render_within(self, record: &Record, bytes_max: usize) -> String {
        let summary = Summary::of(record);
        let mut line = String::new();
        for budget in Budget::descending() {
            line = match self {
                Self::Ocsf => ocsf::render(record, &summary, &budget),
                Self::Cef => cef::render(record, &summary, &budget),
                Self::Atna => atna::render(record, &summary, &budget),
            };
            if line.len() <= bytes_max {
                break;
            }
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use collector_api::v1::{Finding, FindingChange};

    use super::*;

    #[test]
    fn an_unrated_finding_is_not_sent_as_medium() {
        for (severity, ocsf, cef) in [("unrated", 0, "Unknown"), ("medium", 3, "5")] {
            let record = Record::change(FindingChange {
                finding: Some(Finding {
                    severity: severity.to_owned(),
                    ..Finding::default()
                }),
                ..FindingChange::default()
            });
            let json: serde_json::Value = Format::Ocsf.render(&record).parse().unwrap();
            assert_eq!(json["severity_id"], ocsf);
            assert_eq!(Format::Cef.render(&record).split('|').nth(6), Some(cef));
            assert_eq!(Format::Atna.render(&record).contains("unrated"), ocsf == 0);
        }
    }
}
