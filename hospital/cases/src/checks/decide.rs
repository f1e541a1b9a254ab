//! What the facts say of a device, and of the case as a whole.

use std::collections::BTreeSet;

use collector_api::finding::{ADVISORY, QUESTION};
use common::text::first_of;
use inventory::State as DeviceState;
use kms_client::model::{ContainLevel, Containment};

use super::facts::{Facts, INDICATOR, Known, known, unknown};
use super::subject::Subject;
use super::{contain, eradicate, watch};
use crate::case::Case;
use crate::entry::Action;
use crate::step::{Check, Verdict};

impl Facts {
    /// Decides one check for one device, without regard to skips. It is unknown if a source that it
    /// needs could not be read.
    #[must_use]
    pub fn check(&self, case: &Case, check: Check, device: &str) -> Verdict {
        let subject = self.subject(case, device);
        let again_ms = subject.as_ref().map_or(0, Subject::again_ms);
        let decided = subject.and_then(|it| decide(&it, check, again_ms));
        Verdict {
            again_ms,
            ..decided.unwrap_or_else(|verdict| verdict)
        }
    }

    /// Sentences about devices that may belong to the case.
    #[must_use]
    pub fn warnings(&self, case: &Case) -> Vec<String> {
        let Ok(sources) = &self.0 else {
            return Vec::new();
        };
        let removals = case.entries_of(Action::Removed);
        let removed: BTreeSet<_> = removals.flat_map(|entry| &entry.body.devices).collect();
        let mut ordered = Vec::new();
        let mut gained = Vec::new();
        for row in sources.snapshot.rows.iter().filter(|row| row.is_enrolled()) {
            let id = &row.id;
            let is_own = |it: &Containment| it.level != ContainLevel::None && it.case_id == case.id;
            let found = sources.findings.as_ref().ok().and_then(|all| all.get(id));
            if case.devices.contains_key(id) {
                continue;
            }
            if row.containment.as_ref().is_some_and(is_own) {
                ordered.push(id);
            } else if found.into_iter().flatten().any(|it| it.is_of_case) && !removed.contains(id) {
                gained.push(id);
            }
        }
        let add = format!("; `ward case edit {} --device ID` adds one", case.id);
        let lists = [
            (ordered, "Not in the case, but their orders name it"),
            (gained, "Not in the case, but they have one of its findings"),
        ];
        let lists = lists.into_iter().filter(|(ids, _)| !ids.is_empty());
        let sentences = lists.map(|(ids, what)| format!("{what}: {}{add}.", first_of(&ids, 10)));
        sentences.collect()
    }

    /// A sentence about the findings of a case, and its devices' indicators, that stay open when it
    /// is closed.
    pub(crate) fn open_alarms(&self, case: &Case) -> Option<String> {
        let all = self.0.as_ref().ok()?.findings.as_ref().ok()?;
        let own = all.iter().flat_map(|(id, findings)| {
            let is_member = case.devices.contains_key(id);
            findings
                .iter()
                .filter(move |it| it.is_of_case || (is_member && it.rule == INDICATOR))
        });
        let own = own.filter(|it| it.is_open);
        let alarms = own.filter(|it| it.rule != ADVISORY && it.rule != QUESTION);
        let ids: BTreeSet<_> = alarms.map(|it| format!("F-{}", it.number)).collect();
        let when = if case.is_drill {
            "now that the drill is closed"
        } else {
            "if it occurs again"
        };
        (!ids.is_empty()).then(|| {
            format!(
                "Still open: {}. The team is mailed about a high alarm {when}; see `ward finding \
                 show`.",
                first_of(&Vec::from_iter(&ids), 10)
            )
        })
    }

    /// The order in force for a device, whether the device has returned, and the case of a
    /// restriction that this order has replaced.
    pub(crate) fn stage<'a>(
        &'a self,
        case: &'a Case,
        device: &str,
    ) -> Result<(Containment, bool, Option<&'a str>), Verdict> {
        let subject = self.subject(case, device)?;
        let period = subject.period()?;
        let in_force = subject.orders()?.and_then(|it| it.history.last());
        let cutting = period
            .orders
            .iter()
            .filter(|it| it.level >= ContainLevel::Restrict);
        let mut cases = cutting.map(|order| order.case_id.as_str());
        let other = cases.rfind(|id| !id.is_empty() && *id != case.id);
        let has_returned = period.returned_ms.is_some();
        Ok((in_force.cloned().unwrap_or_default(), has_returned, other))
    }

    fn subject<'a>(&'a self, case: &'a Case, device: &str) -> Known<Subject<'a>> {
        Subject::new(known(&self.0)?, case, device)
    }
}

fn decide(subject: &Subject<'_>, check: Check, again_ms: u64) -> Known<Verdict> {
    match check {
        Check::Order => contain::order(subject),
        Check::NoTraffic => Ok(contain::no_traffic(subject)),
        _ if !subject.row.is_in_service() => {
            let is_retired = subject.row.state == DeviceState::Retired;
            let state = if is_retired { "retired" } else { "revoked" };
            let skip = subject.skip(check);
            Err(unknown(format!(
                "it is {state}, and does not return; {skip}"
            )))
        }
        Check::Firmware => {
            eradicate::firmware(subject, again_ms, subject.period().map(|it| it.returned_ms))
        }
        Check::Passwords => eradicate::passwords(subject),
        Check::Exploited => eradicate::exploited(subject),
        Check::Watch => watch::watch(subject),
    }
}
