//! A site in memory, for tests: devices, advisories, decisions and a clock.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

use std::collections::HashSet;
use std::sync::Arc;

use advisories::{Catalog, Document, Indicators};
use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{self, Finding, ListFindingsRequest};
use common::confirmed_time::ClockReading;
use common::time::DAY_MS;
use inventory::{Field, Peer, Row, Snapshot, State, Stored};
use serde_json::json;

use crate::decide::{Choice, Scope, target};
use crate::decision::{Decision, Outcome, StandingProduct, Target, Who};
use crate::evaluation::detection::{Controls, Input};
use crate::evaluation::evaluate::evaluate;
use crate::evaluation::identities::Identities;
use crate::evaluation::process_disks::ProcessDisks;
use crate::evaluation::refused::Refused;
use crate::evaluation::register::{Register, Update};
use crate::evaluation::{list, totals};
use crate::host::StoredHosts;
use crate::in_force::Decisions;
use crate::patch::Patches;
use inventory::documents::Named;

#[derive(Default)]
pub struct Site {
    pub snapshot: Snapshot,
    pub hosts: StoredHosts,
    pub controls: Controls,
    pub documents: Vec<Document>,
    pub indicators: Arc<Indicators>,
    pub unreadable: HashSet<String>,
    pub decisions: Vec<Named<Decision>>,
    pub patches: Patches,
    pub register: Register,
    pub refused: Vec<Refused>,
    pub disks: ProcessDisks,
    pub are_nodes_silent: bool,
    pub elapsed_ms: u64,
    /// The sentences of the last evaluation.
    pub messages: Vec<String>,
}

impl Site {
    pub fn now_ms(&self) -> u64 {
        20_000 * DAY_MS + self.elapsed_ms
    }

    pub fn enroll(&mut self, id: &str, model: &str, version: &str) -> &mut Row {
        self.snapshot.rows.retain(|row| row.id != id);
        let mut row = Row {
            id: id.to_owned(),
            enrolled_ms: self.now_ms(),
            ..Row::default()
        };
        row.declared.set(Field::Vendor, "Norvane");
        row.declared.set(Field::Model, model);
        row.declared.set(Field::SoftwareVersion, version);
        self.snapshot.rows.push(row);
        self.row(id)
    }

    pub fn row(&mut self, id: &str) -> &mut Row {
        self.snapshot
            .rows
            .iter_mut()
            .find(|it| it.id == id)
            .unwrap()
    }

    pub fn add(&mut self, content: &str) {
        self.documents
            .push(advisories::parse(content.as_bytes()).unwrap());
    }

    /// Adds an advisory, or its next revision, for a model up to version 2.5.
    pub fn advise(&mut self, id: &str, model: &str, vulnerabilities: &[(&str, f64)]) {
        let vulnerabilities = vulnerabilities.iter().map(|(cve, score)| {
            json!({"cve": cve, "product_status": {"known_affected": ["P"]},
                   "scores": [{"products": ["P"], "cvss_v3": {"baseScore": score}}]})
        });
        let range = json!({"category": "product_version_range", "name": "<=2.5",
                           "product": {"product_id": "P", "name": format!("{model}: <=2.5")}});
        let product = json!({"category": "product_name", "name": model, "branches": [range]});
        let released = format!("2024-01-{:02}T00:00:00Z", self.documents.len() + 1);
        let tracking = json!({"id": id, "current_release_date": released, "status": "final",
                              "version": (self.documents.len() + 1).to_string()});
        let advisory = json!({
            "document": {"csaf_version": "2.0", "category": "csaf_security_advisory", "title": id,
                         "publisher": {"name": "Norvane"}, "tracking": tracking},
            "product_tree": {"branches": [
                {"category": "vendor", "name": "Norvane", "branches": [product]}]},
            "vulnerabilities": vulnerabilities.collect::<Vec<_>>(),
        });
        self.add(&advisory.to_string());
    }

    /// Decides about a finding as it is now; an acceptance lasts 30 days.
    pub fn decide(&mut self, number: u64, outcome: Outcome, who: Who, version: &str) {
        let target = Target {
            version: version.to_owned(),
            match_digest: None,
            who,
        };
        self.store(number, outcome, vec![target]);
    }

    /// The same for all devices of the finding, with the targets that the tool would write.
    pub fn answer(&mut self, number: u64, outcome: Outcome) {
        let choice = Choice {
            outcome,
            until_ms: 0,
            owner: String::new(),
            reason: String::new(),
            scope: Scope::Finding,
        };
        let entry = &self.register.entries[&number];
        let occurrences = entry.occurrences.values();
        let targets = occurrences
            .map(|on| target(&entry.finding, &choice, on))
            .collect();
        self.store(number, outcome, targets);
    }

    fn store(&mut self, number: u64, outcome: Outcome, targets: Vec<Target>) {
        self.elapsed_ms += 1;
        let finding = &self.register.entries[&number].finding;
        let until = common::time::timestamp(self.now_ms() + 30 * DAY_MS);
        let known = finding.vulnerabilities();
        let value = Decision {
            outcome,
            title: finding.title.clone(),
            until: until.unwrap().to_string(),
            owner: "ICU".to_owned(),
            reason: "letter 12".to_owned(),
            rule: finding.rule.clone(),
            subject: finding.decision_subject().to_owned(),
            vulnerabilities: known.iter().map(|it| it.id.clone()).collect(),
            targets,
            product: None,
        };
        self.push(value);
    }

    /// Gives or withdraws a standing answer about a product of Norvane, for these models.
    pub fn answer_for_product(&mut self, name: &str, outcome: Outcome, models: &[&str]) {
        self.elapsed_ms += 1;
        let product = StandingProduct {
            vendor: "NORVANE Inc.".to_owned(),
            name: name.to_owned(),
        };
        let members = Vec::from_iter(models.iter().map(|name| model(name)));
        self.push(Decision::standing(
            &product,
            &Vec::from_iter(&members),
            outcome,
        ));
    }

    /// Makes this entry of a patch document the only one.
    pub fn record_patch(&mut self, entry: &serde_json::Value) {
        let stored = Stored {
            value: serde_json::from_value(json!({"entries": [entry]})).unwrap(),
            revision: 1,
            written_ms: self.now_ms(),
            author: "erin".to_owned(),
        };
        let name = String::new();
        self.patches = Patches::new(vec![Named { name, stored }]);
    }

    fn push(&mut self, value: Decision) {
        let stored = Stored {
            value,
            revision: 1,
            written_ms: self.now_ms(),
            author: "eve".to_owned(),
        };
        let name = self.decisions.len().to_string();
        self.decisions.push(Named { name, stored });
    }

    /// Evaluates, and returns the changes of advisories' findings as `F-1 device kind`.
    pub fn evaluate(&mut self) -> Vec<String> {
        self.elapsed_ms += 1;
        let catalog = Catalog::new(self.documents.clone());
        let catalog = catalog.with_indicators(Arc::clone(&self.indicators));
        let input = Input {
            snapshot: &self.snapshot,
            catalog: &catalog,
            identities: &Identities::new(&self.register, &catalog, self.unreadable.clone()),
            decisions: &Decisions::new(self.decisions.clone()),
            refused: &self.refused,
            is_refused_current: !self.are_nodes_silent,
            disks: &self.disks,
            hosts: &self.hosts,
            sessions: &Default::default(),
            controls: &self.controls,
            now_ms: self.now_ms(),
        };
        let clock = ClockReading::at(input.now_ms);
        let update = evaluate(&self.register, &input, &self.patches, &clock);
        let changes = changes_of(&update);

        let reworded = evaluate(&reworded(&self.register), &input, &self.patches, &clock);
        assert_eq!(changes_of(&reworded), changes, "it reads a stored sentence");

        self.messages = update.changes.iter().map(|it| it.message.clone()).collect();
        self.register.apply(update);
        self.register.totals = totals::count(&self.register, &input);
        let again = evaluate(&self.register, &input, &self.patches, &clock);
        assert!(
            again.is_empty(),
            "the same input changes it again: {again:?}"
        );
        changes
    }

    /// Evaluates, and returns a line for each change with its sentence.
    pub fn history(&mut self) -> String {
        let changes = self.evaluate().into_iter().zip(&self.messages);
        changes
            .map(|(change, message)| format!("{change}: {message}\n"))
            .collect()
    }

    /// The same with `row` as the only one.
    pub fn history_of(&mut self, row: Row) -> String {
        self.snapshot.rows = vec![row];
        self.history()
    }

    pub fn list(&self) -> Vec<Finding> {
        let request = ListFindingsRequest {
            rules: vec![ADVISORY.to_owned(), QUESTION.to_owned()],
            ..ListFindingsRequest::default()
        };
        list::list(&self.register, &request)
    }
}

fn changes_of(update: &Update) -> Vec<String> {
    let lines = update.changes.iter().map(|change| {
        let device_id = &change.occurrence.device_id;
        format!("F-{} {device_id} {}", change.number, change.kind)
    });
    lines.collect()
}

/// The same findings as a version with other sentences would have stored them.
fn reworded(register: &Register) -> Register {
    let mut register = register.clone();
    for entry in register.entries.values_mut() {
        entry.finding.title = "another title".to_owned();
        entry.finding.remedy = "Another remedy.".to_owned();
        for occurrence in entry.occurrences.values_mut() {
            occurrence.why = "another clause".to_owned();
        }
    }
    register
}

pub fn devices(ids: &[&str]) -> Who {
    Who::Devices(ids.iter().map(ToString::to_string).collect())
}

pub fn model(name: &str) -> Who {
    Who::Model {
        vendor: "Norvane".to_owned(),
        model: name.to_owned(),
    }
}

/// An active device of which this was observed.
pub fn device(id: &str, observe: impl FnOnce(&mut v1::ObservedDevice)) -> Row {
    let mut observed = v1::ObservedDevice::default();
    observe(&mut observed);
    Row {
        id: id.to_owned(),
        state: State::Active,
        observed: Some(observed),
        ..Row::default()
    }
}

pub fn direct(transport: &str, address: &str, last_day: u64) -> Peer {
    Peer {
        name: address.to_owned(),
        protocol: transport.to_owned(),
        last_seen_ms: last_day * DAY_MS,
        ..Peer::default()
    }
}

#[track_caller]
pub fn assert_unresolved(history: &str) {
    assert!(
        history.contains("updated: No recent evidence") && !history.contains("resolved"),
        "{history}"
    );
}

#[track_caller]
pub fn assert_resolved(history: &str, reason: &str) {
    assert!(
        history.contains("resolved: ") && history.contains(reason),
        "{reason}: {history}"
    );
}
