//! The fault of a gateway that has started from a damaged state file, and waits for the KMS. It
//! uses no older copy, which could lack an order.

use std::collections::BTreeMap;
use std::sync::Arc;

use common::ids::DeviceId;

use super::{Cause, Health};

impl Health {
    pub(crate) fn set_unreadable_routes(&self, problem: Option<String>) {
        self.0.unreadable_routes.store(problem.map(Arc::new));
    }

    pub(crate) fn set_unreadable_orders(&self, problem: String) {
        self.0.unreadable_orders.store(Some(Arc::new(problem)));
    }

    /// A lease is used only once all orders are known.
    pub(super) fn unreadable_orders(&self) -> Option<Arc<String>> {
        let problem = self.0.unreadable_orders.load_full();
        problem.filter(|_| !self.0.device_table.lease().was_granted())
    }

    /// While the saved routes cannot be read: the known devices that have no route.
    pub(super) fn devices_with_lost_routes(&self) -> Vec<DeviceId> {
        if self.0.unreadable_routes.load().is_none() {
            return Vec::new();
        }

        let routed = self.0.devices.load();
        let known = self.0.device_table.containments().into_iter();
        let known = known.map(|(device, _)| device);
        known.filter(|device| !routed.contains(device)).collect()
    }

    /// Returns whether there is this fault. It may name no device, since the files name them.
    pub(super) fn add_unreadable_state<'a>(
        &self,
        concerned: &mut BTreeMap<Cause, Vec<&'a DeviceId>>,
        lost: &'a [DeviceId],
    ) -> bool {
        let is_unreadable = self.unreadable_files().next().is_some();
        if is_unreadable {
            let devices = concerned.entry(Cause::StateUnreadable).or_default();
            devices.extend(lost);
        }
        is_unreadable
    }

    pub(super) fn unreadable_sentence(&self) -> String {
        let problems = self.unreadable_files().map(|it| format!("{it}; "));
        problems.collect::<String>() + Cause::StateUnreadable.explanation()
    }

    fn unreadable_files(&self) -> impl Iterator<Item = Arc<String>> + use<> {
        let routes = self.0.unreadable_routes.load_full();
        routes.into_iter().chain(self.unreadable_orders())
    }
}
