//! The steps of a case: Ward's checks, and those of the plan that people answer. No I/O.

use std::collections::BTreeSet;

use common::text::{counted, grouped};
use kms_client::documents::StepResult;
use serde::Serialize;
use strum::{EnumString, IntoStaticStr};

use crate::case::Case;
use crate::entry::{Action, Entry};
use crate::limits::LINE_BYTES_MAX;

/// One step with its result.
#[derive(Debug, Clone, Serialize)]
pub struct Step {
    pub id: String,
    pub phase: Phase,
    /// What is to be done, or what is checked.
    pub text: String,
    /// Who does it, or empty.
    pub role: String,
    /// Whether Ward decides it, so that a person can only skip it.
    pub is_check: bool,
    pub state: State,
    /// The evidence or the answer; of several devices, that of the worst.
    pub detail: String,
    /// Of a deadline or a follow-up.
    pub due_ms: Option<u64>,
    /// Of a check of devices, the worst first.
    pub devices: Vec<DeviceVerdict>,
}

/// In the order in which they are shown.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, IntoStaticStr, EnumString,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Phase {
    Contain,
    Eradicate,
    Recover,
    Review,
    /// Deadlines. Like follow-ups, they stay open when the case is closed.
    Notify,
    FollowUp,
}

/// The worst first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, IntoStaticStr, EnumString,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum State {
    /// The facts contradict it.
    Failed,
    /// It is not done yet.
    Open,
    /// The facts that decide it are missing.
    Unknown,
    /// A person has said why it does not apply.
    Skipped,
    /// A person has answered it.
    Done,
    /// Ward has seen that it holds.
    Passed,
}

/// What Ward checks for each device of every case. The names are the ids of the steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum Check {
    Order,
    NoTraffic,
    Firmware,
    Passwords,
    Exploited,
    Watch,
}

/// The result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Verdict {
    pub state: State,
    /// A clause without the device's id, such as `its password is older than the case`.
    pub detail: String,
    /// When the device was last contained again after a return, or 0. Earlier skips do not count.
    #[serde(skip)]
    pub(crate) again_ms: u64,
    /// Whether it has passed only by a person's statement, which Ward has not verified.
    #[serde(skip)]
    pub is_stated: bool,
    /// Of a failure that becomes a lapse: its [`StepResult::evidence`].
    #[serde(skip)]
    pub(crate) evidence: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct DeviceVerdict {
    pub device: String,
    #[serde(flatten)]
    pub verdict: Verdict,
}

impl Phase {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether a case is closed only after its steps.
    #[must_use]
    pub fn precedes_closing(self) -> bool {
        self <= Self::Review
    }
}

impl State {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether nothing is left to do.
    #[must_use]
    pub fn is_settled(self) -> bool {
        self >= Self::Skipped
    }

    pub(crate) fn result(self, step: &str, detail: &str) -> StepResult {
        StepResult {
            step: step.to_owned(),
            state: self.as_str().to_owned(),
            detail: detail.chars().take(LINE_BYTES_MAX).collect(),
            evidence: Vec::new(),
        }
    }
}

impl Check {
    pub const ALL: [Self; 6] = [
        Self::Order,
        Self::NoTraffic,
        Self::Firmware,
        Self::Passwords,
        Self::Exploited,
        Self::Watch,
    ];

    #[must_use]
    pub fn id(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn phase(self) -> Phase {
        match self {
            Self::Order | Self::NoTraffic => Phase::Contain,
            Self::Firmware | Self::Passwords | Self::Exploited => Phase::Eradicate,
            Self::Watch => Phase::Recover,
        }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Order => "Each device's containment order is complete",
            Self::NoTraffic => "No connection past Ward was answered after the order",
            Self::Firmware => "An approved firmware image was checked for each device",
            Self::Passwords => "Each device's passwords are newer than the case",
            Self::Exploited => "No device has an open advisory that is known to be exploited",
            Self::Watch => "Each device has returned, sends again, and has had no alarm since",
        }
    }
}

impl Verdict {
    pub fn new(state: State, detail: impl Into<String>) -> Self {
        Self {
            state,
            detail: detail.into(),
            again_ms: 0,
            is_stated: false,
            evidence: Vec::new(),
        }
    }

    fn of_answer(answer: &Entry) -> Self {
        let is_skip = answer.is(Action::Skipped);
        let state = if is_skip { State::Skipped } else { State::Done };
        Self::new(state, format!("{} ({})", answer.body.text, answer.author))
    }
}

/// All steps of a case by phase. `check` decides one check for one device.
pub(crate) fn steps(case: &Case, check: impl Fn(Check, &str) -> Verdict) -> Vec<Step> {
    let mut steps = Vec::from(Check::ALL.map(|it| checked(case, it, |device| check(it, device))));
    for planned in &case.plan.steps {
        let phase = planned.phase.parse().unwrap_or(Phase::Review);
        steps.push(Step {
            role: planned.role.clone(),
            due_ms: case.due_ms(planned),
            ..answered(case, &planned.id, phase, &planned.text)
        });
    }
    let text = "Name the root cause";
    steps.push(answered(case, ROOT_CAUSE, Phase::Review, text));
    let text = "What follows from it has an owner and a date";
    let mut follow_ups = answered(case, FOLLOW_UPS, Phase::Review, text);
    follow_ups.is_check = true;
    if !case.follow_ups.is_empty() {
        follow_ups.state = State::Passed;
        follow_ups.detail = counted(case.follow_ups.len() as u64, "follow-up");
    }
    steps.push(follow_ups);
    steps.extend(case.follow_ups.iter().map(|follow_up| Step {
        role: follow_up.owner.clone(),
        due_ms: Some(follow_up.due_ms),
        ..answered(case, &follow_up.id, Phase::FollowUp, &follow_up.text)
    }));
    for step in &mut steps {
        if let Some(late) = step.due_ms.and_then(|ms| case.lateness(&step.id, ms)) {
            step.detail = format!("{late}: {}", step.detail);
        }
    }
    steps.sort_by_key(|step| step.phase);
    steps
}

fn answered(case: &Case, id: &str, phase: Phase, text: &str) -> Step {
    let answer = case.answers(id).next().map(Verdict::of_answer);
    let Verdict { state, detail, .. } = answer.unwrap_or_else(|| Verdict::new(State::Open, ""));
    Step {
        id: id.to_owned(),
        phase,
        text: text.to_owned(),
        role: String::new(),
        is_check: false,
        state,
        detail,
        due_ms: None,
        devices: Vec::new(),
    }
}

/// A skip hides no device that came into the case, or was contained again, after it.
pub(crate) fn checked(case: &Case, check: Check, decide: impl Fn(&str) -> Verdict) -> Step {
    let skips = case.answers(check.id()).filter(|it| it.is(Action::Skipped));
    let skips: Vec<(_, BTreeSet<_>)> = skips
        .map(|it| (it, it.body.devices.iter().collect()))
        .collect();
    let mut devices = Vec::new();
    for (device, member) in &case.devices {
        let mut verdict = decide(device);
        let skip = skips.iter().find(|(skip, named)| {
            skip.number > member.entry && (named.is_empty() || named.contains(device))
        });
        if let Some((skip, _)) = skip.filter(|_| verdict.state != State::Passed) {
            let mut skipped = Verdict::of_answer(skip);
            if verdict.state == State::Failed {
                skipped.detail += &format!(", although {}", verdict.detail);
            }
            if skip.written_ms < verdict.again_ms {
                verdict.detail += "; its skip was for an earlier containment";
            } else {
                verdict = skipped;
            }
        }
        let device = device.clone();
        devices.push(DeviceVerdict { device, verdict });
    }
    // The summary shows the first device, and must not hide that another rests on a statement.
    devices.sort_by_key(|device| (device.verdict.state, !device.verdict.is_stated));
    let Verdict { state, detail, .. } = worst(&devices).unwrap_or_else(|| match skips.first() {
        Some((skip, _)) => Verdict::of_answer(skip),
        None => Verdict::new(State::Unknown, "the case has no device"),
    });
    Step {
        is_check: true,
        state,
        detail,
        devices,
        ..answered(case, check.id(), check.phase(), check.text())
    }
}

/// The first verdict, and how many others share its state.
fn worst(sorted: &[DeviceVerdict]) -> Option<Verdict> {
    let DeviceVerdict { device, verdict } = sorted.first()?;
    let mut detail = format!("{device}: {}", verdict.detail);
    let alike = sorted.iter().filter(|it| it.verdict.state == verdict.state);
    if let others @ 1.. = alike.count() - 1 {
        detail += &format!(" (and {} more)", grouped(others as u64));
    }
    Some(Verdict::new(verdict.state, detail))
}

pub(crate) const ROOT_CAUSE: &str = "root-cause";
pub(crate) const FOLLOW_UPS: &str = "follow-ups";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of, with_devices, write};

    fn firmware(case: &Case, state: State) -> Step {
        checked(case, Check::Firmware, |_| Verdict::new(state, "a fact"))
    }

    fn record(case: &mut Case, action: Action, devices: &[&str]) {
        let body = with_devices(action.body("firmware", "why"), devices);
        write(case, OPENED_MS, body);
    }

    #[test]
    fn a_skip_hides_no_later_device_and_no_failure() {
        let mut case = case_of(&["a"]);
        record(&mut case, Action::Skipped, &[]);
        let step = firmware(&case, State::Failed);
        assert_eq!(step.state, State::Skipped);
        assert_eq!(step.detail, "a: why (alice), although a fact");
        record(&mut case, Action::Added, &["b", "c"]);
        assert_eq!(
            firmware(&case, State::Open).detail,
            "b: a fact (and 1 more)"
        );
        record(&mut case, Action::Skipped, &["b"]);
        assert_eq!(firmware(&case, State::Open).detail, "c: a fact");
        record(&mut case, Action::Undone, &[]);
        assert_eq!(
            firmware(&case, State::Open).detail,
            "a: a fact (and 2 more)"
        );
    }

    #[test]
    fn a_summary_shows_an_order_that_rests_on_a_statement() {
        let step = checked(&case_of(&["a", "b"]), Check::Order, |device| match device {
            "a" => Verdict::new(State::Passed, "it is isolated"),
            _ => Verdict {
                is_stated: true,
                ..Verdict::new(State::Passed, "a fact")
            },
        });
        assert!(step.detail.starts_with("b: a fact"));
    }

    #[test]
    fn unknown_is_never_settled() {
        let mut case = case_of(&["a", "b"]);
        record(&mut case, Action::Done, &[]);
        let mixed = checked(&case, Check::Firmware, |device| match device {
            "a" => Verdict::new(State::Passed, ""),
            _ => Verdict::new(State::Unknown, ""),
        });
        let without_devices = firmware(&case_of(&[]), State::Passed);
        for step in [mixed, without_devices] {
            assert_eq!(step.state, State::Unknown);
            assert!(!step.state.is_settled());
        }
    }

    #[test]
    fn no_plan_can_use_the_id_of_a_step_of_ward() {
        let checks = Check::ALL.map(Check::id);
        for own in checks.into_iter().chain([ROOT_CAUSE, FOLLOW_UPS]) {
            let toml = crate::plan::EXAMPLE.replace("inform-ward", own);
            assert!(crate::plan::parse(&toml).is_err(), "{own}");
        }
    }

    #[test]
    fn a_late_answer_says_how_late() {
        for (late_ms, expected) in [
            (0, "sent (alice)"),
            (4_560_000, "76 min late: sent (alice)"),
        ] {
            let mut case = case_of(&[]);
            let id = "nis2-warning";
            let time_ms = case.summary().deadlines_ms[id] + late_ms;
            write(&mut case, time_ms, Action::Done.body(id, "sent"));
            let all = steps(&case, |_, _| Verdict::new(State::Unknown, ""));
            assert_eq!(all.iter().find(|it| it.id == id).unwrap().detail, expected);
        }
    }
}
