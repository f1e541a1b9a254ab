//! Sends archived HL7 messages or DICOM images of a device again.
//!
//! The [`Plan`] is made of labels, which need no key: a replay that is declined leaves no record,
//! unless it has searched for a patient. A [`Sender`] then lists the objects again and opens each,
//! which the KMS must permit and record, before `hl7` or `dicom` sends it over a `connection`.

mod answers;
mod connection;
mod dicom;
mod error;
mod hl7;
mod options;
mod outcome;
mod plan;
mod sender;

pub use self::connection::{Connection, Receiver, TlsClient};
pub use self::error::{DateProblem, ReplayError, SendError};
pub use self::options::{Options, Part};
pub use self::outcome::{Omission, Outcome};
pub use self::plan::{Counts, Plan, Summary};
pub use self::sender::{Planned, Sender};
