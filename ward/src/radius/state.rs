//! What the follower remembers across restarts, as JSON in its data folder.

use std::io;
use std::path::Path;

use segments::vlan::{EndedOrders, Retention};
use serde::{Deserialize, Serialize};

use super::accounting::Accounting;
use super::orders::Orders;
use crate::error::{Failure, Reason};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct State {
    pub(super) entries: Retention,
    pub(super) orders: Orders,
    pub(super) ended_orders: EndedOrders,
    pub(super) accounting: Accounting,
}

impl State {
    pub(super) fn load(path: &Path) -> Result<Self, Failure> {
        let bytes = match std::fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            read => {
                read.map_err(|it| Failure::io(format!("cannot read {}", path.display()), &it))?
            }
        };

        serde_json::from_slice(&bytes).map_err(|error| {
            let sentence = format!(
                "{} is damaged ({error}), and FreeRADIUS goes on with its present entries. Check \
                 the VLANs of life support with `ward vlan list`, and then remove that file",
                path.display()
            );
            Failure::new(Reason::STORAGE, sentence)
        })
    }

    pub(super) fn store(&self, path: &Path) -> io::Result<()> {
        sys::file::write_atomic(path, &serde_json::to_vec(self)?, 0o600)
    }
}
