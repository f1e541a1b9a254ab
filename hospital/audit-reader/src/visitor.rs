//! The order in which evidence is handed over, wherever it comes from.

use kms_server_audit::Expired;

use crate::error::Error;

/// What takes the evidence, in this order: all documents, then node after node with its files.
pub trait LogVisitor {
    /// An anchors document, as a node returned it.
    fn document(&mut self, json: &[u8]) -> Result<(), Error>;
    /// The files of this node follow.
    fn node(&mut self, node: u64) -> Result<(), Error>;
    /// That node's log is a copy whose first files have expired. An export cannot say so: it lacks
    /// the beginning.
    fn expired(&mut self, _node: u64, _expired: Expired) {}
    /// A file follows, of this many bytes.
    fn file(&mut self, name: &str, bytes: u64) -> Result<(), Error>;
    fn data(&mut self, data: &[u8]) -> Result<(), Error>;
    /// A node whose log could not be read.
    fn missing(&mut self, node: u64, why: Error) -> Result<(), Error>;
    fn end(&mut self) -> Result<(), Error>;
}
