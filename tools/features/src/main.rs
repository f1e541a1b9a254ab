//! Cargo chooses the features of dependencies by the packages that a command selects. `cargo t`
//! selects this one too, so that a single crate's tests use the build of the whole workspace
//! (ADR 0064). A package needs a target, but no test builds this one.

use {tonic_prost_build as _, ward as _};

fn main() {}
