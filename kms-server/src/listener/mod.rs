//! The three TLS listeners of a node: for clients, peers and joiners.
//!
//! `bind` opens the ports, `accept` does the handshakes within limits and gives gRPC the
//! connections, each with the other side's certificate. All use TLS 1.3 without session
//! resumption, so each connection proves its certificate, and each request has its caller's status
//! checked.

pub(crate) mod accept;
pub(crate) mod bind;
pub(crate) mod configs;
pub(crate) mod peer_connector;
pub(crate) mod peer_verifier;
