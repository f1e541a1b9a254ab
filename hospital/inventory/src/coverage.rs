//! How much of a device's traffic past Ward is seen, and whether Ward can stop it.

use collector_api::v1::PortAudit;
use serde::Serialize;

use crate::limits::{AUDIT_AGE_MAX_MS, PEER_CURRENT_MS};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Coverage {
    /// It has no box, so only sensors see such traffic.
    #[default]
    Sensors,
    /// Its box sees all that passes its port.
    Port,
    /// Its box does not report, or does not confirm its rules, or its audit is old.
    NotReported,
    /// Its box has seen more than it can store.
    Overflow,
    /// Its box has seen traffic past Ward, and has several devices.
    SharedPort,
    /// Its box has seen packets to it, and does not report whether they had data.
    OldVersion,
}

impl Coverage {
    /// Of a device whose box confirms its rules.
    pub(crate) fn of_audits(audits: &[&PortAudit], now_ms: u64) -> Self {
        let is_fresh = |audit: &&PortAudit| {
            !has_transfers(audit)
                || now_ms.saturating_sub(audit.transfers_read_ms) <= AUDIT_AGE_MAX_MS
        };
        if !audits.iter().any(is_fresh) {
            return Self::NotReported;
        }

        let mut gaps = audits.iter().filter_map(|audit| gap(audit, now_ms));
        gaps.next().unwrap_or(Self::Port)
    }

    /// Whether the device has a box whose audit is no evidence of protection.
    #[must_use]
    pub fn is_incomplete(self) -> bool {
        !matches!(self, Self::Sensors | Self::Port)
    }

    #[must_use]
    pub fn has_box(self) -> bool {
        self != Self::Sensors
    }

    /// What it leaves open, for people.
    pub(crate) fn note(self) -> &'static str {
        match self {
            Self::Sensors => {
                "It has no box: only sensors see direct connections from or to it, and only a \
                 router or switch can block them."
            }
            Self::Port => "",
            Self::NotReported => {
                "Its box does not report what passes its port. Check that its gateway and \
                 ward-gateway-rules-follow run."
            }
            Self::Overflow => "Its box has seen too many peers to store, so some are not listed.",
            Self::SharedPort => {
                "Its box has seen traffic past Ward, and cannot say of which of its devices. Give \
                 each device a box."
            }
            Self::OldVersion => {
                "Its box has seen packets to it that may have had data. Upgrade the box and the \
                 collector."
            }
        }
    }
}

/// Released boxes have only `flows`, and released collectors pass on nothing else.
pub(crate) fn has_transfers(audit: &PortAudit) -> bool {
    audit.transfers_read_ms != 0
}

fn gap(audit: &PortAudit, now_ms: u64) -> Option<Coverage> {
    let is_recent = |time_ms: u64| time_ms != 0 && now_ms.saturating_sub(time_ms) < PEER_CURRENT_MS;

    if has_transfers(audit) {
        return is_recent(audit.transfers_overflow_ms).then_some(Coverage::Overflow);
    }
    if is_recent(audit.overflow_ms) {
        return Some(Coverage::Overflow);
    }

    let mut inbound = audit.flows.iter().filter(|flow| flow.direction == "in");
    let may_have_data = inbound.any(|flow| flow.port != 0 && flow.packets > 0);
    may_have_data.then_some(Coverage::OldVersion)
}
