//! The health of a gateway, as `ward cluster status` words it.

use std::fmt;
use std::time::Duration;

use kms_client::model::{GatewayCondition, GatewayHealth};

/// The health of one gateway, as far as the nodes know.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum State<'a> {
    /// No node has granted it a lease since the nodes started.
    Unknown,
    /// It has had no lease for so long.
    NoLease(Duration, Option<&'a GatewayCondition>),
    /// It gets leases; its condition, where it reports one.
    Leased(Option<&'a GatewayCondition>),
}

impl<'a> State<'a> {
    pub(crate) fn of(health: Option<&'a GatewayHealth>) -> Self {
        let Some(health) = health else {
            return Self::Unknown;
        };
        let condition = health.condition.as_ref();
        match health.without_lease() {
            Some(over) => Self::NoLease(over, condition),
            None => Self::Leased(condition),
        }
    }

    /// Whether nothing is wrong with it; `None` where nobody knows, and while it starts or stops.
    pub(crate) fn is_healthy(&self) -> Option<bool> {
        match self {
            Self::Unknown | Self::Leased(None) => None,
            Self::NoLease(..) => Some(false),
            Self::Leased(Some(condition)) if !condition.faults.is_empty() => Some(false),
            Self::Leased(Some(condition)) => condition.ready.then_some(true),
        }
    }
}

impl fmt::Display for State<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => out.write_str("not known"),
            Self::NoLease(over, condition) => {
                write!(out, "no lease for {} s", over.as_secs())?;
                match condition.map_or(0, |condition| condition.devices) {
                    0 => Ok(()),
                    1 => out.write_str(": its device is served for its offline allowance at most"),
                    devices => write!(
                        out,
                        ": its {devices} devices are served for their offline allowance at most"
                    ),
                }
            }
            Self::Leased(None) => out.write_str("has a lease"),
            Self::Leased(Some(condition)) => write_condition(condition, out),
        }
    }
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
        let (effect, lasts) = (fault.effect.replace('_', " "), fault.lasts.as_secs());
        write!(
            out,
            "{between}{} of {} devices {effect} for {lasts} s: {}",
            fault.devices, condition.devices, fault.reason
        )?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kms_client::model::GatewayFault;

    use super::*;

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
            let state = State::of(health);
            assert_eq!(
                (state.is_healthy(), state.to_string()),
                (healthy, text.to_owned())
            );
        };
        check(None, None, "not known");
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
            "no lease for 35 s: its 40 devices are served for their offline allowance at most",
        );
    }
}
