//! A small hospital on 10 March 2031, as the collector and the cluster would describe it.

use collector_api::v1::{
    DecisionInForce, FeedContent, Finding, FindingAdvisory, FindingTotals, FindingVulnerability,
    ListFindingsResponse, Occurrence, PatchStatus,
};
use findings::{Decision, Outcome};
use inventory::documents::Named;
use inventory::{Protection, Row, Snapshot, State, Stored};
use reports::board::{Report, SafeguardSources, Sources};

pub(crate) const TODAY: &str = "2031-03-10";

#[derive(Default)]
pub(crate) struct Hospital {
    pub(crate) name: String,
    pub(crate) snapshot: Snapshot,
    pub(crate) listed: ListFindingsResponse,
    pub(crate) days: Vec<FindingTotals>,
    pub(crate) decisions: Vec<Named<Decision>>,
}

impl Hospital {
    /// Ten devices: two with an exploited weakness, three accepted. January has no totals.
    pub(crate) fn new() -> Self {
        let mut hospital = Self::default();
        "Lakeside Hospital".clone_into(&mut hospital.name);
        let protections = [Protection::EndToEnd, Protection::Plaintext].into_iter();
        let protections = protections.chain([Protection::AllButLastMetre; 8]);
        let rows = protections.map(|protection| Row {
            protection,
            ..Row::default()
        });
        let others = [State::Unknown, State::Retired].map(|state| Row {
            state,
            ..Row::default()
        });
        hospital.snapshot.rows = rows.chain(others).collect();
        hospital.days = vec![
            totals("2030-12-31", 9, 0),
            totals("2031-02-01", 8, 0),
            totals("2031-02-28", 7, 1),
            totals("2031-03-09", 6, 3),
        ];
        hospital.listed.totals = Some(totals(TODAY, 4, 3));
        let open = [("mon-1", "available"), ("mon-2", "planned")];
        let open = open.map(|(id, patch)| occurrence(id, patch));
        hospital
            .listed
            .findings
            .push(finding(1, "KEV", open.to_vec()));
        let pumps = ["pump-1", "pump-2", "mon-1"].map(|id| occurrence(id, "forbidden"));
        hospital.accept(pumps.to_vec(), "Dr Müller", "the vendor forbids the patch");
        hospital
    }

    /// Adds a finding whose devices were accepted on 2 March until 31 March, in two documents.
    pub(crate) fn accept(&mut self, mut on: Vec<Occurrence>, owner: &str, reason: &str) {
        let number = self.listed.findings.len() as u64 + 1;
        for (index, it) in on.iter_mut().enumerate() {
            "accepted".clone_into(&mut it.state);
            it.decision = Some(DecisionInForce {
                name: format!("{number}-{}", index % 2),
                until_ms: ms("2031-03-31"),
                owner: owner.to_owned(),
                reason: reason.to_owned(),
                written_ms: ms("2031-03-02"),
                ..DecisionInForce::default()
            });
        }
        self.listed.findings.push(finding(number, "high", on));
        for part in 0..2 {
            let mut named = decision(Outcome::Accepted, "2031-03-02", reason);
            named.name = format!("{number}-{part}");
            named.stored.value.subject = format!("ADV-{number}");
            self.decisions.push(named);
        }
    }

    pub(crate) fn report(&self, month: &str) -> Report {
        self.report_with(month, SafeguardSources::default())
    }

    pub(crate) fn report_with(&self, month: &str, safeguards: SafeguardSources) -> Report {
        let sources = Sources {
            month: month.parse().unwrap(),
            zone: jiff::tz::TimeZone::UTC,
            snapshot: &self.snapshot,
            findings: ListFindingsResponse {
                now_ms: ms(TODAY),
                ..self.listed.clone()
            },
            days: self.days.clone(),
            decisions: self.decisions.clone(),
            feeds: vec![FeedContent {
                newest_advisory_ms: ms("2030-06-01"),
                kev_ms: Some(ms(TODAY)),
                ..FeedContent::default()
            }],
            safeguards,
        };
        Report::new(&sources, &self.name)
    }
}

/// The last second of a day.
pub(crate) fn ms(day: &str) -> u64 {
    let time: jiff::Timestamp = format!("{day}T23:59:59Z").parse().unwrap();
    time.as_millisecond().try_into().unwrap()
}

fn totals(day: &str, urgent_devices: u64, accepted_devices: u64) -> FindingTotals {
    FindingTotals {
        time_ms: ms(day),
        devices: 10,
        unmatched_devices: 1,
        open_devices: urgent_devices + 1,
        urgent_devices,
        exploited_devices: 2,
        accepted_devices,
        advisories: 100,
        ..FindingTotals::default()
    }
}

pub(crate) fn occurrence(id: &str, patch: &str) -> Occurrence {
    Occurrence {
        device_id: id.to_owned(),
        vendor: "Acme".to_owned(),
        model: "Vita 3".to_owned(),
        criticality: "life-support".to_owned(),
        state: "open".to_owned(),
        since_ms: ms("2030-12-01"),
        patch: Some(PatchStatus {
            state: patch.to_owned(),
            due: "2031-03-09".to_owned(),
            ..PatchStatus::default()
        }),
        ..Occurrence::default()
    }
}

pub(crate) fn finding(number: u64, worst: &str, occurrences: Vec<Occurrence>) -> Finding {
    let vulnerability = FindingVulnerability {
        cvss_vector: "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:N/A:H".to_owned(),
        ..FindingVulnerability::default()
    };
    Finding {
        number,
        rule: "advisory".to_owned(),
        worst: worst.to_owned(),
        advisory: Some(FindingAdvisory {
            id: format!("ADV-{number}"),
            vulnerabilities: vec![vulnerability],
            ..FindingAdvisory::default()
        }),
        occurrences,
        ..Finding::default()
    }
}

pub(crate) fn decision(outcome: Outcome, day: &str, reason: &str) -> Named<Decision> {
    let value = Decision {
        product: None,
        outcome,
        title: String::new(),
        until: "2031-03-31T23:59:59Z".to_owned(),
        owner: "ann".to_owned(),
        reason: reason.to_owned(),
        rule: "advisory".to_owned(),
        subject: "ADV-0".to_owned(),
        vulnerabilities: Vec::new(),
        targets: Vec::new(),
    };
    let stored = Stored {
        value,
        revision: 1,
        written_ms: ms(day),
        author: "ann".to_owned(),
    };
    let name = reason.to_owned();
    Named { name, stored }
}
