//! What can become of a row of an imported file, other than that it is taken.

/// It was understood, and has nothing to store.
pub const SKIPPED: &str = "skipped";

/// It could not be read or stored.
pub const REFUSED: &str = "refused";
