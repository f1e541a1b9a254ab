//! What people can change in a case, and the entry that each change becomes. No I/O.

use common::error::Error;
use common::local_time::local;
use common::time::{is_future, is_set, timestamp};
use kms_client::documents::{CaseEntry, PlanRole};
use serde::Deserialize;

use super::additions::Additions;
use crate::case::Case;
use crate::entry::Action;
use crate::input::{known, line, long};
use crate::limits::FOLLOW_UPS_MAX;
use crate::step::{Check, FOLLOW_UPS, State, Verdict, steps};

#[derive(Debug, Clone, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum Change {
    Rename {
        title: String,
    },
    /// Moves the time from which deadlines run.
    Aware {
        time_ms: u64,
    },
    /// A finding that the case has already adds its new devices.
    Add {
        #[serde(default)]
        findings: Vec<u64>,
        #[serde(default)]
        devices: Vec<String>,
    },
    Remove {
        devices: Vec<String>,
        reason: String,
    },
    /// Without `holder`, the caller takes the role.
    Take {
        role: String,
        holder: Option<String>,
    },
    Note {
        text: String,
    },
    Done {
        step: String,
        answer: String,
    },
    /// Without `devices`, for all that the case has now.
    Skip {
        step: String,
        reason: String,
        #[serde(default)]
        devices: Vec<String>,
    },
    Undo {
        step: String,
    },
    FollowUp {
        text: String,
        owner: String,
        due_ms: u64,
    },
    Reopen {
        reason: String,
    },
}

/// What a change depends on outside the case.
#[derive(Default)]
pub(super) struct Context {
    pub(super) now_ms: u64,
    pub(super) additions: Additions,
    /// The roles of today's plan.
    pub(super) team: Vec<PlanRole>,
}

impl Change {
    pub(super) fn entry(&self, case: &Case, context: &Context) -> Result<CaseEntry, Error> {
        self.check_state(case)?;
        let mut body = self.texts()?;
        match self {
            Self::Rename { .. } | Self::Note { .. } | Self::Reopen { .. } => {}
            Self::Aware { time_ms } => body.time_ms = checked_aware(*time_ms, context.now_ms)?,
            Self::Add { .. } => {
                body = context.additions.entry(case)?;
                let is_empty = body.devices.is_empty() && body.findings.is_empty();
                refuse_if(is_empty, "the case has these findings and devices already")?;
            }
            Self::Remove { devices, .. } => {
                refuse_if(devices.is_empty(), "name the devices to remove")?;
                body.devices = members(case, devices)?;
            }
            Self::Take { role, holder } => {
                let roles = case.plan.roles.iter().chain(&context.team);
                let mut roles: Vec<_> = roles.map(|it| it.name.as_str()).collect();
                roles.sort_unstable();
                roles.dedup();
                known("role", role, &roles)?;
                if let Some(holder) = holder {
                    line("the name", holder)?.clone_into(&mut body.owner);
                }
            }
            Self::Done { step, .. } => check_answerable(case, step)?,
            Self::Skip { step, devices, .. } => {
                let is_for_all = !devices.is_empty() && step.parse::<Check>().is_err();
                refuse_if(is_for_all, "this step is not checked by device; name none")?;
                body.devices = members(case, devices)?;
            }
            Self::Undo { step } => {
                let is_open = case.answers(step).next().is_none();
                refuse_if(is_open, "this step has no answer or skip to take back")?;
            }
            Self::FollowUp { owner, due_ms, .. } => {
                let count = case.follow_ups.len();
                let full = format!("a case has at most {FOLLOW_UPS_MAX} follow-ups");
                refuse_if(count >= FOLLOW_UPS_MAX, &full)?;
                let is_past = *due_ms <= context.now_ms || timestamp(*due_ms).is_none();
                refuse_if(is_past, "a follow-up needs a date in the future")?;
                body.subject = format!("follow-up-{}", count + 1);
                line("the owner", owner)?.clone_into(&mut body.owner);
                body.time_ms = *due_ms;
            }
        }
        Ok(body)
    }

    /// The entry with only its action, subject and text.
    fn texts(&self) -> Result<CaseEntry, Error> {
        Ok(match self {
            Self::Rename { title } => Action::Renamed.body("", line("the title", title)?),
            Self::Aware { .. } => Action::Aware.body("", ""),
            Self::Add { .. } => Action::Added.body("", ""),
            Self::Remove { reason, .. } => Action::Removed.body("", long("the reason", reason)?),
            Self::Take { role, .. } => Action::Took.body(role, ""),
            Self::Note { text } => Action::Noted.body("", long("the note", text)?),
            Self::Done { step, answer } => Action::Done.body(step, long("the answer", answer)?),
            Self::Skip { step, reason, .. } => {
                Action::Skipped.body(step, long("the reason", reason)?)
            }
            Self::Undo { step } => Action::Undone.body(step, ""),
            Self::FollowUp { text, .. } => Action::FollowUp.body("", line("the text", text)?),
            Self::Reopen { reason } => Action::Reopened.body("", long("the reason", reason)?),
        })
    }

    /// Refuses an unknown step, and what the case does not take since it is closed, or open.
    fn check_state(&self, case: &Case) -> Result<(), Error> {
        let needs_open_case = match self {
            Self::Reopen { .. } => return refuse_if(!case.is_closed(), "the case is open"),
            Self::Note { .. } | Self::FollowUp { .. } => false,
            Self::Done { step, .. } | Self::Skip { step, .. } | Self::Undo { step } => {
                let all = steps(case, |_, _| Verdict::new(State::Unknown, ""));
                let ids: Vec<_> = all.iter().map(|it| it.id.as_str()).collect();
                known("step", step, &ids)?;
                all.iter()
                    .any(|it| it.id == *step && it.phase.precedes_closing())
            }
            Self::Rename { .. }
            | Self::Aware { .. }
            | Self::Add { .. }
            | Self::Remove { .. }
            | Self::Take { .. } => true,
        };
        let id = &case.id;
        let closed = format!("case {id} is closed; first `ward case reopen {id} --reason TEXT`");
        refuse_if(needs_open_case && case.is_closed(), &closed)
    }
}

pub(super) fn checked_aware(time_ms: u64, now_ms: u64) -> Result<u64, Error> {
    if is_future(time_ms, now_ms) || !is_set(time_ms) {
        return Err(Error::invalid(format!(
            "the time of awareness, {}, is in the future or years ago; name its day, such as \
             'yesterday 22:00'",
            local(time_ms)
        )));
    }
    Ok(time_ms)
}

fn check_answerable(case: &Case, step: &str) -> Result<(), Error> {
    let id = &case.id;
    let passes = match step.parse::<Check>() {
        Ok(Check::Order) => format!("after `ward case contain {id}`"),
        Ok(Check::NoTraffic) => "when imported traffic shows no answer after the order".to_owned(),
        Ok(Check::Firmware) => format!("after `ward firmware check FILE --device ID --case {id}`"),
        Ok(Check::Passwords) => "after `ward secret add` has stored new passwords".to_owned(),
        Ok(Check::Exploited) => "when no finding of an exploited advisory is open".to_owned(),
        Ok(Check::Watch) => format!("some time after `ward case release {id}`"),
        Err(_) if step == FOLLOW_UPS => format!("after `ward case follow-up {id}`"),
        Err(_) => {
            // A second answer would move the deadlines that run from the first.
            let is_start = case.plan.steps.iter().any(|later| later.after == step);
            let is_done = case.answers(step).any(|answer| answer.is(Action::Done));
            let done = format!("{step} is done; add a note, or first `ward case undo {id} {step}`");
            return refuse_if(is_start && is_done, &done);
        }
    };
    Err(Error::invalid(format!(
        "Ward checks {step} itself: it passes {passes}; if it does not apply, use `ward case skip \
         {id} {step} --reason TEXT`"
    )))
}

fn members(case: &Case, devices: &[String]) -> Result<Vec<String>, Error> {
    if let Some(other) = devices.iter().find(|id| !case.devices.contains_key(*id)) {
        let ids: Vec<_> = case.devices.keys().map(String::as_str).collect();
        known("device of this case", other, &ids)?;
    }
    Ok(devices.to_vec())
}

fn refuse_if(is_wrong: bool, message: &str) -> Result<(), Error> {
    if is_wrong {
        return Err(Error::invalid(message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use common::time::DAY_MS;
    use serde_json::{Value, json};

    use super::*;
    use crate::limits::TEXT_BYTES_MAX;
    use crate::testing::{OPENED_MS, case_of, write};

    fn apply(case: &mut Case, change: Value) -> Result<(), Error> {
        let context = Context {
            now_ms: OPENED_MS,
            ..Context::default()
        };
        let change: Change = serde_json::from_value(change).unwrap();
        let body = change.entry(case, &context)?;
        write(case, OPENED_MS, body);
        Ok(())
    }

    fn done(step: &str) -> Value {
        json!({"action": "done", "step": step, "answer": "yes"})
    }

    fn skip(step: &str, device: &str) -> Value {
        json!({"action": "skip", "step": step, "reason": "no", "devices": [device]})
    }

    fn follow_up(due_ms: u64) -> Value {
        json!({"action": "follow_up", "text": "patch", "owner": "bob", "due_ms": due_ms})
    }

    #[test]
    fn bad_changes_are_refused_with_advice() {
        let mut case = case_of(&["pump-7"]);
        apply(&mut case, done("nis2-notification")).unwrap();
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        let tomorrow_ms = OPENED_MS + DAY_MS;
        for (change, expected) in [
            (json!({"action": "note", "text": " \n"}), "is empty"),
            (json!({"action": "note", "text": long}), "too long"),
            (json!({"action": "aware", "time_ms": tomorrow_ms}), "future"),
            (json!({"action": "take", "role": "clinicl"}), "clinical?"),
            (json!({"action": "undo", "step": "gdpr"}), "no answer"),
            (json!({"action": "reopen", "reason": "x"}), "is open"),
            (done("root-cuase"), "did you mean root-cause?"),
            (done("order"), "ward case contain 2027-003"),
            (done("follow-ups"), "ward case follow-up"),
            (done("nis2-notification"), "ward case undo"),
            (skip("firmware", "pump-8"), "did you mean pump-7?"),
            (skip("gdpr", "pump-7"), "not checked by device"),
            (follow_up(OPENED_MS), "in the future"),
        ] {
            let error = apply(&mut case, change).unwrap_err();
            assert!(error.message().contains(expected), "{expected}: {error}");
        }
    }

    #[test]
    fn a_closed_case_takes_only_what_outlasts_it() {
        let mut case = case_of(&["pump-7"]);
        write(&mut case, OPENED_MS, Action::Closed.body("", ""));
        for change in [
            json!({"action": "note", "text": "one\n<b>two</b>"}),
            follow_up(OPENED_MS + DAY_MS),
            done("follow-up-1"),
            done("gdpr"),
        ] {
            apply(&mut case, change).unwrap();
        }
        assert_eq!(case.entries[2].body.text, "one\n<b>two</b>");
        for change in [
            done("root-cause"),
            skip("firmware", "pump-7"),
            json!({"action": "take", "role": "lead"}),
            json!({"action": "rename", "title": "x"}),
        ] {
            let error = apply(&mut case, change).unwrap_err();
            assert!(error.message().contains("is closed"), "{error}");
        }
        apply(&mut case, json!({"action": "reopen", "reason": "x"})).unwrap();
        apply(&mut case, done("root-cause")).unwrap();
    }
}
