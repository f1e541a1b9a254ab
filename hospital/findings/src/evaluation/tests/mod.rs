//! Evaluations of small inventories, one after the other.

mod decisions;
mod disks;
mod feeds;
mod images;
mod indicators;
mod order;
mod patches;
mod records;
mod resolution;
mod segments;
