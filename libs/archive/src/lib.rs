//! Archives of what gateways carry.
//!
//! `tap` is how a flow hands over what it forwarded; `writer` makes encrypted segments of it;
//! `maintenance` indexes, signs, uploads, expires and rewraps closed segments; `reader` lists, gets
//! and verifies. The types of their requests to the KMS are in `kms`; the gateway and the client
//! library implement the requests.

pub mod kms;
#[cfg(feature = "writer")]
pub mod maintenance;
#[warn(missing_docs)]
pub mod reader;
#[cfg(feature = "writer")]
pub mod tap;
#[cfg(feature = "writer")]
pub mod writer;
