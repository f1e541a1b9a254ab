//! How full the disks of a process are, and for how long they will last (ADR 0093).
//!
//! Nodes, gateways and the collector each have a [`DiskMonitor`]. Status, console, metrics and
//! findings all judge its reports by [`DiskReport::level`].

mod history;
mod monitor;
mod report;

pub use self::monitor::DiskMonitor;
pub use self::report::{DISK_REMEDY, DiskLevel, DiskReport};
