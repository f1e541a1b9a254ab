//! The crate as its callers use it, on advisories of invented vendors.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod csaf;
mod cve;
mod files;
mod indicators;
mod mutations;
mod names;
mod osv;
mod questions;
mod remedies;
mod revisions;
mod scale;
mod support;
mod systems;
mod versions;
