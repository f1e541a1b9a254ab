//! What to do about a diagnosis. The tool prints it, and the console names a button in place of a
//! command.

use std::fmt;

use serde::{Serialize, Serializer};

/// The steps to take, in order; none if there is nothing to do. In JSON it is one line of text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Advice(Vec<AdviceStep>);

/// Whole sentences. A step that several causes advise is made by one function, so that it is equal
/// whatever its wording.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum AdviceStep {
    Text(String),
    /// Reads `BEFORE (COMMAND)AFTER`.
    Command {
        before: &'static str,
        command: String,
        after: &'static str,
        task: DeviceTask,
    },
}

/// What a command does to the diagnosed device. The names are those of the console's buttons.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum DeviceTask {
    /// Enrols an unknown host, with a route.
    Connect,
    AddRoute,
    CorrectRoute {
        /// `None` if the advice names no route.
        service: Option<String>,
    },
    PlanAbsence,
    EndAbsence,
    Release,
}

impl Advice {
    #[must_use]
    pub fn steps(&self) -> &[AdviceStep] {
        &self.0
    }

    /// Appends the steps that it does not have yet.
    pub(super) fn then(mut self, next: impl Into<Self>) -> Self {
        for step in next.into().0 {
            if !self.0.contains(&step) {
                self.0.push(step);
            }
        }
        self
    }

    pub(super) fn command(
        task: DeviceTask,
        before: &'static str,
        command: String,
        after: &'static str,
    ) -> Self {
        Self(vec![AdviceStep::Command {
            before,
            command,
            after,
            task,
        }])
    }

    pub(super) fn check_gateway_runs(id: &str) -> Self {
        format!("Check that {id} runs and what it says (ward gateway status, on its host).").into()
    }

    pub(super) fn check_gateway_status(id: &str) -> Self {
        format!("Check what {id} says (ward gateway status, on its host).").into()
    }

    pub(super) fn add_route(id: &str, service: &str) -> Self {
        let command = format!("ward route add {id} --service {service} --listen IP:PORT --from IP");
        Self::command(DeviceTask::AddRoute, "Add one", command, ".")
    }

    pub(super) fn release(before: &'static str, id: &str) -> Self {
        let command = format!("ward device release {id}");
        Self::command(DeviceTask::Release, before, command, ".")
    }
}

impl From<String> for Advice {
    fn from(text: String) -> Self {
        Self(vec![AdviceStep::Text(text)])
    }
}

impl From<&str> for Advice {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("Nothing to do.");
        }

        for (index, step) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str(" ")?;
            }
            match step {
                AdviceStep::Text(text) => f.write_str(text)?,
                AdviceStep::Command {
                    before,
                    command,
                    after,
                    ..
                } => write!(f, "{before} ({command}){after}")?,
            }
        }
        Ok(())
    }
}

impl Serialize for Advice {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_step_is_advised_once() {
        let advice = Advice::default()
            .then(Advice::check_gateway_status("edge-1"))
            .then(Advice::check_gateway_status("core-1"));
        assert_eq!(advice.steps().len(), 2);

        let repeated = advice.clone().then(Advice::check_gateway_status("edge-1"));
        assert_eq!(repeated, advice);
    }

    #[test]
    fn the_tool_gets_text_and_the_console_gets_tasks() {
        let task = DeviceTask::CorrectRoute {
            service: Some("emr".to_owned()),
        };
        let advice = Advice::from("A.").then(Advice::command(task, "B", "c".to_owned(), ", d."));
        assert_eq!(json!(advice), "A. B (c), d.");

        let task = json!({"action": "correct-route", "service": "emr"});
        let step = json!({"before": "B", "command": "c", "after": ", d.", "task": task});
        assert_eq!(json!(advice.steps()), json!(["A.", step]));
    }
}
