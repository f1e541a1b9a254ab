//! Runs the tool with somebody's folder, and lets colleagues approve.

use std::process::{Command, Output, Stdio};

use serde_json::Value;

use super::World;
use crate::process::wait;
use crate::scenario::sequences::access::layout::{ACCOUNTS, APPLICATION_KEY};
use crate::scenario::sequences::access::model::{Answer, Expected, Key, Model};
use crate::scenario::sequences::step::{Step, suggested_commands};
use crate::scenario::sequences::world::{Outcome, may_be_stored};

impl World {
    pub(crate) fn status(&self, model: &Model) -> Value {
        self.read_json("cluster status", model)
    }

    /// It does not wait, since the node may have ended.
    pub(super) fn has_leader(&self, model: &Model) -> bool {
        model.people().any(|key| {
            let status = self.run(&key.folder, "cluster status --output json").data;
            !status["leader"].is_null()
        })
    }

    pub(crate) fn use_key(&self, key: &Key) -> Answer {
        if key.is_application() {
            self.run_until_decided(&key.folder, &format!("encrypt --key {APPLICATION_KEY}"))
        } else {
            self.run_until_decided(&key.folder, "key list")
        }
    }

    /// Lets all but `absent` try a change that is harmless to repeat. Returns the folders of the
    /// one or two who have made it.
    pub(crate) fn find_people_for(
        &self,
        line: &str,
        absent: Option<&str>,
        model: &Model,
    ) -> Option<Vec<String>> {
        let mut staff = staff(model);
        staff.retain(|folder| Some(*folder) != absent);

        staff.iter().find_map(|requester| {
            self.ensure_session(requester, model);
            let answer =
                self.until_decided(|| self.run_approved_by(&staff, requester, line, model));

            let people = [Some((*requester).to_owned()), answer.approver];
            answer
                .is_done
                .then(|| people.into_iter().flatten().collect())
        })
    }

    /// What the first person reads who can; null if nobody can.
    pub(super) fn read_json(&self, line: &str, model: &Model) -> Value {
        let mut people: Vec<_> = model.people().collect();
        people.sort_by_key(|key| (!key.is_administrator(), key.expected != Expected::Admitted));

        let line = format!("{line} --output json");
        let mut answers = people
            .iter()
            .map(|key| self.run_until_decided(&key.folder, &line).data);
        answers.find(|data| !data.is_null()).unwrap_or_default()
    }

    /// Runs the command of a step to its end, or as far as its `--pause` says.
    pub(super) fn run_step(
        &self,
        requester: &str,
        line: &str,
        step: &Step,
        model: &Model,
    ) -> Answer {
        let Some(pause) = step.value("--pause") else {
            return self.run_approved(requester, line, model);
        };

        let mut answer = self.run(requester, line);
        let Some(id) = answer.awaited_approval() else {
            return answer;
        };

        if pause == "approved" {
            let mut colleagues = staff(model).into_iter().filter(|it| *it != requester);
            let approver = colleagues.find(|it| self.approve(it, &id, line, model).is_done);
            answer.approver = approver.map(str::to_owned);
        }
        answer.is_paused = true;
        answer
    }

    /// After a timeout it is repeated. Only a success then shows what the state is.
    pub(super) fn run_approved(&self, requester: &str, line: &str, model: &Model) -> Answer {
        let attempt = || self.run_approved_by(&staff(model), requester, line, model);
        let first = attempt();

        // A second cancellation would go back a further step.
        if !first.is_undecided || line.starts_with("ca cancel") {
            return first;
        }

        let repeated = self.until_decided(attempt);
        if repeated.is_done { repeated } else { first }
    }

    pub(super) fn run_until_decided(&self, folder: &str, line: &str) -> Answer {
        self.until_decided(|| self.run(folder, line))
    }

    pub(super) fn run(&self, folder: &str, line: &str) -> Answer {
        Answer::of(&self.output(folder, line))
    }

    pub(super) fn output(&self, folder: &str, line: &str) -> Output {
        let mut command = Command::new(&self.ward);
        command
            .args(["--data-dir", folder])
            .args(line.split_whitespace());
        command
            .current_dir(&self.dir)
            .envs(self.central_machine.clock_environment());

        command
            .stdin(Stdio::null())
            .output()
            .expect("the tool can be started")
    }

    /// While the command waits for an approval, the next colleague tries to give one.
    fn run_approved_by(
        &self,
        staff: &[&str],
        requester: &str,
        line: &str,
        model: &Model,
    ) -> Answer {
        let mut answer = self.run(requester, line);

        for approver in staff.iter().filter(|folder| **folder != requester) {
            for _ in 0..APPROVALS_MAX {
                let Some(id) = answer.awaited_approval() else {
                    return answer;
                };

                let approval = self.approve(approver, &id, line, model);
                if !approval.is_done {
                    answer.text += &format!("{approver}: {}\n", approval.last_line());
                    break;
                }

                answer = self.run(requester, line);
                answer.approver = Some((*approver).to_owned());
            }
        }

        // Only a few requests of one person may wait.
        if let Some(id) = answer.awaited_approval() {
            self.run(requester, &format!("approval reject {id}"));
        }
        answer
    }

    /// `line` is the command that has made the request.
    fn approve(&self, approver: &str, id: &str, line: &str, model: &Model) -> Answer {
        // The invited person has given the approver the same fingerprint.
        let option = line.split(' ').skip_while(|text| *text != "--fingerprint");
        let fingerprint = Vec::from_iter(option.take(2)).join(" ");

        self.ensure_session(approver, model);
        self.run_until_decided(approver, &format!("approve {id} --yes {fingerprint}"))
    }

    /// A timeout on a busy machine is no refusal.
    fn until_decided(&self, attempt: impl Fn() -> Answer) -> Answer {
        let is_final =
            |answer: &Answer| !answer.is_undecided || !answer.data.is_null() || !self.has_node();
        let decided = wait::within(wait::DEADLINE, || Some(attempt()).filter(is_final));

        decided.unwrap_or_else(attempt)
    }

    fn ensure_session(&self, folder: &str, model: &Model) {
        if !ACCOUNTS.contains(&folder) {
            return;
        }

        // A session from before the person was listed has another identity.
        let is_current = model.logins.identities.contains_key(folder);
        if !is_current || !self.use_session(folder).is_done {
            self.log_in(folder, model);
        }
    }
}

impl Answer {
    pub(crate) fn last_line(&self) -> String {
        self.text.lines().last().unwrap_or_default().to_owned()
    }

    pub(super) fn of(output: &Output) -> Self {
        let Outcome { is_done, text } = Outcome::of(output);

        Self {
            is_done,
            is_undecided: may_be_stored(output),
            text,
            data: serde_json::from_slice(&output.stdout).unwrap_or_default(),
            ..Self::default()
        }
    }

    /// The id in the `ward approve` that a refusal suggests.
    fn awaited_approval(&self) -> Option<String> {
        let arguments =
            suggested_commands(&self.text).find_map(|line| line.strip_prefix("approve "))?;
        let id = arguments.split(' ').next()?;

        (!self.is_done).then(|| id.to_owned())
    }
}

/// The folders of those who might request or approve. Logins are last, since they take longer.
fn staff(model: &Model) -> Vec<&str> {
    let keys = model.people().filter(|key| key.role != "viewer");
    let accounts = model.logins.listed.difference(&model.logins.revoked);

    keys.map(|key| &key.folder)
        .chain(accounts)
        .map(String::as_str)
        .collect()
}

/// A command may make several requests, as one that replaces a seal and deletes backups does.
const APPROVALS_MAX: usize = 4;
