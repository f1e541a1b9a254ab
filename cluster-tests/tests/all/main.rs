//! The tests of whole clusters, as one program: each further one would link all of Ward again.

mod abuse;
mod attacks;
mod authority;
mod collector;
mod console;
mod core_failover;
mod discovery;
mod edge_group;
mod histories;
mod hosts;
mod inline;
mod kms_outage;
mod members;
mod offline;
mod pair_moves;
mod recovery;
mod released;
mod reporting;
mod routes;
mod scanners;
mod segments;
mod sequences;
mod soak;
mod stack;
mod stored;
mod transparent;
