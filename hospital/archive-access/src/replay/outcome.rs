//! What became of one message of a replay.

use serde::Serialize;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// With this answer, which has nothing of the message's content.
    Accepted(String),
    /// With this error answer.
    Refused(String),
    /// It was sent, and for this reason it is not known whether it was accepted.
    Unconfirmed(String),
    /// It was sent, and no answer is due.
    Unanswered,
    /// The same, and the receiver then reset the connection: it may not have read the message.
    Reset,
    LeftOut(Omission),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Omission {
    Order,
    Incomplete,
    NoAssociation,
    Answer,
    NoImage,
    Protocol,
    /// A part of a message that is too large for one object.
    TooLarge,
}

impl Outcome {
    /// Whether it stops the replay.
    pub fn is_failure(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::Unconfirmed(_))
    }

    /// Whether a message of the plan could not be sent. Other omissions are intended.
    pub fn is_unsendable(&self) -> bool {
        matches!(
            self,
            Self::LeftOut(Omission::Incomplete | Omission::NoAssociation)
        )
    }
}

impl Omission {
    pub fn why(self) -> &'static str {
        match self {
            Self::Order => "what may be an order is sent only with --include-orders",
            Self::Incomplete => "incomplete in the archive",
            Self::NoAssociation => "the association is not in the archive",
            Self::Answer => "answers of the device are not sent",
            Self::NoImage => "of DICOM only C-STORE is sent",
            Self::Protocol => "only HL7 and DICOM are sent",
            Self::TooLarge => {
                "parts of a message larger than 256 MiB, which cannot be replayed; get each with \
                 `ward archive get`"
            }
        }
    }
}
