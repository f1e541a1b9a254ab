//! The reasons of refusals that the collector and `ward device diagnose` treat specially.

/// No route of the listener permits the connection's source address.
pub const SOURCE_NOT_PERMITTED: &str = "source_not_permitted";
