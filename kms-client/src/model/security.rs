//! What one person or one copied file can do to a cluster.

use serde::Serialize;
use ward_proto::v1;

/// The weaknesses of an installation, as its own policies and nodes show them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecurityReview {
    /// Empty only if every check was made and found nothing.
    pub warnings: Vec<SecurityWarning>,
    /// Empty if the caller may not list identities, or the review is unknown.
    pub administrators: Vec<Administrator>,
}

/// One weakness, or one check that could not be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SecurityWarning {
    /// Names the weakness in every version, such as `alone-policies`. Those that begin with
    /// `alone-` say what one person can do without a second one.
    pub id: String,
    /// A whole sentence for people.
    pub text: String,
    /// A whole sentence that says what to do.
    pub remedy: String,
    /// Whether the check could not be made.
    pub unknown: bool,
    /// Whether the site has accepted this risk, with `ward harden --sole-administrator`.
    pub accepted: bool,
}

/// An administrator, and who could approve their requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Administrator {
    /// The operator's id.
    pub id: String,
    /// The operators who may approve, and neither invited this one nor were invited by them.
    pub approvers: Vec<String>,
}

impl SecurityWarning {
    /// Whether it says what one person can do without a second one.
    #[must_use]
    pub fn is_about_one_person(&self) -> bool {
        self.id.starts_with("alone-")
    }

    pub(crate) fn from_wire(warning: v1::SecurityWarning) -> Self {
        Self {
            id: warning.id,
            text: warning.text,
            remedy: warning.remedy,
            unknown: warning.unknown,
            accepted: false,
        }
    }
}

impl SecurityReview {
    /// Reads a node's answer. One without a review is no good news.
    pub(crate) fn from_wire(review: Option<v1::SecurityReview>) -> Self {
        let review = review.unwrap_or_else(|| v1::SecurityReview {
            warnings: vec![v1::SecurityWarning {
                id: "review-unknown".to_owned(),
                text: "It is unknown what one person can do alone.".to_owned(),
                remedy: "Ask as an operator, when all nodes are upgraded and unsealed.".to_owned(),
                unknown: true,
            }],
            ..v1::SecurityReview::default()
        });
        let warnings = review.warnings.into_iter().map(|warning| {
            let accepted = review.accepted_ids.contains(&warning.id);
            SecurityWarning {
                accepted,
                ..SecurityWarning::from_wire(warning)
            }
        });
        let administrators = review
            .administrators
            .into_iter()
            .map(|operator| Administrator {
                id: operator.id,
                approvers: operator.approvers,
            });
        Self {
            warnings: warnings.collect(),
            administrators: administrators.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_without_a_review_is_unknown() {
        let warnings = SecurityReview::from_wire(None).warnings;
        assert!(matches!(&warnings[..], [only] if only.unknown));
    }
}
