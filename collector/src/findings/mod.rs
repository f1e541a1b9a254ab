//! Findings: what should not be so. No I/O.
//!
//! `rules` detect on the rows of the inventory; `evaluate` compares their detections and people's
//! decisions with the `register`, and makes the update that is stored; `list` answers queries.
//! What is no longer detected is resolved only with the evidence that `resolution` finds.

pub(crate) mod evaluate;
pub(crate) mod identities;
pub(crate) mod list;
mod order;
mod product;
mod rating;
pub(crate) mod refused;
pub(crate) mod register;
pub(crate) mod resolution;
pub(crate) mod rule;
pub(crate) mod rules;
mod sources;
#[cfg(test)]
mod tests;
pub(crate) mod totals;
mod transition;
