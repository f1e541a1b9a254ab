//! A site in memory: devices, advisories, decisions and a clock.

use std::collections::HashSet;

use advisories::{Catalog, Document};
use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{Finding, ListFindingsRequest};
use common::confirmed_time::ClockReading;
use findings::patch::Patches;
use findings::{Decision, Decisions, Named, Outcome, Target, Who};
use inventory::{Field, Row, Snapshot, Stored};
use serde_json::json;

use crate::discovery::stored::StoredHosts;
use crate::findings::evaluate::evaluate;
use crate::findings::identities::Identities;
use crate::findings::refused::Refused;
use crate::findings::register::Register;
use crate::findings::rule::Input;
use crate::findings::{list, totals};
use crate::limits::DAY_MS;

#[derive(Default)]
pub(super) struct Site {
    pub(super) snapshot: Snapshot,
    pub(super) hosts: StoredHosts,
    pub(super) documents: Vec<Document>,
    pub(super) unreadable: HashSet<String>,
    pub(super) decisions: Vec<Named<Decision>>,
    pub(super) register: Register,
    pub(super) refused: Vec<Refused>,
    pub(super) are_nodes_silent: bool,
    /// Since the start of the test.
    pub(super) elapsed_ms: u64,
    /// The sentences of the last evaluation.
    pub(super) messages: Vec<String>,
}

impl Site {
    pub(super) fn now_ms(&self) -> u64 {
        20_000 * DAY_MS + self.elapsed_ms
    }

    pub(super) fn enroll(&mut self, id: &str, model: &str, version: &str) -> &mut Row {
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

    pub(super) fn row(&mut self, id: &str) -> &mut Row {
        self.snapshot
            .rows
            .iter_mut()
            .find(|it| it.id == id)
            .unwrap()
    }

    pub(super) fn add(&mut self, content: &str) {
        self.documents
            .push(advisories::parse(content.as_bytes()).unwrap());
    }

    /// Adds an advisory, or its next revision, for a model up to version 2.5.
    pub(super) fn advise(&mut self, id: &str, model: &str, vulnerabilities: &[(&str, f64)]) {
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
    pub(super) fn decide(&mut self, number: u64, outcome: Outcome, who: Who, version: &str) {
        self.elapsed_ms += 1;
        let finding = &self.register.entries[&number].finding;
        let until = jiff::Timestamp::from_millisecond((self.now_ms() + 30 * DAY_MS) as i64);
        let known = finding.advisory.clone().unwrap_or_default().vulnerabilities;
        let value = Decision {
            outcome,
            title: finding.title.clone(),
            until: until.unwrap().to_string(),
            owner: "ICU".to_owned(),
            reason: "letter 12".to_owned(),
            rule: finding.rule.clone(),
            subject: finding.decision_subject().to_owned(),
            vulnerabilities: known.iter().map(|it| it.id.clone()).collect(),
            targets: vec![Target {
                version: version.to_owned(),
                who,
            }],
        };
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
    pub(super) fn evaluate(&mut self) -> Vec<String> {
        self.elapsed_ms += 1;
        let catalog = Catalog::new(self.documents.clone());
        let input = Input {
            snapshot: &self.snapshot,
            catalog: &catalog,
            identities: &Identities::new(&self.register, &catalog, self.unreadable.clone()),
            decisions: &Decisions::new(self.decisions.clone()),
            refused: &self.refused,
            is_refused_current: !self.are_nodes_silent,
            hosts: &self.hosts,
            now_ms: self.now_ms(),
        };
        let clock = ClockReading::at(input.now_ms);
        let update = evaluate(&self.register, &input, &Patches::default(), &clock);
        let changes = update.changes.iter();
        let changes =
            changes.map(|it| format!("F-{} {} {}", it.number, it.occurrence.device_id, it.kind));
        let changes = changes.collect();
        self.messages = update.changes.iter().map(|it| it.message.clone()).collect();
        self.register.apply(update);
        self.register.totals = totals::count(&self.register, &input);
        let again = evaluate(&self.register, &input, &Patches::default(), &clock);
        assert!(
            again.is_empty(),
            "the same input changes it again: {again:?}"
        );
        changes
    }

    pub(super) fn list(&self) -> Vec<Finding> {
        let request = ListFindingsRequest {
            rules: vec![ADVISORY.to_owned(), QUESTION.to_owned()],
            ..ListFindingsRequest::default()
        };
        list::list(&self.register, &request)
    }
}

pub(super) fn devices(ids: &[&str]) -> Who {
    Who::Devices(ids.iter().map(ToString::to_string).collect())
}

pub(super) fn model(name: &str) -> Who {
    Who::Model {
        vendor: "Norvane".to_owned(),
        model: name.to_owned(),
    }
}
