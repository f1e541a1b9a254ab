//! A device's gateway that has no contact with the cluster, or does not report to the collector.

use super::advice::Advice;
use super::diagnosis::{Cause, Diagnosis};
use crate::phrases::clock;
use crate::row::Row;

#[derive(Clone, Copy)]
pub(super) enum GatewayAbsence {
    NoLease { since_ms: u64 },
    LeaseUnconfirmed,
    NoReport { since_ms: u64 },
    NeverReported,
}

impl GatewayAbsence {
    pub(super) fn diagnose(self, row: &Row, now_ms: u64) -> Diagnosis {
        let cause = Cause::GatewayNotReporting;
        let why = self.why(&row.gateway, now_ms);
        let advice = self.advice(&row.gateway);

        match self {
            Self::NoLease { .. } => Diagnosis::bad(cause, why, advice),
            // A gateway that is not heard from may still forward.
            Self::LeaseUnconfirmed | Self::NoReport { .. } | Self::NeverReported => {
                Diagnosis::unknown(cause, format!("not known: {why}"), advice)
            }
        }
    }

    /// Adds a note to the diagnosis of a contained device.
    pub(super) fn add_to_order(self, order: Diagnosis, row: &Row, now_ms: u64) -> Diagnosis {
        let gateway = &row.gateway;
        let why = self.why(gateway, now_ms);
        if row.containment.as_ref().is_some_and(|order| order.settled) {
            return order.with_note(&format!("Also, {why}"), self.advice(gateway));
        }

        order.with_note(
            &format!("But {gateway} may not know the order: {why}"),
            format!("See whether it is complete (ward device show {}).", row.id),
        )
    }

    fn why(self, id: &str, now_ms: u64) -> String {
        match self {
            Self::NoLease { since_ms } => {
                let since = clock(since_ms, now_ms);
                format!("its gateway {id} has had no contact with the cluster since {since}.")
            }
            Self::LeaseUnconfirmed => {
                format!("its gateway {id} was not heard from since a node or the leader changed.")
            }
            Self::NoReport { since_ms } => {
                let since = clock(since_ms, now_ms);
                format!("its gateway {id} has not reported since {since}.")
            }
            Self::NeverReported => format!("its gateway {id} has never reported to the collector."),
        }
    }

    fn advice(self, id: &str) -> Advice {
        match self {
            Self::NoLease { .. } | Self::LeaseUnconfirmed | Self::NoReport { .. } => {
                Advice::check_gateway_runs(id)
            }
            Self::NeverReported => {
                format!("Set `address` under [collector] in the gateway.toml of {id}.").into()
            }
        }
    }
}
