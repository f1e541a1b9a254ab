//! Evaluations of small inventories.
