//! The KMS beside a bare gRPC echo, a bare sync, and Vault or etcd: the load, the systems, and the
//! table. `bin/bench_kms.rs` runs it.

pub mod agent;
mod channel;
pub mod disk;
pub mod echo;
pub mod etcd;
pub mod load;
pub mod minimal;
pub mod pki;
pub mod table;
pub mod transit;
pub mod vault;
pub mod ward;
