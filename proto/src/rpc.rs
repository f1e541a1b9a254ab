//! What a caller needs to know of each unary RPC: `proto/codegen` writes it from the contract.

use prost::Message;

use crate::v1::{Applied, ReadOptions, WriteOptions};

/// The request of a unary RPC, which no other RPC takes.
pub trait Rpc: Message + Clone + 'static {
    /// `/package.Service/Method`, as it is sent.
    const PATH: &'static str;

    type Response: Message + Default + 'static;

    /// The field `write`, where the request has one.
    fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
        None
    }

    /// The field `read`, where the request has one.
    fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
        None
    }

    /// The field `applied` of the response, where it has one.
    fn applied(_: &Self::Response) -> Option<Applied> {
        None
    }
}

include!("../generated/rpc_impls.rs");
