//! The code of a negative answer, and what the protocol's standard calls it. The text that a server
//! adds is not read: it can name a patient.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rejection {
    /// MSA-1, or `NAK` of MLLP release 2.
    Hl7(&'static str),
    /// Source and reason of an A-ASSOCIATE-RJ (PS3.8, 9.3.4).
    DicomAssociation(u8, u8),
    /// An A-ASSOCIATE-AC that accepts no presentation context.
    DicomContexts,
    /// An A-ABORT in place of an answer.
    DicomAbort,
    /// The status of a response (PS3.7, annex C).
    DicomStatus(u16),
    /// The packet and its return or reason code.
    Mqtt(&'static str, u8),
    /// The status.
    Http(u16),
    /// A NAK.
    Astm,
    /// A transfer that its sender has ended after a NAK.
    AstmTransfer,
}

impl Rejection {
    /// Whether it is a normal step when an acceptance follows at once: a request for credentials,
    /// or for the repetition of a frame.
    #[must_use]
    pub fn is_provisional(self) -> bool {
        matches!(self, Self::Http(401 | 407) | Self::Astm)
    }

    fn meaning(self) -> Option<&'static str> {
        match self {
            Self::Hl7("AE") => Some("application error"),
            Self::Hl7("AR") => Some("application reject"),
            Self::Hl7("CE") => Some("commit error"),
            Self::Hl7("CR") => Some("commit reject"),
            Self::DicomAssociation(1, 2) => Some("application context not supported"),
            Self::DicomAssociation(1, 3) => Some("calling AE title not recognized"),
            Self::DicomAssociation(1, 7) => Some("called AE title not recognized"),
            Self::DicomAssociation(3, 1) => Some("temporary congestion"),
            Self::DicomAssociation(3, 2) => Some("local limit exceeded"),
            Self::DicomContexts => Some("no presentation context accepted"),
            Self::DicomStatus(0x0110) => Some("processing failure"),
            Self::DicomStatus(0x0122) => Some("SOP class not supported"),
            Self::DicomStatus(0xa700..=0xa7ff) => Some("out of resources"),
            Self::DicomStatus(0xa801) => Some("move destination unknown"),
            Self::Mqtt(_, 3 | 0x88) => Some("server unavailable"),
            Self::Mqtt(_, 4 | 0x86) => Some("bad user name or password"),
            Self::Mqtt(_, 5 | 0x87) | Self::DicomStatus(0x0124) => Some("not authorized"),
            Self::Mqtt(_, 0x8e) => Some("another client has the same id"),
            Self::AstmTransfer => Some("transfer abandoned"),
            Self::Hl7(_)
            | Self::DicomAssociation(..)
            | Self::DicomAbort
            | Self::DicomStatus(_)
            | Self::Mqtt(..)
            | Self::Http(_)
            | Self::Astm => None,
        }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hl7(code) => write!(out, "HL7 {code}"),
            Self::DicomAssociation(source, reason) => {
                write!(out, "DICOM A-ASSOCIATE-RJ {source}/{reason}")
            }
            Self::DicomContexts => out.write_str("DICOM A-ASSOCIATE-AC"),
            Self::DicomAbort => out.write_str("DICOM A-ABORT"),
            Self::DicomStatus(status) => write!(out, "DICOM status {status:04X}"),
            Self::Mqtt(packet, code) => write!(out, "MQTT {packet} {code}"),
            Self::Http(status) => write!(out, "HTTP {status}"),
            Self::Astm | Self::AstmTransfer => out.write_str("ASTM NAK"),
        }?;
        self.meaning()
            .map_or(Ok(()), |meaning| write!(out, ", {meaning}"))
    }
}
