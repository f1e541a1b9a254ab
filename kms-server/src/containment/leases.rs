//! When this node last granted a lease to each gateway, and what the gateway then reported about
//! itself.
//!
//! In memory only: a request for the cluster's status asks every node, and the newest report
//! counts.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use common::ids::DeviceId;
use common::version::ProgramReport;
use ward_proto::DEVICES_WITHOUT_PAYLOADS_MAX;
use ward_proto::peer::v1::HeardGateway;
use ward_proto::v1::{GatewayCondition, GatewayHealth, Program};

#[derive(Default)]
pub(crate) struct Leases(Mutex<BTreeMap<String, Granted>>);

struct Granted {
    at: Instant,
    runs: Duration,
    condition: Option<GatewayCondition>,
}

impl Leases {
    /// Records a lease that was granted to a gateway, and how long it runs. After an upgrade the
    /// gateway's former process still gets leases, and reports no condition: the report of the new
    /// process remains valid as long as its lease runs.
    pub(crate) fn granted(
        &self,
        gateway_id: &str,
        runs: Duration,
        condition: Option<GatewayCondition>,
        now: Instant,
    ) {
        let mut all = self.all();
        let last = all.get(gateway_id).filter(|it| it.condition.is_some());
        if condition.is_none() && last.is_some_and(|last| now < last.at + last.runs) {
            return;
        }
        if all.len() >= GATEWAYS_MAX && !all.contains_key(gateway_id) {
            let oldest = all.iter().min_by_key(|(_, granted)| granted.at);
            if let Some(oldest) = oldest.map(|(id, _)| id.clone()) {
                all.remove(&oldest);
            }
        }
        let granted = Granted {
            at: now,
            runs,
            condition: condition.map(bounded),
        };
        all.insert(gateway_id.to_owned(), granted);
    }

    /// Every gateway that was granted a lease, with its health at that time.
    pub(crate) fn gateway_health(&self, now: Instant) -> Vec<HeardGateway> {
        let all = self.all();
        let gateways = all.iter().map(|(id, granted)| HeardGateway {
            gateway_id: id.clone(),
            health: Some(GatewayHealth {
                heard_ms: milliseconds(now.saturating_duration_since(granted.at)),
                lease_ms: milliseconds(granted.runs),
                condition: granted.condition.clone(),
            }),
        });
        gateways.collect()
    }

    /// Whether one report about a gateway replaces another: the newer one does, but a report
    /// without a condition only if no lease of one with a condition still runs.
    pub(crate) fn supersedes(one: &GatewayHealth, other: &GatewayHealth) -> bool {
        let is_valid = |it: &GatewayHealth| it.condition.is_some() && it.heard_ms < it.lease_ms;
        match (is_valid(one), is_valid(other)) {
            (true, false) => true,
            (false, true) => false,
            (_, _) => one.heard_ms < other.heard_ms,
        }
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Granted>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Limits a condition to what a gateway of this version reports, with single words as texts.
fn bounded(mut condition: GatewayCondition) -> GatewayCondition {
    let is_identifier = |text: &str| {
        (1..=FAULT_TEXT_BYTES_MAX).contains(&text.len())
            && text
                .bytes()
                .all(|it| it.is_ascii_alphabetic() || it == b'_')
    };
    condition
        .faults
        .retain(|fault| is_identifier(&fault.reason) && is_identifier(&fault.effect));
    condition.faults.truncate(FAULTS_MAX);

    condition
        .floating
        .retain(|it| it.address.parse::<IpAddr>().is_ok());
    condition.floating.truncate(FLOATING_MAX);

    condition.disks.retain(|disk| is_identifier(&disk.folder));
    condition.disks.truncate(DISKS_MAX);

    // The conversion drops a text that is no version.
    let checked = |program: Program| Program::from(ProgramReport::from(&program));
    condition.program = condition.program.map(checked);
    condition.rules_program = condition.rules_program.map(checked);

    let devices = &mut condition.devices_without_payloads;
    devices.retain(|id| id.parse::<DeviceId>().is_ok());
    devices.truncate(DEVICES_WITHOUT_PAYLOADS_MAX);
    condition
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The maximum number of gateways; the one with the oldest lease is replaced.
const GATEWAYS_MAX: usize = 4_096;
/// Most faults of one gateway.
const FAULTS_MAX: usize = 32;
/// Most floating addresses of one gateway.
const FLOATING_MAX: usize = 256;
/// Most disks of one gateway.
const DISKS_MAX: usize = 8;
/// The longest reason or effect of a fault.
const FAULT_TEXT_BYTES_MAX: usize = 40;

#[cfg(test)]
mod tests {
    use ward_proto::v1::GatewayFault;

    use super::*;

    #[test]
    fn the_last_lease_of_each_gateway_is_reported_with_its_condition() {
        let leases = Leases::default();
        let began = sys::clock::monotonic();
        let with_faults = |reasons: &[&str]| GatewayCondition {
            archive_without_store: false,
            devices_without_payloads: Vec::new(),
            floating: Vec::new(),
            disks: Vec::new(),
            ledger: 0,
            program: None,
            rules_program: None,
            ready: false,
            devices: 2,
            faults: reasons
                .iter()
                .map(|reason| GatewayFault {
                    reason: (*reason).to_owned(),
                    effect: "not_served".to_owned(),
                    ..GatewayFault::default()
                })
                .collect(),
        };
        let runs = Duration::from_secs(10);
        leases.granted("edge", runs, None, began);
        let later = began + Duration::from_secs(3);
        // Texts that are not identifiers are dropped.
        let unfiltered = with_faults(&["CORE_UNREACHABLE", "\x1b[2J", ""]);
        leases.granted("edge", runs, Some(unfiltered), later);
        let gateways = leases.gateway_health(later + Duration::from_secs(2));
        let health = GatewayHealth {
            heard_ms: 2_000,
            lease_ms: 10_000,
            condition: Some(with_faults(&["CORE_UNREACHABLE"])),
        };
        let edge = HeardGateway {
            gateway_id: "edge".to_owned(),
            health: Some(health),
        };
        assert!(gateways == [edge]);
    }

    // Mutation: the latest report wins, whichever process sent it.
    #[test]
    fn a_report_without_a_condition_does_not_replace_one_with_a_lease() {
        let leases = Leases::default();
        let began = sys::clock::monotonic();
        let at = |seconds| began + Duration::from_secs(seconds);
        let runs = Duration::from_secs(10);
        let health_at = |seconds| {
            let reported = leases.gateway_health(at(seconds)).remove(0).health.unwrap();
            (reported.heard_ms, reported.condition.is_some())
        };
        let condition = GatewayCondition::default();
        leases.granted("edge", runs, Some(condition.clone()), began);
        leases.granted("edge", runs, None, at(9));
        assert_eq!(health_at(9), (9_000, true));
        // An older program that replaced it never reports a condition.
        leases.granted("edge", runs, None, at(11));
        assert_eq!(health_at(12), (1_000, false));

        let health = |age_ms, condition: Option<&GatewayCondition>| GatewayHealth {
            heard_ms: age_ms,
            lease_ms: 10_000,
            condition: condition.cloned(),
        };
        let with_condition = |age_ms| health(age_ms, Some(&condition));
        assert!(Leases::supersedes(&with_condition(9_000), &health(1, None)));
        assert!(!Leases::supersedes(
            &health(1, None),
            &with_condition(9_000)
        ));
        assert!(Leases::supersedes(
            &health(1, None),
            &with_condition(10_000)
        ));
        assert!(Leases::supersedes(&with_condition(1), &with_condition(2)));
    }
}
