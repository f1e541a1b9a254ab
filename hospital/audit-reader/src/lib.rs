//! The audit logs of a cluster, wherever they are: read from `cluster` (running nodes), `folders`
//! (files of stopped ones) or `export` (one file), and handed to a [`LogVisitor`], which checks
//! them (`verify`) or writes them down (`export`). `search` reads only the files of a period,
//! and `history` finds in them what was done to a device.

mod cluster;
mod error;
mod export;
mod folders;
mod history;
mod order;
mod search;
mod source;
mod verify;
mod visitor;

pub use cluster::node_client;
pub use error::Error;
pub use export::Exporter;
pub use folders::node_of_copy;
pub use history::{DeviceHistory, HistoryEntry};
pub use search::{Searched, search, search_cluster};
pub use source::LogSource;
pub use verify::{Checker, NO_RECORD, Scope, Trust, VerifyResult, status_of};
pub use visitor::LogVisitor;
