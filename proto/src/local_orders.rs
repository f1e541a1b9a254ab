//! Converts the local orders of gateways to and from their messages.

use common::local_order::{LocalOrder, LocalOrderKind, OrderChange};

use crate::v1;

impl From<&LocalOrder> for v1::LocalOrder {
    fn from(order: &LocalOrder) -> Self {
        let kind = match order.kind {
            LocalOrderKind::IsolateDevice => v1::LocalOrderKind::IsolateDevice,
            LocalOrderKind::RefuseEdge => v1::LocalOrderKind::RefuseEdge,
        };

        Self {
            kind: kind.into(),
            target: order.target.clone(),
            began: Some(to_message(&order.began)),
            ended: order.ended.as_ref().map(to_message),
        }
    }
}

impl v1::LocalOrder {
    /// The order; `None` if it is not valid, or of a kind that this version does not know.
    #[must_use]
    pub fn parse(&self) -> Option<LocalOrder> {
        let kind = match self.kind() {
            v1::LocalOrderKind::Unspecified => return None,
            v1::LocalOrderKind::IsolateDevice => LocalOrderKind::IsolateDevice,
            v1::LocalOrderKind::RefuseEdge => LocalOrderKind::RefuseEdge,
        };

        let order = LocalOrder {
            kind,
            target: self.target.clone(),
            began: from_message(self.began.as_ref()?),
            ended: self.ended.as_ref().map(from_message),
        };
        order.is_valid().then_some(order)
    }
}

fn to_message(change: &OrderChange) -> v1::LocalOrderChange {
    v1::LocalOrderChange {
        id: change.id,
        time_ms: change.time_ms,
        by: change.by.clone(),
    }
}

fn from_message(change: &v1::LocalOrderChange) -> OrderChange {
    OrderChange {
        id: change.id,
        time_ms: change.time_ms,
        by: change.by.clone(),
    }
}
