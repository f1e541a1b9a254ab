//! Orders that were given on a gateway's own host, without the KMS (ADR 0110).
//!
//! A gateway stores these types by name, and the cluster by position: neither may change.

use serde::{Deserialize, Serialize};

use crate::ids::is_id;

/// One order, from its beginning to its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalOrder {
    pub kind: LocalOrderKind,
    /// The id of the device or of the edge gateway.
    pub target: String,
    pub began: OrderChange,
    /// `None` while it is in force.
    pub ended: Option<OrderChange>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocalOrderKind {
    /// The gateway forwards nothing of a device.
    IsolateDevice,
    /// A core gateway forwards nothing over the tunnels of an edge gateway.
    RefuseEdge,
}

/// The beginning or the end of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderChange {
    /// Random. A counter would repeat itself on a host that was restored from a copy.
    pub id: u64,
    /// Milliseconds since 1970-01-01 UTC, by the clock of the gateway's host.
    pub time_ms: u64,
    /// The user of that host, as the command was told.
    pub by: String,
}

impl LocalOrder {
    #[must_use]
    pub fn is_in_force(&self) -> bool {
        self.ended.is_none()
    }

    /// Whether it is in force against this target.
    #[must_use]
    pub fn applies_to(&self, kind: LocalOrderKind, target: &str) -> bool {
        self.is_in_force() && self.kind == kind && self.target == target
    }

    /// Whether its texts are short, and safe to show.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        is_target(&self.target) && self.changes().all(|change| is_user(&change.by))
    }

    /// For people, such as `device mon-1 is isolated`.
    #[must_use]
    pub fn effect(&self) -> String {
        match self.kind {
            LocalOrderKind::IsolateDevice => format!("device {} is isolated", self.target),
            LocalOrderKind::RefuseEdge => format!("edge {} is refused", self.target),
        }
    }

    /// The command that ends it, on the gateway's host.
    #[must_use]
    pub fn end_command(&self) -> String {
        let verb = match self.kind {
            LocalOrderKind::IsolateDevice => "release",
            LocalOrderKind::RefuseEdge => "accept",
        };
        format!("ward gateway {verb} {} --config FILE", self.target)
    }

    fn changes(&self) -> impl Iterator<Item = &OrderChange> {
        std::iter::once(&self.began).chain(&self.ended)
    }
}

/// Differs between lists that have other beginnings or ends, and is 0 for an empty one. It is no
/// proof: a gateway can report what it likes anyway.
#[must_use]
pub fn digest(orders: &[LocalOrder]) -> u64 {
    let changes = orders.iter().flat_map(LocalOrder::changes);
    changes.fold(0, |digest, change| digest ^ change.id)
}

/// Whether this can be the id of a device or of a gateway.
#[must_use]
pub fn is_target(text: &str) -> bool {
    is_id(text, TARGET_BYTES_MAX)
}

/// Whether this can name the user who gives an order.
#[must_use]
pub fn is_user(text: &str) -> bool {
    (1..=USER_BYTES_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// The orders of one gateway, including ended ones. Even the longest fit into one request.
pub const LOCAL_ORDERS_MAX: usize = 500;

pub const USER_BYTES_MAX: usize = 48;

const TARGET_BYTES_MAX: usize = 64;
