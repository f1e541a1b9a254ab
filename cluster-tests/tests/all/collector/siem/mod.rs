//! What the collector sends to SIEMs.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

mod check;
mod delivery;
mod formats;
mod settings;
