//! The rules, one in each file.

mod advisory;

use super::rule::Rule;

/// Every rule.
pub(super) const RULES: &[Rule] = &[advisory::RULE];
