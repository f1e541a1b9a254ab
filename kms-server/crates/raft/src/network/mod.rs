//! How Raft's messages travel: `client` speaks openraft's network trait, `peers` knows where the
//! peers are and holds the connections, `server` answers; `wire` and `released_messages` are the
//! bytes.

mod client;
mod log_positions;
mod peers;
mod released_messages;
mod server;
mod wire;

pub(crate) use client::Network;
pub(crate) use log_positions::last_log_of;
pub use peers::request_for;
pub(crate) use peers::{ChannelKind, PeerChannels};
pub use released_messages::AppendAnswer;
pub use server::PeerApi;
pub(crate) use server::serve;
pub(crate) use wire::TARGET_METADATA;
#[cfg(test)]
pub(crate) use wire::add_format;
