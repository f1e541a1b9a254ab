//! What is decided about, and what comes of it. Made by the protocols' grammars, judged by
//! [`Rules`](crate::rules::Rules).

use std::fmt;

use crate::path::Method;

/// What a device requests. It borrows from the device's own bytes: only its [`class`](Self::class)
/// may be logged.
#[derive(Clone, PartialEq, Eq)]
pub enum ProtocolRequest<'a> {
    Message {
        /// Its code and trigger event, such as `ORU^R01`.
        kind: String,
    },
    /// A DICOM association. The titles are as archives list them, or empty.
    Association {
        /// The application that gets the request.
        called: String,
        /// The application that makes it.
        calling: String,
    },
    Command {
        /// Such as `C-STORE-RQ`.
        name: &'static str,
        /// The UID of what it is about.
        sop_class: String,
    },
    /// An MQTT connection with a last will, which the broker publishes.
    Will {
        topic: &'a str,
    },
    Publish {
        topic: &'a str,
    },
    /// MQTT subscriptions, all those of one packet.
    Subscribe {
        filters: Vec<&'a str>,
    },
    Request {
        /// As it was written.
        method: &'a str,
        /// Without the query.
        path: &'a str,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FilterDecision {
    Allowed,
    /// This rule does not cover it.
    Refused(Rule),
}

/// A rule of a route, named as in the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Rule {
    Hl7,
    CallingAe,
    CalledAe,
    SopClasses,
    MqttPublish,
    MqttSubscribe,
    Http,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ViolationReason {
    /// This rule does not permit the request.
    Rule(Rule),
    /// It is not what the protocol allows, or could be read in two ways.
    Malformed,
    /// It is longer than what is held until it can be decided.
    TooLarge,
    /// The flows of the device hold too much already.
    BufferFull,
    /// The grammar has a bug.
    Bug,
}

/// What was refused, and why, without any data of a patient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilterViolation {
    pub reason: ViolationReason,
    /// What kind of unit it was, where that came to be known.
    pub class: Option<String>,
}

impl ProtocolRequest<'_> {
    /// The kind of message, for logs: never a topic, a path or a title, which devices choose
    /// freely.
    #[must_use]
    pub fn class(&self) -> String {
        match self {
            Self::Message { kind } => kind.clone(),
            Self::Association { .. } => "A-ASSOCIATE-RQ".into(),
            Self::Command { name, sop_class } => format!("{name} {sop_class}"),
            Self::Will { .. } => "CONNECT".into(),
            Self::Publish { .. } => "PUBLISH".into(),
            Self::Subscribe { .. } => "SUBSCRIBE".into(),
            Self::Request { method, .. } => {
                let known = Method::parse(method).name();
                known.unwrap_or("another method").into()
            }
        }
    }
}

impl Rule {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl ViolationReason {
    /// The reason as logs and metrics name it: the rule's name, or what was wrong.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Rule(rule) => rule.as_str(),
            Self::Malformed => "malformed",
            Self::TooLarge => "too_large",
            Self::BufferFull => "no_room",
            Self::Bug => "bug",
        }
    }
}

impl From<ViolationReason> for FilterViolation {
    /// For bytes whose class is unknown.
    fn from(reason: ViolationReason) -> Self {
        Self {
            reason,
            class: None,
        }
    }
}

/// Writes the format that [`ReportedViolation`] reads.
impl fmt::Display for FilterViolation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.class {
            Some(class) => write!(out, "{}: {class}", self.reason.as_str()),
            None => out.write_str(self.reason.as_str()),
        }
    }
}

/// A [`FilterViolation`] as gateways report it and the collector stores it: `REASON` or
/// `REASON: CLASS`, such as `sop_classes: C-FIND-RQ 1.2.840.10008.5.1.4.31`. The format is
/// released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportedViolation<'a> {
    /// The name of the reason, which may be one of a newer gateway.
    pub code: &'a str,
    /// `None` for input that was not understood.
    pub class: Option<&'a str>,
}

impl<'a> ReportedViolation<'a> {
    #[must_use]
    pub fn parse(detail: &'a str) -> Self {
        let (code, class) = detail.split_once(": ").unzip();
        Self {
            code: code.unwrap_or(detail),
            class,
        }
    }

    /// Returns `None` for a reason of a newer gateway.
    #[must_use]
    pub fn reason(self) -> Option<ViolationReason> {
        use ViolationReason::{BufferFull, Bug, Malformed, TooLarge};

        [Malformed, TooLarge, BufferFull, Bug]
            .into_iter()
            .find(|reason| reason.as_str() == self.code)
            .or_else(|| self.code.parse().ok().map(ViolationReason::Rule))
    }

    /// Returns whether the gateway could not check the message, whatever it contained.
    #[must_use]
    pub fn is_gateway_fault(self) -> bool {
        matches!(
            self.reason(),
            Some(ViolationReason::BufferFull | ViolationReason::Bug)
        )
    }

    /// Returns the kind of message as conversations list it, such as `C-FIND` or `ORU^R01`.
    #[must_use]
    pub fn message_kind(self) -> Option<&'a str> {
        let class = self.class?;
        Some(class.split_once("-RQ").map_or(class, |(kind, _)| kind))
    }

    /// Returns the HL7 type or SOP class that the rule lacks. The values of other rules are not
    /// reported, since devices choose them freely.
    #[must_use]
    pub fn missing_value(self) -> Option<&'a str> {
        let ViolationReason::Rule(Rule::Hl7 | Rule::SopClasses) = self.reason()? else {
            return None;
        };
        self.class?.rsplit(' ').next()
    }
}

/// Finds the requests of one protocol in the bytes of a device. Bytes that two servers could read
/// in two ways are malformed.
pub trait RequestParser: Send + Sync {
    /// Reads the next bytes, at least one; they begin where the last step ended. The result depends
    /// on the stream alone, not on how much of it has arrived.
    ///
    /// # Errors
    /// There is nothing in front that could pass.
    fn next<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop>;

    /// What was to be decided is allowed.
    fn allowed(&mut self) {}

    /// The server has sent this to the device.
    fn record_response(&mut self, bytes: &[u8]);

    /// The answer of the protocol for a refused request, if it has one and the device would
    /// understand it: not in the middle of another answer.
    fn refusal(&self, reason: ViolationReason) -> Option<Vec<u8>>;
}

/// What may pass next, whether all of it has come or not.
pub enum FilterStep<'a> {
    /// So many bytes.
    Pass(u64),
    /// So many, if this is allowed.
    Decide(ProtocolRequest<'a>, u64),
}

pub enum ParseStop {
    Short,
    /// They are none of the protocol's, or could be read in two ways.
    Malformed,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_is_read_as_it_was_written() {
        for (reason, class, detail) in [
            (
                ViolationReason::Rule(Rule::Hl7),
                Some("QRY^A19"),
                "hl7: QRY^A19",
            ),
            (ViolationReason::Malformed, None, "malformed"),
            (ViolationReason::TooLarge, None, "too_large"),
            (ViolationReason::BufferFull, None, "no_room"),
            (ViolationReason::Bug, None, "bug"),
        ] {
            let violation = FilterViolation {
                reason,
                class: class.map(str::to_owned),
            };
            assert_eq!(violation.to_string(), detail);

            let reported = ReportedViolation::parse(detail);
            assert_eq!((reported.reason(), reported.class), (Some(reason), class));
        }
    }

    #[test]
    fn a_violation_names_the_kind_and_the_missing_value() {
        for (detail, kind, value) in [
            ("sop_classes: C-FIND-RQ 1.2", Some("C-FIND"), Some("1.2")),
            ("hl7: QRY^A19", Some("QRY^A19"), Some("QRY^A19")),
            ("http: PUT", Some("PUT"), None),
            ("newer_rule: PUT", Some("PUT"), None),
            ("malformed", None, None),
        ] {
            let reported = ReportedViolation::parse(detail);
            assert_eq!(reported.message_kind(), kind);
            assert_eq!(reported.missing_value(), value);
        }
    }
}
