//! What vulnerability scanners have found (ADR 0123).
//!
//! A [`ScannedHost`] belongs to the device that it was at the time of its scan. A
//! [`Host`](crate::host::Host) does not: that stands for an address, whoever has it.

mod coverage;
mod record;
mod result;
mod scans;

pub use self::coverage::{Coverage, Gap};
pub use self::record::{Comparison, Key, Owner, ScannedHost};
pub use self::result::{CheckResult, Conditions, Ending};
pub use self::scans::{Check, DeclaredAddress, Scans};
