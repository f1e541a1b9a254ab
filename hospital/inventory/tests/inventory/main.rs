//! Tests of the inventory on snapshots that are made in memory.

#![expect(clippy::unwrap_used, reason = "a test that panics has failed")]

mod classes;
mod diagnoses;
mod exports;
mod imports;
mod macs;
mod meanings;
mod models;
mod past_ward;
mod paths;
mod protocols;
mod rows;
mod saved_lists;
mod verdicts;
