//! Reads the summaries of cases, and makes the metrics by which Prometheus calls the team.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use collector_api::finding::FindingState;
use common::document::DocumentKind;
use common::ids::{NAME_BYTES_MAX, is_id};
use findings::evaluation::{Entry, Register, Violation, alarm_subject};
use findings::host::StoredHosts;
use findings::{Rating, Severity};
use inventory::Row;
use kms_client::Client;
use kms_client::documents::CaseSummary;
use metrics::gauge;
use metrics_exporter_prometheus::PrometheusBuilder;
use tokio::time::sleep;

use super::declarations::{LASTING, advice};
use crate::limits::{CASE_SERIES_MAX, CASES_POLL};

#[derive(Default)]
pub(crate) struct Cases(Mutex<Latest>);

#[derive(Default)]
struct Latest {
    /// When the last reading began, whether it succeeded or not.
    began: Option<Instant>,
    /// By id. They outlast a failed reading, so that no alert ends because the cluster is away.
    summaries: BTreeMap<String, CaseSummary>,
    read_ms: u64,
    /// Whether the last reading succeeded for all cases.
    is_readable: bool,
    /// Whether an alarm waits for a case, or a reading has failed for a reason that passes.
    is_awaited: bool,
    last_seen: LastSeen,
}

/// When the cause of an alarm last occurred: by subject, then by device.
type LastSeen = HashMap<String, HashMap<String, u64>>;

impl Cases {
    /// Reads the cases for as long as the process runs. Each reading is an audit record, so a
    /// cluster without cases and alarms has only those that come with the declarations.
    pub(crate) async fn follow(&self, client: &Client) -> Infallible {
        loop {
            sleep(CASES_POLL).await;
            if self.is_polled() {
                self.read(client).await;
            }
        }
    }

    fn is_polled(&self) -> bool {
        let latest = self.locked();
        latest.is_awaited || !latest.summaries.is_empty()
    }

    pub(crate) async fn read(&self, client: &Client) {
        let began = Some(sys::clock::monotonic());
        let read = Box::pin(client.list_documents(DocumentKind::Case)).await;
        let mut latest = self.locked();
        if began < latest.began {
            return;
        }
        let is_news = latest.is_readable || latest.began.is_none();
        let problem = match read {
            Ok(documents) => {
                let parsed = documents.iter();
                let parsed = parsed.filter_map(|it| Some((it.name.clone(), it.json().ok()?)));
                latest.summaries = parsed.collect();
                latest.read_ms = sys::clock::wall_ms();
                let mut names = documents.iter().map(|it| &it.name);
                let damaged = names.find(|id| !latest.summaries.contains_key(*id));
                damaged.map(|id| format!("a summary is damaged; `ward case note {id}` rewrites it"))
            }
            Err(error) => {
                latest.is_awaited |= !LASTING.contains(&error.reason());
                Some(format!("{}{}", error.message(), advice(client, &error)))
            }
        };
        latest.is_readable = problem.is_none();
        latest.began = began;
        if let Some(problem) = problem.filter(|_| is_news) {
            tracing::warn!("alerts about cases may be missing: {problem}");
        }
    }

    /// A finding has only its first time, and stays open long after its last.
    pub(crate) fn note_last_seen(
        &self,
        rows: &[Row],
        hosts: &StoredHosts,
        violations: &[(&Row, Violation)],
    ) {
        let mut last_seen = LastSeen::new();
        let mut note = |subject: &str, id: String, time_ms: u64| {
            let devices = last_seen.entry(subject.to_owned()).or_default();
            let last_ms = devices.entry(id).or_default();
            *last_ms = time_ms.max(*last_ms);
        };
        for row in rows {
            let alarms = row.observed.iter().flat_map(|seen| &seen.alarms);
            for alarm in alarms.filter(|it| Severity::named(&it.severity) == Severity::High) {
                note(&alarm_subject(alarm), row.id.clone(), alarm.latest_ms());
            }
            for alert in row.hosts.iter().flat_map(|host| &host.alerts) {
                note(&alert.id, row.id.clone(), alert.last_seen_ms);
            }
        }
        for (address, stored) in &hosts.by_address {
            for contact in &stored.host.contacts {
                let id = stored.device_id.clone();
                let id = id.unwrap_or_else(|| format!("?{address}"));
                note(&contact.indicator, id, contact.peer.last_seen_ms);
            }
        }
        for (row, violation) in violations {
            note(&violation.subject, row.id.clone(), violation.time_ms);
        }
        self.locked().last_seen = last_seen;
    }

    /// The metrics in Prometheus' format. Each page has its own recorder, because a recorder never
    /// drops a series.
    pub(crate) fn render(&self, register: &Register) -> String {
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || self.locked().set_gauges(register));
        recorder.handle().render()
    }

    fn locked(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Latest {
    fn set_gauges(&mut self, register: &Register) {
        gauge!("ward_collector_cases_readable").set(u8::from(self.is_readable));
        gauge!("ward_collector_cases_read_timestamp_seconds").set((self.read_ms / 1000) as f64);
        // A restart or an upgrade must not call the team about the alarms that it works on.
        if self.read_ms == 0 {
            return;
        }
        self.is_awaited = false;
        let coverage = Coverage::of(self.summaries.values());
        let entries = register.entries.values().rev();
        let last_seen = &self.last_seen;
        let alarms = entries.map(|it| (&it.finding, coverage.count_uncovered(it, last_seen)));
        for (finding, devices) in alarms.filter(|it| it.1 != 0).take(CASE_SERIES_MAX) {
            let labels = [("finding", finding.id()), ("rule", finding.rule.clone())];
            gauge!("ward_collector_alarms_without_case", &labels).set(devices as f64);
            self.is_awaited = true;
        }
        let cases = self.summaries.iter().rev();
        let without_lead = cases.filter(|(_, case)| case.closed_ms == 0 && !case.has_lead);
        for (id, case) in without_lead.take(CASE_SERIES_MAX) {
            let labels = [("case", id.clone()), ("drill", case.is_drill.to_string())];
            gauge!("ward_collector_case_without_lead", &labels).set(1.0);
        }
        self.set_due_times("ward_collector_case_deadline_timestamp_seconds", |case| {
            &case.deadlines_ms
        });
        self.set_due_times("ward_collector_case_follow_up_timestamp_seconds", |case| {
            &case.follow_ups_ms
        });
    }

    /// Sets the earliest times. Closing a case does not end what is still due.
    fn set_due_times(&self, name: &'static str, times: fn(&CaseSummary) -> &BTreeMap<String, u64>) {
        let mut due = Vec::new();
        for (id, case) in &self.summaries {
            let steps = times(case).iter();
            due.extend(steps.map(|(step, due_ms)| (*due_ms, id, step.as_str(), case.is_drill)));
        }
        due.sort_unstable();
        for (due_ms, id, step, is_drill) in due.into_iter().take(CASE_SERIES_MAX) {
            // The cluster does not check a document's body, and labels end up in mails.
            let step = Some(step).filter(|step| is_id(step, NAME_BYTES_MAX));
            let labels = [
                ("case", id.clone()),
                ("drill", is_drill.to_string()),
                ("step", step.unwrap_or("STEP").to_owned()),
            ];
            gauge!(name, &labels).set((due_ms / 1000) as f64);
        }
    }
}

/// Until when an alarm may have occurred to be in a case: by device, and by rule and subject.
#[derive(Default)]
struct Coverage<'a> {
    devices: HashMap<&'a str, u64>,
    findings: HashMap<(&'a str, &'a str), u64>,
}

impl<'a> Coverage<'a> {
    /// An open drill covers only the past of its own alarms, so that it hides no attack.
    fn of(cases: impl Iterator<Item = &'a CaseSummary>) -> Self {
        let mut coverage = Self::default();
        for case in cases {
            let until_ms = match (case.is_drill, case.closed_ms) {
                (false, 0) => u64::MAX,
                (false, closed_ms) => closed_ms,
                (true, 0) => case.opened_ms,
                (true, _) => continue,
            };
            let extend = |former_ms: &mut u64| *former_ms = until_ms.max(*former_ms);
            for finding in &case.findings {
                let key = (finding.rule.as_str(), finding.subject.as_str());
                extend(coverage.findings.entry(key).or_default());
            }
            for id in case.devices.iter().filter(|_| !case.is_drill) {
                extend(coverage.devices.entry(id.as_str()).or_default());
            }
        }
        coverage
    }

    /// The devices on which this finding is an open high alarm that is in no case.
    fn count_uncovered(&self, entry: &Entry, last_seen: &LastSeen) -> usize {
        let rule = entry.finding.rule.as_str();
        let subject = entry.finding.subject.as_str();
        let is_high = Rating::named(&entry.finding.worst) >= Rating::Of(Severity::High);
        if !is_high || !ALARM_RULES.contains(&rule) {
            return 0;
        }
        let of_finding = self.findings.get(&(rule, subject)).copied();
        let uncovered = entry.occurrences.iter().filter(|(id, occurrence)| {
            let until_ms = of_finding.max(self.devices.get(id.as_str()).copied());
            let last_ms = last_seen.get(subject).and_then(|it| it.get(id.as_str()));
            let last_ms = occurrence.since_ms.max(last_ms.copied().unwrap_or(0));
            occurrence.is(FindingState::Open) && until_ms.is_none_or(|ms| ms < last_ms)
        });
        uncovered.count()
    }
}

/// The rules that report what has happened, as opposed to a weakness.
const ALARM_RULES: [&str; 7] = [
    "changed-identity",
    "indicator",
    "segment-violation",
    "suricata-alert",
    "unexpected-message",
    "unusual-volume",
    "zeek-notice",
];

#[cfg(test)]
mod tests {
    use collector_api::v1::{Finding, Host, HostAlert, Occurrence};
    use kms_client::documents::CaseFinding;

    use super::*;

    /// F-88, on pump-1 since 100 and on pump-2 since 300.
    fn alarm(rule: &str, worst: &str, state: FindingState) -> Entry {
        let occurrence = |(id, since_ms): (&str, u64)| {
            let occurrence = Occurrence {
                state: state.to_string(),
                since_ms,
                ..Occurrence::default()
            };
            (id.to_owned(), occurrence)
        };
        Entry {
            finding: Finding {
                number: 88,
                rule: rule.to_owned(),
                subject: "1:7".to_owned(),
                worst: worst.to_owned(),
                ..Finding::default()
            },
            occurrences: [("pump-1", 100), ("pump-2", 300)].map(occurrence).into(),
        }
    }

    fn read(case: Option<CaseSummary>) -> Cases {
        let summaries = case.into_iter().map(|it| ("2027-003".to_owned(), it));
        Cases(Mutex::new(Latest {
            read_ms: 1,
            summaries: summaries.collect(),
            ..Latest::default()
        }))
    }

    fn page(cases: &Cases) -> String {
        let mut register = Register::default();
        let entry = alarm("indicator", "high", FindingState::Open);
        register.entries.insert(88, entry);
        cases.render(&register)
    }

    #[test]
    fn an_alarm_that_goes_on_after_the_closing_is_in_no_case() {
        let cases = read(Some(CaseSummary {
            closed_ms: 400,
            devices: vec!["pump-1".to_owned(), "pump-2".to_owned()],
            ..CaseSummary::default()
        }));
        for (id, last_seen_ms, is_called) in
            [("1:7", 400, false), ("1:7", 401, true), ("1:8", 401, false)]
        {
            let alert = HostAlert {
                id: id.to_owned(),
                last_seen_ms,
                ..HostAlert::default()
            };
            let row = Row {
                id: "pump-1".to_owned(),
                hosts: vec![Host {
                    alerts: vec![alert],
                    ..Host::default()
                }],
                ..Row::default()
            };
            cases.note_last_seen(&[row], &StoredHosts::default(), &[]);
            let page = page(&cases);
            assert_eq!(page.contains("_without_case"), is_called, "{page}");
        }
    }

    #[test]
    fn a_violation_that_recurs_after_the_closing_is_in_no_case() {
        let entry = alarm("segment-violation", "high", FindingState::Open);
        let case = CaseSummary {
            closed_ms: 400,
            devices: entry.occurrences.keys().cloned().collect(),
            ..CaseSummary::default()
        };
        let coverage = Coverage::of([&case].into_iter());
        let row = Row {
            id: "pump-1".to_owned(),
            ..Row::default()
        };

        for (time_ms, expected) in [(400, 0), (401, 1)] {
            let violation = Violation {
                subject: entry.finding.subject.clone(),
                time_ms,
                has_passed_firewall: true,
            };
            let cases = Cases::default();
            cases.note_last_seen(&[], &StoredHosts::default(), &[(&row, violation)]);
            let count = coverage.count_uncovered(&entry, &cases.locked().last_seen);
            assert_eq!(count, expected);
        }
    }

    #[test]
    fn only_a_case_or_an_alarm_causes_frequent_readings() {
        assert!(read(Some(CaseSummary::default())).is_polled());
        let cases = read(None);
        assert!(page(&cases).contains("_without_case") && cases.is_polled());
        let quiet = cases.render(&Register::default());
        assert!(!cases.is_polled(), "{quiet}");
    }

    #[test]
    fn only_open_alarms_of_high_severity_need_a_case() {
        for (rule, worst, state, expected) in [
            ("zeek-notice", "high", FindingState::Open, 2),
            ("indicator", "critical", FindingState::Open, 2),
            ("zeek-notice", "medium", FindingState::Open, 0),
            ("zeek-notice", "high", FindingState::Accepted, 0),
            ("advisory", "KEV", FindingState::Open, 0),
        ] {
            let entry = alarm(rule, worst, state);
            let count = Coverage::default().count_uncovered(&entry, &LastSeen::new());
            assert_eq!(count, expected, "{rule} {worst}");
        }
    }

    #[test]
    fn a_closed_case_covers_no_later_alarm_and_a_drill_only_its_own() {
        let entry = alarm("indicator", "high", FindingState::Open);
        let finding = CaseFinding {
            rule: "indicator".to_owned(),
            subject: "1:7".to_owned(),
            ..CaseFinding::default()
        };
        // What is left by a case of the finding, and by one of both devices.
        for (is_drill, closed_ms, expected) in [
            (false, 0, [0, 0]),
            (false, 250, [1, 1]),
            (false, 400, [0, 0]),
            (true, 0, [1, 2]),
            (true, 400, [2, 2]),
        ] {
            let mut of_finding = CaseSummary {
                is_drill,
                opened_ms: 200,
                closed_ms,
                ..CaseSummary::default()
            };
            let mut of_devices = of_finding.clone();
            of_finding.findings.push(finding.clone());
            of_devices.devices = entry.occurrences.keys().cloned().collect();
            let left = [&of_finding, &of_devices].map(|case| {
                Coverage::of([case].into_iter()).count_uncovered(&entry, &LastSeen::new())
            });
            assert_eq!(left, expected, "{is_drill} {closed_ms}");
        }
    }

    #[test]
    fn a_closed_case_needs_no_lead_and_its_follow_ups_stay_due() {
        let case = CaseSummary {
            deadlines_ms: [("Call Dr. Who".to_owned(), 5000)].into(),
            follow_ups_ms: [("follow-up-1".to_owned(), 7000)].into(),
            ..CaseSummary::default()
        };
        let open = page(&read(Some(case.clone())));
        for line in [
            r#"_without_case{finding="F-88",rule="indicator"} 2"#,
            r#"_without_lead{case="2027-003",drill="false"} 1"#,
            r#"_deadline_timestamp_seconds{case="2027-003",drill="false",step="STEP"} 5"#,
        ] {
            assert!(open.contains(line), "{open}");
        }
        let closed = page(&read(Some(CaseSummary {
            closed_ms: 1,
            ..case
        })));
        assert!(!closed.contains("without_lead"), "{closed}");
        assert!(closed.contains(r#"step="follow-up-1"} 7"#), "{closed}");
    }

    #[test]
    fn a_collector_that_has_never_read_cases_calls_nobody() {
        let cases = Cases::default();
        cases.locked().began = Some(sys::clock::monotonic());
        let page = page(&cases);
        assert!(!page.contains("_without_case"), "{page}");
        assert!(page.contains("_cases_readable 0\n"), "{page}");
    }
}
