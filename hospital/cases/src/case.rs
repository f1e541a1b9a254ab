//! A case: what its entries amount to. No I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use common::time::rounded;
use kms_client::documents::{CaseFinding, CaseSummary, IncidentPlan, PlanStep};
use serde::Serialize;

use crate::entry::{Action, Entry, take_fitting};
use crate::lapse::Lapse;
use crate::limits::DRILL_WATCH;
use crate::plan::{self, LEAD};

/// An incident or a drill. Times are 0 for never.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Case {
    /// Such as `2027-003`. Orders have it as their case.
    pub id: String,
    pub title: String,
    pub is_drill: bool,
    pub opened_ms: u64,
    pub opened_by: String,
    /// The earliest detection of its findings.
    pub first_seen_ms: u64,
    /// Deadlines run from this time.
    pub aware_ms: u64,
    /// The former times of awareness, by the number of the entry that replaced each.
    #[serde(skip)]
    pub(crate) former_aware_ms: BTreeMap<u32, u64>,
    pub closed_ms: u64,
    pub findings: Vec<CaseFinding>,
    pub devices: BTreeMap<String, Member>,
    /// Who has taken each role.
    pub roles: BTreeMap<String, String>,
    pub follow_ups: Vec<FollowUp>,
    /// The oldest first. An overview adds those that no entry has yet.
    pub lapses: Vec<Lapse>,
    /// As it was when the case was opened.
    #[serde(skip)]
    pub plan: IncidentPlan,
    pub entries: Vec<Entry>,
    /// What is missing or unreadable; sentences for people.
    pub warnings: Vec<String>,
    /// The number of the last entry, also if that is unreadable or was deleted.
    #[serde(skip)]
    pub(crate) last_number: u32,
}

/// When a device came into a case.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Member {
    pub added_ms: u64,
    /// The number of that entry.
    pub entry: u32,
}

/// Something to do after the incident. It stays open when the case is closed.
#[derive(Debug, Clone, Serialize)]
pub struct FollowUp {
    /// Such as `follow-up-1`; it is answered like a step.
    pub id: String,
    pub text: String,
    pub owner: String,
    pub due_ms: u64,
}

impl Case {
    pub(crate) fn new(id: &str) -> Self {
        Self {
            id: id.to_owned(),
            ..Self::default()
        }
    }

    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.closed_ms != 0
    }

    /// The entries with this action, the oldest first.
    pub fn entries_of(&self, action: Action) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.is(action))
    }

    /// The answers and skips of a step that were not taken back, the latest first.
    pub fn answers<'a>(&'a self, step: &'a str) -> impl Iterator<Item = &'a Entry> {
        let of_step = self.entries.iter().rev();
        of_step
            .filter(move |entry| entry.body.subject == step)
            .take_while(|entry| !entry.is(Action::Undone))
            .filter(|entry| entry.is(Action::Done) || entry.is(Action::Skipped))
    }

    /// How long a device must work without an alarm after its return.
    #[must_use]
    pub fn watch(&self) -> Duration {
        if self.is_drill {
            return DRILL_WATCH;
        }
        plan::watch(&self.plan)
    }

    /// When a deadline is due. One that follows another runs from that one's answer, and until
    /// then from its due time.
    #[must_use]
    pub fn due_ms(&self, deadline: &PlanStep) -> Option<u64> {
        let mut chain = vec![deadline];
        let mut start_ms = self.aware_ms;
        // A plan names only earlier deadlines, so searching backwards ends.
        for earlier in self.plan.steps.iter().rev() {
            if chain.last().is_some_and(|last| last.after == earlier.id) {
                let answer = self.answers(&earlier.id).next();
                if let Some(done) = answer.filter(|entry| entry.is(Action::Done)) {
                    start_ms = done.written_ms;
                    break;
                }
                chain.push(earlier);
            }
        }
        let mut chain = chain.into_iter().rev();
        chain.try_fold(start_ms, |from_ms, step| {
            plan::end_ms(&step.within, from_ms)
        })
    }

    /// Such as `76 min late`, if the step was answered after it was due.
    #[must_use]
    pub fn lateness(&self, step: &str, due_ms: u64) -> Option<String> {
        let answer = self.answers(step).next().filter(|it| it.is(Action::Done))?;
        let late_ms = answer.written_ms.saturating_sub(due_ms);
        let late = Duration::from_millis(late_ms).max(Duration::from_secs(1));
        (late_ms > 0).then(|| format!("{} late", rounded(late)))
    }

    /// A sentence for the reader of the deadlines, if the time from which they run was changed.
    pub fn awareness_note(&self, shown: impl Fn(u64) -> String) -> Option<String> {
        let former = Vec::from_iter(self.former_aware_ms.values().copied().map(&shown));
        (!former.is_empty()).then(|| {
            let current = shown(self.aware_ms);
            let former = former.join(", then ");
            format!("Deadlines run from {current}; the time of awareness was formerly {former}.")
        })
    }

    pub(crate) fn apply(&mut self, entry: Entry) {
        self.last_number = self.last_number.max(entry.number);
        let body = &entry.body;
        match entry.action() {
            Some(Action::Opened) => self.open(&entry),
            Some(Action::Added) => self.add(&entry),
            Some(Action::Removed) => {
                for id in &body.devices {
                    self.devices.remove(id);
                }
            }
            Some(Action::Renamed) => self.title.clone_from(&body.text),
            Some(Action::Aware) => {
                self.former_aware_ms.insert(entry.number, self.aware_ms);
                self.aware_ms = body.time_ms;
            }
            Some(Action::Took) => {
                let holder = Some(&body.owner).filter(|owner| !owner.is_empty());
                let holder = holder.unwrap_or(&entry.author).clone();
                self.roles.insert(body.subject.clone(), holder);
            }
            Some(Action::FollowUp) => self.follow_ups.push(FollowUp {
                id: body.subject.clone(),
                text: body.text.clone(),
                owner: body.owner.clone(),
                due_ms: body.time_ms,
            }),
            Some(Action::Lapsed) => {
                self.add_lapses(body.results.iter().filter_map(Lapse::of_result));
            }
            Some(Action::FirmwareRefused) => {
                self.add_lapses(body.devices.iter().map(|id| Lapse::of_refusal(&entry, id)));
            }
            Some(Action::Closed) => self.closed_ms = entry.written_ms,
            Some(Action::Reopened) => self.closed_ms = 0,
            Some(
                Action::Noted
                | Action::Done
                | Action::Skipped
                | Action::Undone
                | Action::Contained
                | Action::Restarted
                | Action::Released
                | Action::FirmwareChecked
                | Action::Reported
                | Action::Shared,
            ) => {}
            None => self.warnings.push(format!(
                "Entry {} is of a later version of Ward, and is ignored.",
                entry.number
            )),
        }
        self.entries.push(entry);
    }

    fn open(&mut self, entry: &Entry) {
        if self.opened_ms != 0 {
            return;
        }
        let body = &entry.body;
        self.title.clone_from(&body.text);
        self.is_drill = body.is_drill;
        self.opened_ms = entry.written_ms;
        self.opened_by.clone_from(&entry.author);
        self.aware_ms = if body.time_ms == 0 {
            entry.written_ms
        } else {
            body.time_ms
        };
        self.plan = body.plan.clone().unwrap_or_default();
        self.add(entry);
    }

    fn add(&mut self, entry: &Entry) {
        let member = Member {
            added_ms: entry.written_ms,
            entry: entry.number,
        };
        for id in &entry.body.devices {
            self.devices.entry(id.clone()).or_insert(member);
        }
        for finding in &entry.body.findings {
            if !self.has_finding(finding) {
                self.findings.push(finding.clone());
            }
        }
        let times = self.findings.iter().map(|finding| finding.since_ms);
        self.first_seen_ms = times.filter(|time_ms| *time_ms != 0).min().unwrap_or(0);
    }

    /// Adds those that it lacks.
    pub(crate) fn add_lapses(&mut self, lapses: impl IntoIterator<Item = Lapse>) {
        self.lapses.extend(lapses);
        self.lapses.sort_by(|a, b| a.key().cmp(&b.key()));
        self.lapses.dedup_by(|a, b| a.key() == b.key());
        self.lapses.sort_by_key(|lapse| lapse.time_ms);
    }

    pub(crate) fn has_finding(&self, finding: &CaseFinding) -> bool {
        let is_same = |it: &CaseFinding| it.rule == finding.rule && it.subject == finding.subject;
        self.findings.iter().any(is_same)
    }

    /// What lists, viewers and the collector get.
    pub(crate) fn summary(&self) -> CaseSummary {
        let is_open = |id: &str| self.answers(id).next().is_none();
        // Nobody waits for the notifications of a drill that is over.
        let has_deadlines = !(self.is_drill && self.is_closed());
        let deadlines = self.plan.steps.iter();
        let deadlines = deadlines.filter(|step| has_deadlines && is_open(&step.id));
        let deadlines = deadlines.filter_map(|step| Some((step.id.clone(), self.due_ms(step)?)));
        let follow_ups = self.follow_ups.iter().filter(|it| is_open(&it.id));
        let without_title = |finding: &CaseFinding| CaseFinding {
            title: String::new(),
            ..finding.clone()
        };
        CaseSummary {
            entries: self.last_number,
            is_drill: self.is_drill,
            opened_ms: self.opened_ms,
            closed_ms: self.closed_ms,
            has_lead: self.roles.contains_key(LEAD),
            device_count: self.devices.len() as u64,
            devices: take_fitting(&mut self.devices.keys().cloned().collect()),
            findings: self.findings.iter().map(without_title).collect(),
            deadlines_ms: deadlines.collect(),
            follow_ups_ms: follow_ups.map(|it| (it.id.clone(), it.due_ms)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use common::time::{DAY_MS, HOUR_MS};
    use kms_client::documents::CaseEntry;

    use super::*;
    use crate::testing::{OPENED_MS, case_of, write};

    fn due(case: &Case, id: &str) -> Option<u64> {
        case.summary().deadlines_ms.get(id).copied()
    }

    #[test]
    fn deadlines_run_from_the_time_of_awareness() {
        let mut case = case_of(&[]);
        assert_eq!(due(&case, "nis2-warning"), Some(OPENED_MS + DAY_MS));
        assert_eq!(due(&case, "hipaa"), Some(OPENED_MS + 60 * DAY_MS));
        assert_eq!(due(&case, "inform-ward"), None);
        let mut aware = Action::Aware.body("", "");
        aware.time_ms = OPENED_MS - 3 * HOUR_MS;
        assert_eq!(case.awareness_note(|ms| ms.to_string()), None);
        write(&mut case, OPENED_MS, aware);
        let note = case.awareness_note(|ms| ms.to_string()).unwrap();
        assert!(note.ends_with(&format!("formerly {OPENED_MS}.")), "{note}");
        assert_eq!(due(&case, "nis2-warning"), Some(OPENED_MS + 21 * HOUR_MS));
    }

    #[test]
    fn a_deadline_after_another_runs_from_its_answer_until_that_is_undone() {
        let mut case = case_of(&[]);
        let first = "nis2-notification";
        // From 3 February to 3 March.
        let unanswered = Some(OPENED_MS + (3 + 28) * DAY_MS);
        assert_eq!(due(&case, "nis2-report"), unanswered);
        write(&mut case, OPENED_MS, Action::Done.body(first, "sent"));
        assert_eq!(due(&case, first), None);
        // From 31 January to 28 February.
        assert_eq!(due(&case, "nis2-report"), Some(OPENED_MS + 28 * DAY_MS));
        write(&mut case, OPENED_MS, Action::Undone.body(first, ""));
        assert_eq!(due(&case, first), Some(OPENED_MS + 3 * DAY_MS));
        assert_eq!(due(&case, "nis2-report"), unanswered);
    }

    #[test]
    fn deadlines_outlast_a_case_but_no_drill() {
        let mut case = case_of(&[]);
        write(&mut case, OPENED_MS, Action::Closed.body("", ""));
        assert!(due(&case, "gdpr").is_some());
        case.is_drill = true;
        assert_eq!(due(&case, "gdpr"), None);
    }

    #[test]
    fn a_summary_has_no_free_text() {
        let mut case = case_of(&["pump-7"]);
        for (action, subject) in [
            (Action::Renamed, ""),
            (Action::Added, ""),
            (Action::Took, LEAD),
            (Action::Noted, ""),
            (Action::Done, "gdpr"),
            (Action::FollowUp, "follow-up-1"),
        ] {
            let finding = CaseFinding {
                title: "Doe".to_owned(),
                ..CaseFinding::default()
            };
            let body = CaseEntry {
                owner: "Doe".to_owned(),
                findings: vec![finding],
                ..action.body(subject, "Doe")
            };
            write(&mut case, OPENED_MS, body);
        }
        assert!(serde_json::to_string(&case).unwrap().contains("Doe"));
        let summary = serde_json::to_string(&case.summary()).unwrap();
        assert!(
            summary.contains("follow-up-1") && !summary.contains("Doe"),
            "{summary}"
        );
    }
}
