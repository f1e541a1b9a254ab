//! The result of `--check` and of `ward doctor`: a list of checks.
//!
//! All checks run before anything is printed, so that a user can fix everything at once. A failed
//! check makes the command exit with 1, a warning does not.

use common::status::Status;
use rustix::thread::CapabilitySet;
use serde::Serialize;

use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Level {
    Ok,
    /// Works, and should not stay so.
    Warn,
    Fail,
}

#[derive(Debug, Serialize)]
pub(crate) struct Check {
    level: Level,
    subject: String,
    finding: String,
    /// What to do; null when there is nothing to do, or the finding says it.
    remedy: Option<String>,
    /// The capability without which it could not pass.
    #[serde(skip)]
    lacks: Option<CapabilitySet>,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct Report(Vec<Check>);

impl Report {
    pub(crate) fn ok(&mut self, subject: impl Into<String>, finding: impl Into<String>) {
        self.status(&subject.into(), Status::observed_now(finding));
    }

    /// Adds a warning: it works, and should be changed.
    pub(crate) fn warn(
        &mut self,
        subject: impl Into<String>,
        finding: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let remedy = Some(remedy.into());
        self.push(Level::Warn, subject.into(), finding.into(), remedy);
    }

    pub(crate) fn fail(
        &mut self,
        subject: impl Into<String>,
        finding: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let remedy = Some(remedy.into());
        self.push(Level::Fail, subject.into(), finding.into(), remedy);
    }

    /// Adds a status. What is unknown is a warning.
    pub(crate) fn status(&mut self, subject: &str, status: Status) {
        let level = match status {
            Status::Good(_) => Level::Ok,
            Status::Unknown { .. } => Level::Warn,
            Status::Bad { .. } => Level::Fail,
        };
        self.push(level, subject.to_owned(), status.to_string(), None);
    }

    /// Adds an error whose own sentence has the remedy.
    pub(crate) fn error(
        &mut self,
        subject: impl Into<String>,
        error: &(dyn std::error::Error + 'static),
    ) {
        let message = sys::terminal::chain(error);
        let finding = message.split_whitespace().collect::<Vec<_>>().join(" ");
        self.push(Level::Fail, subject.into(), finding, None);
    }

    /// Notes that the last check needed a capability that this thread does not have.
    pub(crate) fn last_lacks(&mut self, capability: CapabilitySet) {
        if let Some(check) = self.0.last_mut() {
            check.lacks = Some(capability);
        }
    }

    /// Makes those checks unknown that lacked a capability which the service has.
    pub(crate) fn excuse(&mut self, granted: CapabilitySet) {
        for check in &mut self.0 {
            if check.lacks.is_some_and(|needed| granted.contains(needed)) {
                check.level = Level::Warn;
                check.finding = "not checked: only the unit has the capability for it".to_owned();
                check.remedy = Some("run this check as root".to_owned());
            }
        }
    }

    pub(crate) fn append(&mut self, mut other: Self) {
        self.0.append(&mut other.0);
    }

    /// Prints the checks; fails when a check failed.
    pub(crate) fn finish(self, format: Format) -> Result<(), Failure> {
        print(format, &self)?;
        let failed = self.failures();
        let all = self.0.len() as u64;
        let fault = (failed > 0).then(|| {
            format!(
                "{failed} of {all} checks failed: fix what is marked `fail` above, and check again"
            )
        });
        let status = Status::checked(all, fault, "nothing was checked");
        Failure::unless_good(Reason::CHECK_FAILED, &status)
    }

    pub(crate) fn failures(&self) -> usize {
        let failed = |check: &&Check| check.level == Level::Fail;
        self.0.iter().filter(failed).count()
    }

    fn push(&mut self, level: Level, subject: String, finding: String, remedy: Option<String>) {
        self.0.push(Check {
            level,
            subject,
            finding,
            remedy,
            lacks: None,
        });
    }
}

impl Output for Report {
    fn text(&self) -> String {
        let line = |check: &Check| {
            let level = match check.level {
                Level::Ok => "ok  ",
                Level::Warn => "warn",
                Level::Fail => "fail",
            };
            let remedy = check.remedy.as_ref();
            let remedy = remedy.map_or(String::new(), |remedy| format!("\n      → {remedy}"));
            format!("{level}  {}: {}{remedy}\n", check.subject, check.finding)
        };
        self.0.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_only_the_unit_may_bind_is_no_failure() {
        let mut report = Report::default();
        report.fail("listen", "denied", "grant it");
        report.last_lacks(CapabilitySet::NET_BIND_SERVICE);

        report.excuse(CapabilitySet::NET_ADMIN);
        assert_eq!(report.failures(), 1);
        report.excuse(CapabilitySet::NET_BIND_SERVICE);
        assert!(report.text().starts_with("warn  listen: not checked"));
    }

    #[test]
    fn a_report_without_checks_does_not_pass() {
        assert!(Report::default().finish(Format::Json).is_err());
    }

    #[test]
    fn only_a_failure_fails() {
        let mut report = Report::default();
        report.ok("clock", "right");
        report.warn("swap", "on", "switch it off");
        assert_eq!(report.failures(), 0);
        report.fail("seal", "missing", "put it back");
        assert_eq!(
            report.text(),
            "ok    clock: right\n\
             warn  swap: on\n      → switch it off\n\
             fail  seal: missing\n      → put it back\n"
        );
        let json = serde_json::to_value(&report).unwrap();
        assert_eq!(json[2]["level"], "fail");
        assert_eq!(json[0]["remedy"], serde_json::Value::Null);
        let failure = report.finish(Format::Json).unwrap_err();
        assert_eq!(failure.reason(), &Reason::CHECK_FAILED);
    }
}
