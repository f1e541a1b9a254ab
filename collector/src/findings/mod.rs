//! Findings: what should not be so. No I/O.
//!
//! `rules` detect on the rows of the inventory; `evaluate` compares their detections and people's
//! decisions with the `register`, and makes the update that is stored; `list` answers queries.

pub(crate) mod evaluate;
pub(crate) mod list;
mod order;
mod product;
mod rating;
pub(crate) mod refused;
pub(crate) mod register;
pub(crate) mod rule;
pub(crate) mod rules;
#[cfg(test)]
mod tests;
pub(crate) mod totals;
mod transition;
