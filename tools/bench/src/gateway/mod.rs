//! The gateway pair beside other products: the load, the products, what they use, and the table.
//! `bin/bench_gateway.rs` runs it.

pub mod archive;
pub mod byte_counts;
pub mod clients;
pub mod counts;
pub mod datagrams;
pub mod disk;
pub mod figures;
pub mod handshake;
pub mod instructions;
pub mod load;
pub mod minimal;
pub mod mixed;
pub mod observe;
pub mod paced;
pub mod peers;
mod perf;
#[cfg(feature = "programs")]
pub mod plot;
pub mod reporting;
pub mod sessions;
pub mod table;
