//! Runs the checks of a process as its service: with that user, and against its unit's paths
//! (ADR 0106).

mod account;
mod hidden;
mod mounts;
mod paths;
mod shares;
mod unit;

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;

use self::account::Account;
pub(crate) use self::paths::UsedPaths;
use self::unit::Unit;
use crate::report::Report;

/// A process of Ward on this host.
pub(crate) struct Service {
    /// Such as `gateway`.
    command: &'static str,
    /// With its settings, or else with its identity.
    folder: PathBuf,
}

impl Service {
    pub(crate) fn with_settings(command: &'static str, settings: &Path) -> Self {
        let settings = Path::new(".").join(settings);
        Self::with_folder(command, settings.parent().unwrap_or(&settings))
    }

    pub(crate) fn with_folder(command: &'static str, folder: &Path) -> Self {
        let folder = mounts::resolve(folder);
        Self { command, folder }
    }

    /// Runs `checks`, which also name the paths that the process uses, and checks those.
    pub(crate) fn check(&self, checks: impl Fn(&mut UsedPaths) -> Report + Sync) -> Report {
        let units = Unit::query(&self.shipped_unit());
        let is_own = |unit: &&Unit| unit.runs(self.command, &self.folder);
        let unit = units.iter().flatten().find(is_own);

        let (mut report, paths) = self.check_as_user(unit, &checks);
        let Some(unit) = unit else {
            self.report_no_unit(&mut report, units.as_ref().err());
            return report;
        };

        if !geteuid().is_root() {
            report.excuse(unit.capabilities());
        }
        paths.check_unit(&mut report, unit);
        shares::report(&mut report, unit);

        let others = units.iter().flatten().filter(|it| it.name() != unit.name());
        for other in others {
            hidden::report(&mut report, other, &paths.secrets);
        }

        report_disabled(&mut report, units.as_deref().unwrap_or_default());
        report
    }

    /// The name of its unit and that unit's hard limit of open files, if it has a unit.
    pub(crate) fn open_files(&self) -> Option<(String, u64)> {
        let units = Unit::query(&self.shipped_unit()).ok()?;
        let unit = units
            .iter()
            .find(|it| it.runs(self.command, &self.folder))?;

        // A process keeps the limit with which it started. The id is 0 if none runs.
        let path = format!("/proc/{}/limits", unit.value("MainPID"));
        let limits = sys::text::read(Path::new(&path)).unwrap_or_default();
        Some((unit.name().to_owned(), unit.open_files(&limits)?))
    }

    fn check_as_user(
        &self,
        unit: Option<&Unit>,
        checks: &(impl Fn(&mut UsedPaths) -> Report + Sync),
    ) -> (Report, UsedPaths) {
        let run = || {
            let mut paths = UsedPaths::default();
            (checks(&mut paths), paths)
        };

        let account = unit.map_or_else(|| Account::of_folder(&self.folder), Account::of_unit);
        let checked = account.and_then(|account| {
            account.run(|| {
                let (mut report, paths) = run();
                paths.check_access(&mut report, &account.name);
                report.ok("user", format!("checked as {}", account.name));
                (report, paths)
            })
        });

        checked.unwrap_or_else(|error| {
            let (mut report, paths) = run();
            let finding = format!("the rights of the service were not checked: {error}");
            if unit.is_some() && error.kind() == io::ErrorKind::InvalidInput {
                report.fail("user", finding, "create it, or correct the unit");
            } else {
                report.warn("user", finding, "run this check as root");
            }
            (report, paths)
        })
    }

    fn report_no_unit(&self, report: &mut Report, error: Option<&io::Error>) {
        let folder = self.folder.display();
        let no_match = || format!("no unit runs `ward {}` with {folder}", self.command);
        let cause = error.map_or_else(no_match, ToString::to_string);
        report.warn(
            "unit",
            format!("a unit's user, paths and capabilities were not checked: {cause}"),
            "if it is to run under systemd, install its unit and check again",
        );

        // Earlier releases left such a folder under sudo.
        let owner = |dir: &Path| dir.metadata().ok().map(|metadata| metadata.uid());
        let parent_owner = self.folder.parent().and_then(owner);
        if let (Some(0), Some(user @ 1..)) = (owner(&self.folder), parent_owner) {
            report.warn(
                "owner",
                format!("{folder} belongs to root, and the folder above it to user {user}"),
                format!("if that user runs the service: chown -hR {user} {folder}"),
            );
        }
    }

    fn shipped_unit(&self) -> String {
        if self.command == "agent" {
            let instance = self.folder.file_name().unwrap_or_default();
            return format!("ward-agent@{}.service", instance.to_string_lossy());
        }
        format!("ward-{}.service", self.command)
    }
}

/// All of Ward's units count: a box whose rules are not loaded at its boot cuts its device off.
fn report_disabled(report: &mut Report, units: &[Unit]) {
    let disabled = units.iter().filter(|unit| unit.ends_with_this_boot());
    // systemctl lists a unit once for each argument that names it.
    let names: BTreeSet<&str> = disabled.map(Unit::name).collect();

    for name in names {
        report.warn(
            "boot",
            format!("{name} runs, but would not start at the next boot"),
            format!("systemctl enable {name}"),
        );
    }
}
