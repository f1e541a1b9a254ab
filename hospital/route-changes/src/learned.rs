//! Proposes rules in audit mode from what devices have sent. It stores nothing: what was observed
//! grants nothing until an operator imports it.

use std::collections::{BTreeMap, BTreeSet};

use inventory::rule_audit::conversations;
use inventory::{Row, Snapshot, Source};
use protocols::filter::ReportedViolation;
use routes::{AllowMode, Route, check};
use serde::Serialize;

/// A route with the rules that were learned for it.
#[derive(Debug, Serialize)]
pub struct Proposal {
    pub route: Route,
    /// What a person should check before it is imported.
    pub notes: Vec<String>,
}

/// Proposes rules for each route. Devices of one model at one service learn from each other, also
/// from those that are not among `routes`.
#[must_use]
pub fn propose(routes: &[&Route], snapshot: &Snapshot) -> Vec<Proposal> {
    let mut models = BTreeMap::<_, Vec<_>>::new();
    for row in snapshot.rows.iter().filter(|row| row.is_in_service()) {
        models.entry(model(row)).or_default().push(row);
    }
    let mut learned = BTreeMap::new();
    let proposal = |route: &&Route| {
        let model = snapshot.row(&route.device).map(model).unwrap_or_default();
        let rows = models.get(&model).map_or(&[][..], Vec::as_slice);
        let key = (model, route.service.clone(), route.protocol.clone());
        let senders = learned.entry(key).or_insert_with(|| senders(rows, route));
        Proposal::new(route, senders)
    };
    routes.iter().map(proposal).collect()
}

/// The devices that have sent each kind: an HL7 type such as `ORU^R01`, or the UID of a SOP class.
type Senders = BTreeMap<String, BTreeSet<String>>;

impl Proposal {
    fn new(stored: &Route, senders: &Senders) -> Self {
        let mut proposal = Self {
            route: stored.clone(),
            notes: Vec::new(),
        };
        let note = match stored.protocol.as_str() {
            _ if stored.is_enforced() => "unchanged: its rules are enforced",
            "hl7" => return proposal.learn("hl7", senders),
            "dicom" => return proposal.learn("sop_classes", senders),
            "mqtt" | "http" => {
                AllowMode::Audit.apply_to(&mut proposal.route.allow);
                "topics and paths are not reported: write its rules yourself"
            }
            _ => "unchanged: its protocol has no rules",
        };
        proposal.notes.push(note.to_owned());
        proposal
    }

    fn learn(mut self, rule: &str, senders: &Senders) -> Self {
        AllowMode::Audit.apply_to(&mut self.route.allow);
        let mut values = self.route.allow.remove(rule).unwrap_or_default();
        let stored = values.clone();
        for (kind, devices) in senders {
            // Each trigger event of a code, so that a rare alarm passes.
            let code = kind.split('^').next().unwrap_or_default().to_owned();
            let value = if rule == "hl7" {
                format!("{code}^*")
            } else {
                kind.clone()
            };
            if [kind, &code, &value]
                .into_iter()
                .any(|it| stored.contains(it))
            {
                continue;
            }
            if !self.is_valid(rule, &value) {
                self.notes.push(format!("no rule can name {kind}"));
                continue;
            }
            if let Some(device) = devices.first().filter(|_| devices.len() == 1) {
                self.notes.push(format!("only {device} sent {kind}"));
            }
            if !values.contains(&value) {
                values.push(value);
            }
        }
        if values.is_empty() {
            let note = "nothing is known yet: import this, let the device send, and export again";
            self.notes.push(note.to_owned());
        }
        self.route.allow.insert(rule.to_owned(), values);
        self
    }

    /// Devices choose their kinds, and one that is no value of a rule would fail the whole import.
    fn is_valid(&self, rule: &str, value: &str) -> bool {
        let allow = BTreeMap::from([(rule.to_owned(), vec![value.to_owned()])]);
        let protocol = self.route.protocol.parse();
        protocol.is_ok_and(|protocol| check::rules(&allow, protocol).is_ok())
    }
}

/// A device whose model no person has declared is alone: it could claim any model.
fn model(row: &Row) -> (String, String) {
    match row.what_source {
        Source::Declared | Source::Class if row.is_of_model(&row.what) => {
            (row.what.to_lowercase(), String::new())
        }
        Source::Declared | Source::Class | Source::Observed | Source::None => {
            (String::new(), row.id.clone())
        }
    }
}

fn senders(rows: &[&Row], route: &Route) -> Senders {
    let mut senders = Senders::new();
    for row in rows {
        for conversation in conversations(row, &route.service) {
            // The kinds that are seen of DICOM are commands, without their SOP classes.
            let seen = conversation.message_kinds.iter().map(String::as_str);
            let seen = seen.filter(|_| route.protocol == "hl7");
            let audited = conversation.audit.iter().flat_map(|it| &it.messages);
            let audited = audited
                .filter_map(|message| ReportedViolation::parse(&message.detail).missing_value());
            for kind in seen.chain(audited) {
                let devices = senders.entry(kind.to_owned()).or_default();
                devices.insert(row.id.clone());
            }
        }
    }
    senders
}

#[cfg(test)]
mod tests {
    use routes::Service;

    use super::*;

    fn proposal(protocol: &str, kinds: &[(&str, &[&str])]) -> Proposal {
        let service = Service::new("s", protocol, "s:1");
        let from = vec!["any".to_owned()];
        let route = Route::new("a", &service, "edge", "10.0.0.4:1".parse().unwrap(), from);
        let mut senders = Senders::new();
        for (kind, devices) in kinds {
            let devices = devices.iter().map(|it| (*it).to_owned()).collect();
            senders.insert((*kind).to_owned(), devices);
        }
        let proposal = Proposal::new(&route, &senders);
        check::route(&proposal.route).unwrap();
        assert!(proposal.route.is_audited());
        proposal
    }

    #[test]
    fn a_proposal_is_a_valid_route_whatever_devices_have_sent() {
        let kinds: [(&str, &[&str]); 3] =
            [("ORU^R01", &["a", "b"]), ("ORU^R40", &["b"]), ("x", &["a"])];
        let hl7 = proposal("hl7", &kinds);
        assert_eq!(hl7.route.allow["hl7"], ["ORU^*"]);
        assert_eq!(hl7.notes, ["only b sent ORU^R40", "no rule can name x"]);
        assert_eq!(proposal("mqtt", &[]).route.rules().count(), 0);
    }

    #[test]
    fn sop_classes_start_empty_and_cannot_be_enforced_so() {
        let mut route = proposal("dicom", &[]).route;
        assert!(route.allow["sop_classes"].is_empty());
        AllowMode::Enforce.apply_to(&mut route.allow);
        assert!(check::route(&route).is_err());
    }
}
