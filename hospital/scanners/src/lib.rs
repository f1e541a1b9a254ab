//! Works with the hospital's vulnerability scanner (ADR 0123). No network, and no files.
//!
//! [`report`] reduces a report of any size to the results that the collector stores. [`exclusions`]
//! lists the addresses that a scanner must not touch.
//!
//! # Where to change what
//!
//! * What is read of a report: `report/nessus.rs`, `report/greenbone.rs`, `report/qualys.rs`
//! * Which format a file has: `report/format.rs`
//! * The spellings of times: `report/times.rs`
//! * Which addresses are excluded: `exclusions/list.rs`
//! * How a scanner takes them: `exclusions/format.rs`

pub mod exclusions;
pub mod limits;
pub mod report;
#[doc(hidden)]
pub mod testing;
