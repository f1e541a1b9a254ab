//! The body of a document of the kind `decision`. Readers ignore fields that they lack.

use std::fmt;

use collector_api::v1::{DecisionInForce, ListedProduct};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// What a person decided about one finding. It names rule and subject, not the finding's number,
/// so it also applies after the collector's store was lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    pub outcome: Outcome,
    /// The finding's title, for whoever approves or audits the decision.
    pub title: String,
    /// When an acceptance ends, in RFC 3339.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub until: String,
    pub owner: String,
    pub reason: String,
    pub rule: String,
    /// The finding's subject, or the id of its advisory.
    pub subject: String,
    /// Those of the advisory that were known. It does not apply to a device that has another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vulnerabilities: Vec<String>,
    pub targets: Vec<Target>,
    /// Of a standing answer and its withdrawal. Their subject is the id of this product.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product: Option<StandingProduct>,
}

/// A product as advisories name it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingProduct {
    /// May be empty.
    pub vendor: String,
    pub name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Accepted,
    /// The answer to a question: the advisory affects the devices.
    Affected,
    NotAffected,
    /// The answer to a question: the advisory is not about this model, whatever its version.
    AnotherProduct,
    /// Earlier decisions no longer apply.
    Withdrawn,
}

/// Devices with one software version, or with any.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    /// The version; empty for devices whose version is not known.
    pub version: String,
    /// In place of the version: the digest of the advisory and of the model's names (ADR 0104).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub match_digest: Option<String>,
    #[serde(flatten)]
    pub who: Who,
}

/// Which devices a decision is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Who {
    /// These, if they were enrolled before the decision.
    Devices(Vec<String>),
    /// All with this fingerprint and without a model, later ones too. Several models may share a
    /// fingerprint.
    Class(String),
    /// All of this model, later ones too.
    Model { vendor: String, model: String },
}

impl Decision {
    /// A standing answer or its withdrawal, without owner and reason.
    pub(crate) fn standing(product: &StandingProduct, members: &[&Who], outcome: Outcome) -> Self {
        let targets = members.iter().map(|who| Target {
            version: String::new(),
            match_digest: Some(String::new()),
            who: Who::clone(who),
        });
        Self {
            outcome,
            title: product.to_string(),
            until: String::new(),
            owner: String::new(),
            reason: String::new(),
            rule: STANDING.to_owned(),
            subject: product.id(),
            vulnerabilities: Vec::new(),
            targets: targets.collect(),
            product: Some(product.clone()),
        }
    }

    /// When it ends, in milliseconds since 1970; 0 if it has no readable end.
    #[must_use]
    pub fn until_ms(&self) -> u64 {
        common::time::parse_rfc3339(&self.until).unwrap_or(0)
    }
}

impl StandingProduct {
    pub(crate) fn of(listed: &ListedProduct) -> Self {
        Self {
            vendor: listed.vendor.clone(),
            name: listed.name.clone(),
        }
    }

    /// Such as `S-3fa9c1d207be`. Case, blanks, punctuation and legal forms do not change it.
    #[must_use]
    pub fn id(&self) -> String {
        let name = self.name.to_lowercase();
        let name = name.replace(
            |letter: char| !letter.is_alphanumeric() && letter != '+',
            "",
        );
        let key = format!("{}\n{name}", advisories::maker_key(&self.vendor));
        let sum = digest(&SHA256, key.as_bytes());
        format!("S-{}", hex::encode(&sum.as_ref()[..ID_BYTES]))
    }
}

impl fmt::Display for StandingProduct {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.vendor {
            "" => out.write_str(&self.name),
            vendor => write!(out, "{} of {vendor}", self.name),
        }
    }
}

impl Outcome {
    /// Whether a decision in force has this outcome.
    pub(crate) fn is_of(self, decision: &DecisionInForce) -> bool {
        decision.outcome == self.as_str()
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Affected => "affected",
            Self::NotAffected => "not_affected",
            Self::AnotherProduct => "another_product",
            Self::Withdrawn => "withdrawn",
        }
    }
}

/// The rules of the questions that a declaration answers, and no decision.
pub(crate) const UNCLEAR_SYSTEM: &str = "unclear-system";
pub(crate) const UNNAMED_MODEL: &str = "unnamed-model";

/// What a standing answer has in place of a rule.
pub(crate) const STANDING: &str = "standing-answer";

const ID_BYTES: usize = 6;
