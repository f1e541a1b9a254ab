//! The version of Ward that programs print, and what each running process reports of its program.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of the release. It is not the version of this crate, which stays 0.1.x with
/// `kms-client`; a test of `ward` compares it with the version of the packages.
pub const VERSION: &str = "0.5.0";

/// What to do about a process that runs another program than the installed one.
pub const RESTART_REMEDY: &str = "restart it; for a gateway, run `ward gateway upgrade`";

/// The program that a process runs. By default nothing is known.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct ProgramReport {
    /// `None` for releases before 0.4.0, and without a recent report.
    pub version: Option<String>,
    /// Whether its file was replaced or removed since the process started.
    #[serde(rename = "program_replaced")]
    pub is_replaced: Option<bool>,
}

impl ProgramReport {
    /// The report of this process.
    #[must_use]
    pub fn own() -> Self {
        Self::checked(Some(VERSION), sys::program::is_replaced())
    }

    /// What another process has sent. A text that is no version is dropped: it would reach
    /// terminals and the labels of metrics.
    #[must_use]
    pub fn checked(version: Option<&str>, is_replaced: Option<bool>) -> Self {
        Self {
            version: version.filter(|text| is_version(text)).map(str::to_owned),
            is_replaced,
        }
    }

    /// Whether it is known to run the version of this process, from a file that is still installed.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.version.as_deref() == Some(VERSION) && self.is_replaced == Some(false)
    }

    fn version_text(&self) -> &str {
        self.version.as_deref().unwrap_or("unknown")
    }
}

impl fmt::Display for ProgramReport {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = match self.is_replaced {
            Some(true) => ", program file replaced",
            None if self.version.is_some() => ", program file not examined",
            Some(false) | None => "",
        };
        write!(out, "version {}{file}", self.version_text())
    }
}

/// Starts the log of a long-running process, with its version before the `warnings`.
pub fn start_log(process: &str, filter: &str, warnings: &[String]) -> sys::log::Flush {
    let flush = sys::log::start(filter, &[]);

    // Outside the macro: the path must be fixed now, also if the filter drops the line.
    let program = sys::program::path().and_then(|path| path.to_str());
    tracing::info!(process, version = VERSION, program, "Ward starts");

    for warning in warnings {
        tracing::warn!("{warning}");
    }
    flush
}

/// The names of the processes that run each program; those of unknown version come first.
#[must_use]
pub fn by_program(processes: Vec<(String, ProgramReport)>) -> BTreeMap<ProgramReport, Vec<String>> {
    let mut names: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (name, program) in processes {
        names.entry(program).or_default().push(name);
    }
    names
}

/// The beginning of a page of metrics, for processes by their kind, such as `node`.
///
/// No recorder has these: it would go on listing the former version of a process that restarted.
#[must_use]
pub fn to_metrics(processes: &[(&str, ProgramReport)]) -> String {
    let mut versions = format!("# TYPE {BUILD_INFO} gauge\n");
    let mut files = format!("# TYPE {PROGRAM_REPLACED} gauge\n");

    for (process, program) in processes {
        let version = program.version_text();
        versions += &format!("{BUILD_INFO}{{process=\"{process}\",version=\"{version}\"}} 1\n");

        if let Some(value) = program.is_replaced.map(u8::from) {
            files += &format!("{PROGRAM_REPLACED}{{process=\"{process}\"}} {value}\n");
        }
    }
    format!("{versions}\n{files}\n")
}

/// Reads what [`to_metrics`] wrote of one process; `None` if the page does not list it.
#[must_use]
pub fn from_metrics(page: &str, process: &str) -> Option<ProgramReport> {
    let after = |prefix: String| page.lines().find_map(|line| line.strip_prefix(&prefix));

    let version = after(format!("{BUILD_INFO}{{process=\"{process}\",version=\""))?;
    let replaced = after(format!("{PROGRAM_REPLACED}{{process=\"{process}\"}} "));

    let is_replaced = replaced.map(|value| value != "0");
    Some(ProgramReport::checked(
        version.split('"').next(),
        is_replaced,
    ))
}

fn is_version(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".+-".contains(&byte);
    let begins_with_digit = text.starts_with(|first: char| first.is_ascii_digit());

    begins_with_digit && text.len() <= VERSION_BYTES_MAX && text.bytes().all(is_allowed)
}

const BUILD_INFO: &str = "ward_build_info";
const PROGRAM_REPLACED: &str = "ward_program_replaced";
const VERSION_BYTES_MAX: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_is_no_version_is_unknown() {
        let shown = |text: &str| ProgramReport::checked(Some(text), Some(false)).to_string();

        assert_eq!(shown("1.0.0-rc.1"), "version 1.0.0-rc.1");
        for text in ["", "1\x1b[2J", "1\"} 0", &"1".repeat(41)] {
            assert_eq!(shown(text), "version unknown");
        }
    }

    #[test]
    fn the_programs_on_a_page_of_metrics_are_read_back() {
        let processes = [
            ("node", ProgramReport::checked(Some("0.5.0"), Some(false))),
            ("gateway", ProgramReport::checked(Some("0.4.0"), Some(true))),
            ("rules", ProgramReport::default()),
        ];
        let page = to_metrics(&processes);

        for (process, program) in processes {
            assert_eq!(from_metrics(&page, process), Some(program));
        }
        assert_eq!(from_metrics(&page, "collector"), None);
    }
}
