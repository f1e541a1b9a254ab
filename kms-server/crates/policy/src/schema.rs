//! The schema that every policy is validated against, and the prefix of built-in policies.

/// What policies can speak about, in Cedar's schema language.
pub const SCHEMA: &str = include_str!("ward.cedarschema");

/// How the ids of built-in policies begin, and no others: a version that brings one more never
/// meets a stored policy of its name, which would lock everybody out.
pub(super) const BUILT_IN_PREFIX: &str = "ward:";
