//! Tests of the reports on sources that are made in memory.

#![expect(clippy::unwrap_used, reason = "a test that panics has failed")]

mod differences;
mod figures;
mod files;
mod hospital;
mod incident;
mod safeguards;
