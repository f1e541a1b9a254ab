//! Alarms: a device behaves differently than it did.
//!
//! [`volume`] decides when traffic is unusual, and [`list`] which alarms of a device are new or
//! still open. The collector calls both while it stores a report. There is no I/O and no clock.
//!
//! # Where to change what
//!
//! * The limits above which an hour or a day is unusual: `volume/series.rs`
//! * Applying those limits to a table of past traffic: `volume/simulation.rs`

pub mod list;
pub mod volume;
