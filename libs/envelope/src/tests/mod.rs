//! Tests that need private parts of the crate: given salts, and the primitives.

mod vectors;
mod wycheproof;
