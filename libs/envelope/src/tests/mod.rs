//! Tests that need private parts of the crate: given salts, and the primitives.

pub(crate) mod run_fixture;
mod vectors;
mod wycheproof;
