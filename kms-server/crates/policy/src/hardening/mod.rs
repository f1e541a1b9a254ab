//! The rules of `ward harden`, and the `review` of what one person can do without them (ADR 0083).

mod review;
#[cfg(test)]
mod tests;

pub use review::{PROBES, Probe, Verdict};

/// The id under which the rules are stored.
pub const POLICY_ID: &str = "harden";

/// The rules, separated by empty lines. The comment above each says what it demands and, from the
/// line with the tag `// Cost: `, what it costs. `ward harden` reads this format.
pub const RULES: &str = include_str!("rules.cedar");

/// The rule that `--require-fingerprints` adds to [`RULES`], in their format (ADR 0120).
pub const FINGERPRINT_RULE: &str = include_str!("fingerprints.cedar");

/// A policy with this id records that a site accepts what its one administrator can do (ADR 0107).
pub const SOLE_POLICY_ID: &str = "sole-administrator";

/// The rules that need no second person, in the format of [`RULES`].
pub const SOLE_RULES: &str = include_str!("sole_administrator.cedar");
