//! The health of gateways, backups and SIEM destinations, as the tool and the console judge it.

use std::collections::HashMap;
use std::fmt;
use std::time::Duration;

use collector_api::v1::SiemDestination;
use common::status::Status;
use common::text::{counted, first_of};
use common::time::age_of;
use kms_client::model::{BackupStatus, GatewayCondition, GatewayFault, GatewayHealth};
use routes::FIREWALL_UNCONFIRMED;

/// How many gateways or groups a status names.
pub const GATEWAYS_SHOWN: usize = 20;

/// The health of one gateway, as far as the nodes know.
#[derive(Debug, PartialEq, Eq)]
pub enum State<'a> {
    /// No node that answers has granted it a lease since that node started.
    Unknown,
    /// It has had no lease for so long.
    NoLease(Duration),
    /// It gets leases; its condition, where it reports one.
    Leased(Option<&'a GatewayCondition>),
}

impl<'a> State<'a> {
    #[must_use]
    pub fn of(health: Option<&'a GatewayHealth>) -> Self {
        let Some(health) = health else {
            return Self::Unknown;
        };
        let condition = health.condition.as_ref();
        match health.without_lease() {
            Some(over) => Self::NoLease(over),
            None => Self::Leased(condition),
        }
    }

    /// Whether nothing is wrong with it; `None` where nobody knows, and while it starts or stops.
    #[must_use]
    pub fn is_healthy(&self) -> Option<bool> {
        match self {
            Self::Unknown | Self::Leased(None) => None,
            Self::NoLease(..) => Some(false),
            Self::Leased(Some(condition)) if !condition.faults.is_empty() => {
                (!condition.faults.iter().all(is_unconfirmed)).then_some(false)
            }
            Self::Leased(Some(condition)) => condition.ready.then_some(true),
        }
    }
}

impl fmt::Display for State<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => out.write_str("no node that answers knows of a lease"),
            Self::NoLease(over) => write!(
                out,
                "no lease for {} s: it is off, or cannot reach the nodes",
                over.as_secs()
            ),
            Self::Leased(None) => out.write_str("has a lease"),
            Self::Leased(Some(condition)) => write_condition(condition, out),
        }
    }
}

/// The gateways as a whole. It names those that are not known to be healthy.
pub fn summary<'a>(ids: impl Iterator<Item = &'a str>, all: &[GatewayHealth]) -> Status {
    let mut good = Vec::new();
    let mut others = Vec::new();
    let mut has_failed = false;
    let all: HashMap<&str, _> = all.iter().map(|it| (&*it.gateway_id, it)).collect();
    for id in ids {
        let health = all.get(id).copied();
        let state = State::of(health);
        has_failed |= state.is_healthy() == Some(false);
        match health.filter(|_| state.is_healthy() == Some(true)) {
            Some(health) => good.push(Status::observed(
                "each reported that it serves its devices",
                Some(health.last_contact),
                health.lease,
            )),
            None => others.push(format!("{id} ({state})")),
        }
    }
    if has_failed {
        return Status::bad(
            first_of(&others, GATEWAYS_SHOWN),
            "run `ward gateway status` there",
        );
    }
    if !others.is_empty() {
        return Status::unknown(first_of(&others, GATEWAYS_SHOWN));
    }
    Status::worst(good).unwrap_or_else(|| Status::unknown("none has announced itself"))
}

/// Whether the cluster now lists a verified backup. Its age is shown, and is no fault: a cluster
/// without changes needs no newer one.
pub fn of_backups(status: &BackupStatus, now_ms: u64, age_text: fn(Duration) -> String) -> Status {
    let unsaved = counted(status.unsaved_changes, "change");
    let Some(age) = status.verified_age(now_ms) else {
        return Status::bad(
            format!("warning: none is verified; {unsaved} in no backup"),
            "run `ward backup save --out FILE` and `ward backup verify FILE`",
        );
    };
    let newest = format!("the newest verified one is {} old", age_text(age));
    let counts = format!("{newest}; {unsaved} in no backup");
    match (&status.failure, status.unsaved_changes) {
        (None, 0) => Status::observed_now(counts),
        (Some(_), 0) => Status::unknown(format!(
            "{newest}; whether its files still exist is not known"
        )),
        (_, 1..) => Status::unknown(counts),
    }
}

/// A destination that was sent nothing lately may have failed unnoticed.
pub fn of_siem(siem: &SiemDestination, now_ms: u64) -> Status {
    if !siem.error.is_empty() {
        return Status::bad(siem.error.as_str(), "");
    }
    let age = age_of(siem.last_delivery_ms, now_ms);
    Status::observed("records were delivered", age, DELIVERY_AGE_MAX)
}

fn is_unconfirmed(fault: &GatewayFault) -> bool {
    fault.reason == FIREWALL_UNCONFIRMED
}

fn write_condition(condition: &GatewayCondition, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    if condition.faults.is_empty() {
        return out.write_str(if condition.ready {
            "healthy"
        } else {
            "starting or stopping"
        });
    }
    for (at, fault) in condition.faults.iter().enumerate() {
        let between = if at > 0 { "; " } else { "" };
        let effect = fault.effect.replace('_', " ");
        let lasts = fault.lasts.as_secs();
        write!(
            out,
            "{between}{} of {} devices {effect} for {lasts} s: {}",
            fault.devices, condition.devices, fault.reason
        )?;
    }
    Ok(())
}

const DELIVERY_AGE_MAX: Duration = Duration::from_mins(1);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::containment::firewall_note;

    fn firewall_warning(health: &GatewayHealth) -> Option<String> {
        firewall_note(&health.gateway_id, health.condition.as_ref()?)
    }

    #[test]
    fn the_health_of_a_gateway_is_worded() {
        let report = |ready, seconds, faults: &[GatewayFault]| GatewayHealth {
            gateway_id: "edge".to_owned(),
            last_contact: Duration::from_secs(seconds),
            lease: Duration::from_secs(10),
            condition: Some(GatewayCondition {
                ready,
                devices: 40,
                faults: faults.to_vec(),
                archive_without_store: false,
            }),
        };
        let ready = |seconds, faults: &[_]| report(true, seconds, faults);
        let fault = GatewayFault {
            reason: "CORE_UNREACHABLE".to_owned(),
            effect: "not_served".to_owned(),
            devices: 3,
            lasts: Duration::from_secs(12),
        };
        let check = |health: Option<&GatewayHealth>, healthy: Option<bool>, text: &str| {
            let all = Vec::from_iter(health.cloned());
            let whole = summary(["edge"].into_iter(), &all);
            assert_eq!(whole.is_good(), healthy == Some(true));
            assert_eq!(whole.is_bad(), healthy == Some(false));
            assert!(!summary(["edge", "unheard"].into_iter(), &all).is_good());
            let state = State::of(health);
            assert_eq!(
                (state.is_healthy(), state.to_string()),
                (healthy, text.to_owned())
            );
        };
        let by_hand = ready(
            3,
            &[GatewayFault {
                reason: FIREWALL_UNCONFIRMED.to_owned(),
                ..fault.clone()
            }],
        );
        assert_eq!(State::of(Some(&by_hand)).is_healthy(), None);
        assert!(
            firewall_warning(&by_hand)
                .unwrap()
                .contains("at least 12 s")
        );
        assert_eq!(firewall_warning(&ready(3, &[])), None);
        check(None, None, "no node that answers knows of a lease");
        check(Some(&report(false, 3, &[])), None, "starting or stopping");
        check(Some(&ready(3, &[])), Some(true), "healthy");
        check(
            Some(&ready(3, &[fault])),
            Some(false),
            "3 of 40 devices not served for 12 s: CORE_UNREACHABLE",
        );
        check(
            Some(&ready(45, &[])),
            Some(false),
            "no lease for 35 s: it is off, or cannot reach the nodes",
        );
    }
}
