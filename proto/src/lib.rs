//! The gRPC contract of Ward, its generated types, and the assessment of a cluster's [`health`].
//!
//! One file a service under `../proto/`. Clients speak [`v1`], operators also [`admin::v1`], nodes
//! among themselves [`peer::v1`]. None of their messages has `Debug` or `Serialize`: several carry
//! secrets. The bodies of documents, [`documents::v1`], have both.

mod assessment;
mod delivery;
mod disk_space;
pub mod health;
mod kmip;
mod local_orders;
mod register;
mod reverse_routes;
mod routes;
mod rpc;
mod secrets;

pub use rpc::Rpc;

/// The path of every RPC of the contract, from the descriptors that its code is generated from:
/// what must know them all compares itself with this.
pub const RPCS: &[&str] = include!("../generated/rpcs.rs");

/// The contract's own description, a `google.protobuf.FileDescriptorSet`: for who shows a message
/// without knowing it.
pub const DESCRIPTORS: &[u8] = include_bytes!("../generated/descriptors.bin");

/// How many devices without payloads a gateway's condition names. Even the longest ids then fit
/// into the request for a lease.
pub const DEVICES_WITHOUT_PAYLOADS_MAX: usize = 500;

pub mod admin {
    /// Version 1 of the operator verbs.
    #[allow(
        missing_docs,
        clippy::all,
        clippy::restriction,
        reason = "generated; the documentation stands in the .proto files"
    )]
    pub mod v1 {
        include!("../generated/ward.admin.v1.rs");
    }
}

/// The bodies of documents, which are stored as JSON.
pub mod documents {
    #[allow(
        missing_docs,
        clippy::all,
        clippy::restriction,
        reason = "generated; the documentation stands in the .proto files"
    )]
    pub mod v1 {
        include!("../generated/ward.documents.v1.rs");
    }
}

/// What nodes say to each other.
pub mod peer {
    #[allow(
        missing_docs,
        clippy::all,
        clippy::restriction,
        reason = "generated; the documentation stands in the .proto files"
    )]
    pub mod v1 {
        include!("../generated/ward.peer.v1.rs");
    }
}

/// Version 1 of what clients say to nodes.
#[allow(
    missing_docs,
    clippy::all,
    clippy::restriction,
    reason = "generated; the documentation stands in the .proto files"
)]
pub mod v1 {
    include!("../generated/ward.v1.rs");
}
