//! Scenarios of backups, restores, seals and destruction, with the commands that operators type.
//! `tests/recovery.rs` runs them small.

pub mod backup_size;
pub mod carving;
pub mod cold_start;
mod gateway;
mod host;
mod nodes;
mod operator;
pub mod power_cuts;
pub mod worst_day;

/// Receives a line for each step or figure.
pub type Progress<'a> = &'a mut dyn FnMut(&str);
