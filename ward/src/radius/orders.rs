//! How far each quarantine and release has come on this host. No I/O and no clock.
//!
//! ```text
//! in the file → FreeRADIUS gives the answer → switches end the session → a new session is seen
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use collector_api::v1::{RadiusOrder, SwitchSession};
use segments::vlan::{Mac, Quarantine, has_arrived};
use serde::{Deserialize, Serialize};

use super::server::Decision;
use super::settings::Switch;
use super::switch::{SwitchAnswer, describe_refusal};

/// The quarantines that are in the file, and the recent releases.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Orders {
    by_mac: BTreeMap<Mac, Order>,
    /// The number that was last given to a round.
    last_round: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    /// Without the answers of the switches.
    report: RadiusOrder,
    /// By the name of the switch.
    answers: BTreeMap<String, SwitchAnswer>,
    /// The switches that have failed, and are to get the request again.
    #[serde(skip)]
    repeated: BTreeSet<String>,
    /// It ties an answer to its request.
    round: u64,
    /// How often the device has returned in the wrong VLAN, and was disconnected again.
    repetitions: u32,
    /// When it was last tried, at FreeRADIUS or at the switches.
    #[serde(skip)]
    tried: Option<Instant>,
}

/// One request that a switch is to get.
pub(super) struct Request {
    pub(super) mac: Mac,
    round: u64,
}

impl Orders {
    /// Follows the cluster. `epochs` has that of each device's present order.
    pub(super) fn update(
        &mut self,
        quarantines: &[Quarantine],
        vlan: u32,
        epochs: &BTreeMap<&str, u64>,
    ) {
        let in_force = quarantines.iter().filter(|it| it.left_out.is_empty());
        let in_force = BTreeMap::from_iter(in_force.filter_map(|it| Some((it.mac.as_ref()?, it))));

        for (mac, quarantine) in &in_force {
            let known = self.by_mac.get(*mac).map(|order| &order.report);
            if known.is_none_or(|known| known.is_release || known.vlan != vlan) {
                self.begin(mac, &quarantine.device, vlan, false);
            }
            if let Some(order) = self.by_mac.get_mut(*mac) {
                order.report.device_id.clone_from(&quarantine.device);
            }
        }

        let ended = self
            .quarantined()
            .filter(|(mac, _)| !in_force.contains_key(mac));
        for (mac, former) in Vec::from_iter(ended.map(|(mac, it)| (mac.clone(), it.clone()))) {
            self.begin(&mac, &former.device_id, former.vlan, true);
        }

        for Order { report, .. } in self.by_mac.values_mut() {
            report.epoch = epochs.get(report.device_id.as_str()).copied().unwrap_or(0);
        }
    }

    pub(super) fn quarantined(&self) -> impl Iterator<Item = (&Mac, &RadiusOrder)> {
        let all = self.by_mac.iter().map(|(mac, order)| (mac, &order.report));
        all.filter(|(_, report)| !report.is_release)
    }

    /// The addresses for which FreeRADIUS is to be queried now.
    pub(super) fn unanswered(&self, now: Instant) -> Vec<Mac> {
        let orders = self.by_mac.iter();
        let due = orders.filter(|(_, order)| !order.report.is_answered && order.is_due(now));

        due.map(|(mac, _)| mac.clone()).collect()
    }

    pub(super) fn note_decision(&mut self, mac: &Mac, decision: Decision, now: Instant) {
        let Some(order) = self.by_mac.get_mut(mac) else {
            return;
        };
        let report = &mut order.report;
        let is_in_quarantine = decision == Decision::Accepted(report.vlan);

        report.is_answered = is_in_quarantine != report.is_release;
        report.wrong_answer = match decision {
            _ if report.is_answered => String::new(),
            Decision::Rejected => REJECTED.to_owned(),
            Decision::Accepted(0) => format!("gives it no VLAN; {OVERRULED}"),
            Decision::Accepted(vlan) => format!("gives it VLAN {vlan}; {OVERRULED}"),
        };
        order.tried = Some(now);
    }

    pub(super) fn note_session(&mut self, mac: &Mac, session: &SwitchSession) {
        if let Some(order) = self.by_mac.get_mut(mac) {
            order.report.session = Some(session.clone());
        }
    }

    /// The next requests for a switch.
    pub(super) fn requests(&mut self, switch: &str, count_max: usize) -> Vec<Request> {
        let orders = self.by_mac.iter_mut();
        let mut due = Vec::from_iter(orders.filter(|(_, order)| order.needs_request(switch)));

        // A new order does not wait behind the repetitions for a silent switch.
        due.sort_by_key(|(_, order)| std::cmp::Reverse(order.round));
        let requests = due.into_iter().take(count_max).map(|(mac, order)| {
            // A session from before the request says nothing about its effect.
            if !order.is_acknowledged() {
                order.report.session = None;
            }
            Request {
                mac: mac.clone(),
                round: order.round,
            }
        });
        requests.collect()
    }

    pub(super) fn note_answer(&mut self, request: &Request, switch: &str, answer: SwitchAnswer) {
        let order = self.by_mac.get_mut(&request.mac);

        if let Some(order) = order.filter(|order| order.round == request.round) {
            order.answers.insert(switch.to_owned(), answer);
            order.repeated.remove(switch);
        }
    }

    /// Lets requests be repeated at switches that have failed, and for devices that have returned
    /// in the wrong VLAN. Forgets old releases.
    pub(super) fn retry(&mut self, now: Instant) {
        self.by_mac.retain(|_, order| {
            let tried = *order.tried.get_or_insert(now);
            let is_old = now.duration_since(tried) >= RELEASE_RETENTION;
            !(order.report.is_release && order.report.is_answered && is_old)
        });

        for order in self.by_mac.values_mut() {
            if order.report.is_answered && order.is_due(now) && !order.has_arrived() {
                order.retry(now);
            }
        }
    }

    /// With the devices of `quarantines` that are left out.
    pub(super) fn reports(
        &self,
        quarantines: &[Quarantine],
        switches: &[Switch],
    ) -> Vec<RadiusOrder> {
        let in_force = BTreeSet::from_iter(self.quarantined().map(|(mac, _)| mac));
        let mut reports = Vec::from_iter(self.by_mac.values().map(|order| order.report(switches)));

        for quarantine in quarantines {
            let mac = quarantine.mac.as_ref();
            let mut report = match mac.filter(|mac| in_force.contains(mac)) {
                Some(mac) if self.by_mac[mac].report.device_id == quarantine.device => continue,
                // Two isolated devices are declared with it.
                Some(mac) => self.by_mac[mac].report(switches),
                None => RadiusOrder::default(),
            };

            report.device_id.clone_from(&quarantine.device);
            report.epoch = quarantine.epoch;
            report.mac = mac.map(Mac::to_string).unwrap_or_default();
            report.left_out.clone_from(&quarantine.left_out);
            reports.push(report);
        }
        reports
    }

    fn begin(&mut self, mac: &Mac, device_id: &str, vlan: u32, is_release: bool) {
        self.last_round += 1;

        let order = Order {
            report: RadiusOrder {
                device_id: device_id.to_owned(),
                mac: mac.to_string(),
                vlan,
                is_release,
                ..RadiusOrder::default()
            },
            answers: BTreeMap::new(),
            repeated: BTreeSet::new(),
            round: self.last_round,
            repetitions: 0,
            tried: None,
        };
        self.by_mac.insert(mac.clone(), order);
    }
}

impl Order {
    fn has_arrived(&self) -> bool {
        let session = self.report.session.as_ref();
        session.is_some_and(|session| has_arrived(&self.report, session))
    }

    fn is_acknowledged(&self) -> bool {
        self.answers
            .values()
            .any(|answer| *answer == SwitchAnswer::Acknowledged)
    }

    fn is_due(&self, now: Instant) -> bool {
        let is_new = !self.report.is_answered && self.report.wrong_answer.is_empty();
        is_new
            || self
                .tried
                .is_none_or(|at| now.duration_since(at) >= RETRY_PAUSE)
    }

    fn needs_request(&self, switch: &str) -> bool {
        let is_unanswered = !self.answers.contains_key(switch) || self.repeated.contains(switch);
        self.report.is_answered && is_unanswered && !self.has_arrived()
    }

    fn retry(&mut self, now: Instant) {
        let is_acknowledged = self.is_acknowledged();

        // The switch may have queried a second RADIUS host before that had the new answer.
        let session = self.report.session.as_ref();
        let is_elsewhere = session.is_some_and(|session| !session.has_ended && session.vlan != 0);
        if is_acknowledged && is_elsewhere && self.repetitions < REPETITIONS_MAX {
            self.repetitions += 1;
            self.answers.clear();
            self.tried = Some(now);
        }

        let failed = self.answers.iter().filter(|(_, answer)| {
            !is_acknowledged && matches!(answer, SwitchAnswer::Silent | SwitchAnswer::Refused(_))
        });
        self.repeated = failed.map(|(switch, _)| switch.clone()).collect();
        if !self.repeated.is_empty() {
            self.tried = Some(now);
        }
    }

    fn report(&self, switches: &[Switch]) -> RadiusOrder {
        let mut report = self.report.clone();

        for Switch { name, .. } in switches {
            match self.answers.get(name) {
                Some(SwitchAnswer::Acknowledged) => report.acknowledged.push(name.clone()),
                Some(SwitchAnswer::Refused(cause)) => {
                    report.refused.push(describe_refusal(name, *cause));
                }
                Some(SwitchAnswer::Silent) => report.silent.push(name.clone()),
                Some(SwitchAnswer::NoSession) => {}
                None => report.untried += 1,
            }
        }

        report.acknowledged.truncate(SWITCHES_NAMED);
        report.silent.truncate(SWITCHES_NAMED);
        report.refused.truncate(1);
        report
    }
}

const REJECTED: &str = "rejects its MAC address, so it has another kind of login, or none; shut its \
                        port down, or set `admit` in ward.toml";
const OVERRULED: &str = "put `ward` last in `post-auth` of its site";

const RETRY_PAUSE: Duration = Duration::from_secs(30);
/// A device that logs in by 802.1X returns to its VLAN however often it is disconnected.
const REPETITIONS_MAX: u32 = 2;
/// A release is reported for so long after its last request.
const RELEASE_RETENTION: Duration = Duration::from_hours(24);
const SWITCHES_NAMED: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    struct Host {
        orders: Orders,
        now: Instant,
    }

    fn mac() -> Mac {
        Mac::parse("02:00:00:00:00:01").unwrap()
    }

    impl Host {
        fn with_quarantine() -> Self {
            let mut host = Self {
                orders: Orders::default(),
                now: sys::clock::monotonic(),
            };
            let quarantine = Quarantine {
                device: "pc".to_owned(),
                epoch: 1,
                mac: Some(mac()),
                left_out: String::new(),
            };

            host.orders.update(&[quarantine], 666, &BTreeMap::new());
            host
        }

        fn decide(&mut self, decision: Decision) {
            self.orders.note_decision(&mac(), decision, self.now);
        }

        /// Returns whether the switch has got a request.
        fn serve(&mut self, answer: SwitchAnswer) -> bool {
            let request = self.orders.requests("icu-1", 1).pop();
            let noted = request.map(|it| self.orders.note_answer(&it, "icu-1", answer));
            noted.is_some()
        }

        fn see(&mut self, vlan: u32) {
            let session = SwitchSession {
                vlan,
                ..SwitchSession::default()
            };
            self.orders.note_session(&mac(), &session);
        }

        fn wait(&mut self) {
            self.now += RETRY_PAUSE;
            self.orders.retry(self.now);
        }
    }

    #[test]
    fn no_switch_gets_a_request_before_freeradius_gives_the_answer() {
        let mut host = Host::with_quarantine();

        for decision in [Decision::Rejected, Decision::Accepted(30)] {
            host.decide(decision);
            assert!(!host.serve(SwitchAnswer::Acknowledged), "{decision:?}");
        }
        host.decide(Decision::Accepted(666));
        assert!(host.serve(SwitchAnswer::Acknowledged));

        host.orders.update(&[], 666, &BTreeMap::new());
        host.decide(Decision::Accepted(666));
        assert!(!host.serve(SwitchAnswer::Acknowledged));
        host.decide(Decision::Accepted(30));
        assert!(host.serve(SwitchAnswer::Acknowledged));
    }

    #[test]
    fn a_failed_request_is_repeated_until_it_is_acknowledged() {
        let mut host = Host::with_quarantine();
        host.decide(Decision::Accepted(666));

        for answer in [
            SwitchAnswer::Silent,
            SwitchAnswer::Refused(506),
            SwitchAnswer::Acknowledged,
        ] {
            assert!(host.serve(answer.clone()), "{answer:?}");
            assert!(!host.serve(answer));
            host.wait();
        }
        assert!(!host.serve(SwitchAnswer::Acknowledged));
    }

    #[test]
    fn a_device_that_returns_to_its_vlan_is_disconnected_three_times() {
        let mut host = Host::with_quarantine();
        host.decide(Decision::Accepted(666));

        let mut requests = 0;
        for _ in 0..10 {
            requests += u32::from(host.serve(SwitchAnswer::Acknowledged));
            host.see(30);
            host.wait();
        }
        assert_eq!(requests, 3);
    }

    #[test]
    fn a_device_that_another_host_has_moved_is_not_disconnected_again() {
        let mut host = Host::with_quarantine();

        host.see(666);
        host.decide(Decision::Accepted(666));
        assert!(!host.serve(SwitchAnswer::Acknowledged));
    }

    #[test]
    fn a_late_answer_does_not_count_for_the_release() {
        let mut host = Host::with_quarantine();
        host.decide(Decision::Accepted(666));
        let late = host.orders.requests("icu-1", 1).pop().unwrap();

        host.orders.update(&[], 666, &BTreeMap::new());
        host.decide(Decision::Accepted(30));
        host.orders
            .note_answer(&late, "icu-1", SwitchAnswer::Acknowledged);
        assert!(host.serve(SwitchAnswer::Acknowledged));
    }
}
