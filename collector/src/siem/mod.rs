//! Sends events, changes of findings and the audit logs to SIEMs (docs/reference/collector.md, ADR
//! 0061).
//!
//! Each destination has a task (`delivery`) that reads `record`s from the store and from the
//! `audit` logs, and writes them in a `format` to a `sink`. Nothing is queued: the store and the
//! nodes have the records, and a destination has only a cursor into each stream.

mod audit;
mod blocking;
mod config;
mod delivery;
mod destination;
mod entries;
mod format;
mod limits;
mod record;
mod sent;
mod sink;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::sync::Arc;

use collector_api::v1;
use common::error::Error;
use kms_client::Client;
use sys::task::AbortOnDrop;

use self::audit::AuditLogs;
pub(crate) use self::config::destinations;
pub use self::config::{DestinationConfig, SiemSection};
use self::delivery::Delivery;
pub(crate) use self::delivery::SaveCursors;
use self::destination::Destination;
pub(crate) use self::destination::update_metrics;
pub use self::format::Format;
pub use self::record::Record;
pub use self::sink::check_destination;
use crate::store::Store;

pub(crate) struct Siem {
    destinations: Vec<Arc<Destination>>,
    audit_logs: Arc<AuditLogs>,
}

impl Siem {
    /// Reads the cursors; it connects to nothing.
    pub(crate) fn open(configs: &[DestinationConfig], store: &Store) -> Result<Self, Error> {
        let audit_logs = Arc::new(AuditLogs::default());
        let open = |config: &DestinationConfig| {
            let logs = Arc::clone(&audit_logs);
            Destination::open(config.clone(), store.reader()?, logs).map(Arc::new)
        };
        Ok(Self {
            destinations: configs.iter().map(open).collect::<Result<_, _>>()?,
            audit_logs,
        })
    }

    /// Delivers until it is dropped.
    pub(crate) async fn run(&self, cluster: &Client, save: SaveCursors) -> Infallible {
        let start = |destination: &Arc<Destination>| {
            let delivery = Delivery::new(Arc::clone(destination), Arc::clone(&save));
            AbortOnDrop(sys::task::spawn("siem", delivery.run()))
        };
        let _tasks: Vec<_> = self.destinations.iter().map(start).collect();
        if self.destinations.iter().any(|it| it.config.has_audit()) {
            self.audit_logs.follow(cluster).await
        } else {
            std::future::pending().await
        }
    }

    /// In the order of the settings. It blocks.
    pub(crate) fn status(&self) -> Vec<v1::SiemDestination> {
        self.destinations.iter().map(|it| it.status()).collect()
    }
}
