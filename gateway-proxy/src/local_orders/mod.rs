//! The file of the orders that were given on this gateway's host (ADR 0110). Only `ward gateway
//! isolate` and its siblings write it; the gateway's processes and a box's rules process read it.

mod known_edges;

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::local_order::{LOCAL_ORDERS_MAX, LocalOrder, LocalOrderKind, OrderChange};
pub use known_edges::KnownEdges;
pub(crate) use known_edges::NewTunnels;
use serde::{Deserialize, Serialize};
use sys::disk::{Reserve, with_reserve};
use sys::file::{Lock, is_full};

#[derive(Clone, Debug)]
pub struct LocalOrdersFile {
    state_dir: PathBuf,
}

#[derive(Deserialize, Serialize)]
struct Written {
    /// The oldest first. Ended ones stay, for the cluster may not have audited them yet.
    orders: Vec<LocalOrder>,
}

impl LocalOrdersFile {
    #[must_use]
    pub fn new(state_dir: &Path) -> Self {
        Self {
            state_dir: state_dir.to_owned(),
        }
    }

    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.state_dir.join("local-orders.json")
    }

    /// All orders, including ended ones; `None` without a file.
    ///
    /// # Errors
    /// The disk's, or the file is damaged.
    pub fn load(&self) -> io::Result<Option<Vec<LocalOrder>>> {
        let absent = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
        let bytes = match crate::state_file::read(&self.path()) {
            Err(error) if absent.contains(&error.kind()) => return Ok(None),
            read => read?,
        };

        let Written { orders } = serde_json::from_slice(&bytes)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        if orders.len() > LOCAL_ORDERS_MAX || !orders.iter().all(LocalOrder::is_valid) {
            let problem = "it has an order that is not valid";
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        Ok(Some(orders))
    }

    /// Begins an order against each target that has none.
    ///
    /// # Errors
    /// As [`Self::load`], or too many orders are in force. Nothing has changed then.
    pub fn begin(&self, kind: LocalOrderKind, targets: &[String], by: &str) -> io::Result<()> {
        self.edit(|orders| {
            for target in targets {
                if !orders.iter().any(|order| order.applies_to(kind, target)) {
                    make_space(orders)?;
                    orders.push(LocalOrder {
                        kind,
                        target: target.clone(),
                        began: change_now(by),
                        ended: None,
                    });
                }
            }
            Ok(())
        })
    }

    /// Ends the order against each target that has one.
    ///
    /// # Errors
    /// As [`Self::load`]. Nothing has changed then.
    pub fn end(&self, kind: LocalOrderKind, targets: &[String], by: &str) -> io::Result<()> {
        self.edit(|orders| {
            for order in orders {
                if targets.iter().any(|target| order.applies_to(kind, target)) {
                    order.ended = Some(change_now(by));
                }
            }
            Ok(())
        })
    }

    fn edit(&self, edit: impl FnOnce(&mut Vec<LocalOrder>) -> io::Result<()>) -> io::Result<()> {
        let _reserve = self.share_reserve();

        // Otherwise one of two commands at once would undo the other.
        let acquire = || Lock::acquire(&self.state_dir.join("local-orders.lock"));
        let _lock = with_reserve(&self.state_dir, is_full, acquire)?;

        let mut orders = self.load()?.unwrap_or_default();
        edit(&mut orders)?;

        let bytes = serde_json::to_vec_pretty(&Written { orders })?;
        sys::file::write_atomic(&self.path(), &bytes, 0o600)
    }

    /// Lets this process write with the gateway's reserve, whose size is left to the gateway.
    fn share_reserve(&self) -> Option<Arc<Reserve>> {
        let path = self.state_dir.join(RESERVE_FILE);

        // Root works in a folder of the gateway's user, where a FIFO would block it.
        let metadata = path.symlink_metadata().ok()?;
        metadata
            .is_file()
            .then(|| Reserve::shared(path, metadata.len()))
    }
}

/// Drops the oldest ended order from a full list.
fn make_space(orders: &mut Vec<LocalOrder>) -> io::Result<()> {
    if orders.len() < LOCAL_ORDERS_MAX {
        return Ok(());
    }

    let Some(oldest) = orders.iter().position(|order| !order.is_in_force()) else {
        return Err(io::Error::other(format!(
            "at most {LOCAL_ORDERS_MAX} orders can be in force; end some, or stop the gateway"
        )));
    };
    orders.remove(oldest);
    Ok(())
}

fn change_now(by: &str) -> OrderChange {
    OrderChange {
        // The hasher has random keys, and the id is no secret.
        id: RandomState::new().hash_one("local order"),
        time_ms: sys::clock::wall_ms(),
        by: by.to_owned(),
    }
}

/// As `DiskMonitor` names it.
const RESERVE_FILE: &str = ".reserve";

#[cfg(test)]
mod tests {
    use LocalOrderKind::{IsolateDevice, RefuseEdge};

    use super::*;

    fn listed(file: &LocalOrdersFile) -> Vec<(String, bool)> {
        let orders = file.load().unwrap().unwrap().into_iter();
        orders.map(|it| (it.effect(), it.is_in_force())).collect()
    }

    #[test]
    fn an_order_begins_once_and_stays_listed_after_its_end() {
        let dir = tempfile::tempdir().unwrap();
        let file = LocalOrdersFile::new(dir.path());
        let same_id = ["a".to_owned()];
        assert_eq!(file.load().unwrap(), None);

        file.begin(IsolateDevice, &same_id, "root").unwrap();
        file.begin(IsolateDevice, &same_id, "root").unwrap();
        file.begin(RefuseEdge, &same_id, "root").unwrap();
        file.end(IsolateDevice, &same_id, "root").unwrap();

        let expected = [("device a is isolated", false), ("edge a is refused", true)];
        assert_eq!(listed(&file), expected.map(|(it, is)| (it.to_owned(), is)));
    }

    #[test]
    fn a_full_file_drops_only_ended_orders() {
        let dir = tempfile::tempdir().unwrap();
        let file = LocalOrdersFile::new(dir.path());
        let devices: Vec<_> = (0..=LOCAL_ORDERS_MAX).map(|it| it.to_string()).collect();
        let (fitting, last) = devices.split_at(LOCAL_ORDERS_MAX);

        file.begin(IsolateDevice, fitting, "root").unwrap();
        file.begin(IsolateDevice, last, "root").unwrap_err();
        file.end(IsolateDevice, &fitting[7..8], "root").unwrap();
        file.begin(IsolateDevice, last, "root").unwrap();

        let orders = listed(&file);
        assert_eq!(orders.len(), LOCAL_ORDERS_MAX);
        assert!(orders.iter().all(|(_, is_in_force)| *is_in_force));
    }

    #[test]
    fn a_damaged_file_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let file = LocalOrdersFile::new(dir.path());
        std::fs::write(file.path(), "{").unwrap();

        let begun = file.begin(IsolateDevice, &["a".to_owned()], "root");
        begun.unwrap_err();
        assert_eq!(std::fs::read(file.path()).unwrap(), b"{");
    }
}
