//! Reads the orders that were given on the hosts of gateways.

use common::local_order::LocalOrder;

use crate::{Index, Record, RecordId};

impl Index {
    /// As the gateway has reported them last, including ended ones.
    pub fn local_orders(&self, gateway_id: &str) -> &[LocalOrder] {
        let id = RecordId::LocalOrders(gateway_id.to_owned());
        let Some(Record::LocalOrders(orders)) = self.get(&id) else {
            return &[];
        };
        orders
    }
}
