//! Evaluations of small inventories, one after the other.

mod decisions;
mod feeds;
mod order;
mod resolution;
mod site;
