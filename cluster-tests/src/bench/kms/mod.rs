//! The KMS beside a bare gRPC echo and etcd: the load, the systems, and the table.
//! `bin/bench_kms.rs` runs it.

mod channel;
pub mod echo;
pub mod etcd;
pub mod load;
pub mod pki;
pub mod table;
pub mod ward;
