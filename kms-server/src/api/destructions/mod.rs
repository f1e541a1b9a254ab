//! The verbs that destroy keys.

pub(crate) mod changes;
pub(crate) mod obstacles;
pub(crate) mod status;
