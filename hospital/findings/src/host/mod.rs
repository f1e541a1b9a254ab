//! What other tools have seen of hosts: the evidence that rules and resolutions read.
//!
//! The collector reads each [`Sighting`] from a file or a report, merges it into a [`Host`], and
//! stores that as JSON.

mod alert;
mod contact;
mod peer;
mod port;
mod record;
mod scan;
pub mod scanned;
mod sighting;
mod stored;
mod watched;

pub use alert::Alert;
pub use contact::{Contact, Direction};
pub use peer::{Peer, is_network_service, is_private, port_class};
pub use port::{Port, Transport};
pub use record::Host;
pub use scan::{Retests, Scan, ScanOptions};
pub use sighting::{Sighting, Source};
pub use stored::{StoredHost, StoredHosts};
pub use watched::Watched;
