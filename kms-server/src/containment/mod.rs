//! Which gateways may still forward for a contained device, by the leader's own clock.
//!
//! An order is complete for a gateway that acknowledged it, and for one that can forward no longer:
//! its last lease was sent before the order was applied, so it ends one lease after that, and the
//! device's offline allowance, if it has one, after the lease. `waits` measures this. `hosts` knows
//! when one end of the tunnels is enough. `node/containment_job.rs` records in the replicated state
//! when no gateway is waited for (ADR 0014, ADR 0108).

mod boxes;
mod hosts;
mod leases;
mod waits;

use std::time::Duration;

pub(crate) use boxes::{active_edges, add_boxes, port_key};
pub(crate) use hosts::Pending;
pub(crate) use leases::Leases;
pub(crate) use waits::{PendingContainments, Progress};

/// How long a gateway's lease runs, from the moment it sent the call.
pub(crate) const LEASE: Duration = Duration::from_secs(10);
/// How often the leader checks orders that still wait for gateways.
pub(crate) const SETTLE_INTERVAL: Duration = Duration::from_millis(250);
