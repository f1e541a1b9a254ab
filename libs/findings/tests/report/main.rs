//! Tests of the board's report on sources that are made in memory.

#![expect(clippy::unwrap_used, reason = "a test that panics has failed")]

mod figures;
mod files;
mod hospital;
