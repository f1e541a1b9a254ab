//! The answer to "does it get through?".

use common::status::{Evidence, Status};
use common::time::rounded;
use serde::Serialize;

use super::advice::Advice;

/// One line why, and one what to do. Both may have text that a device chose.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnosis {
    pub cause: Cause,
    /// With the causes `refused` and `not_delivered`: the gateway's reason. Otherwise empty.
    pub reason: String,
    /// Why it does not get through, or that it does.
    pub why: String,
    pub advice: Advice,
    /// Good only with a recent positive answer of a server.
    pub status: Status,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// It does get through.
    None,
    NotEnrolled,
    /// It is revoked or retired.
    Revoked,
    /// It is restricted or isolated.
    Contained,
    /// A firewall filters it, although it may be life support and nobody has chosen that.
    CutOff,
    RouteFailed,
    /// A gateway has not applied its route yet.
    RoutePending,
    /// Its gateway has no contact with the cluster, or does not report.
    GatewayNotReporting,
    /// Its edge gateway serves no device, or no core gateway is left.
    GatewayFailed,
    Refused,
    /// All recent attempts on one of its routes have failed.
    NotDelivered,
    /// It is life support, and has sent nothing for several of its usual pauses.
    Quiet,
    /// It is absent as planned.
    Absent,
    NoRoute,
    /// The collector was not read.
    NotObserved,
    NeverSeen,
    /// It has always sent, and does not.
    Silent,
    /// It gets through, and is not archived.
    NotArchived,
    /// Its server rejects what it sends.
    Rejected,
    /// Its server has answered before, and does not.
    Unanswered,
    /// It has no recent traffic.
    Idle,
    /// It has recent traffic, and no positive answer, or its path has failed after the last.
    Unconfirmed,
}

impl Diagnosis {
    /// The only diagnosis with [`Cause::None`].
    pub(super) fn gets_through(evidence: Evidence, gateway: &str) -> Self {
        let seen = evidence.seen();
        let ago = rounded(evidence.age());
        let why = format!("gets through: {seen} {ago} ago, through {gateway}.");
        Self::new(Cause::None, why, Advice::default(), Status::Good(evidence))
    }

    /// For a caller that knows the segments' rules.
    #[must_use]
    pub fn cut_off(why: String, advice: String) -> Self {
        Self::bad(Cause::CutOff, why, advice)
    }

    /// Adds a check that could not be made. Bad news stays, and good news becomes unknown.
    pub fn add_unknown(&mut self, note: &str, advice: &str) {
        *self = if self.cause == Cause::None {
            Self::unknown(
                Cause::Unconfirmed,
                format!("{} {note}", self.why),
                advice.to_owned(),
            )
        } else {
            self.clone().with_note(note, advice.to_owned())
        };
    }

    pub(super) fn bad(cause: Cause, why: impl Into<String>, advice: impl Into<Advice>) -> Self {
        let why = why.into();
        let advice = advice.into();
        let status = Status::bad(&why, advice.to_string());
        Self::new(cause, why, advice, status)
    }

    pub(super) fn unknown(cause: Cause, why: impl Into<String>, advice: impl Into<Advice>) -> Self {
        let why = why.into();
        let status = Status::unknown(&why);
        Self::new(cause, why, advice.into(), status)
    }

    pub(super) fn with_note(mut self, note: &str, advice: impl Into<Advice>) -> Self {
        self.why = format!("{} {note}", self.why);
        self.with_advice(advice)
    }

    pub(super) fn with_advice(mut self, advice: impl Into<Advice>) -> Self {
        self.advice = self.advice.then(advice);
        self
    }

    fn new(cause: Cause, why: String, advice: Advice, status: Status) -> Self {
        Self {
            cause,
            reason: String::new(),
            why,
            advice,
            status,
        }
    }
}
