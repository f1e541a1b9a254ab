//! The files and folders that a process uses, and whether its user and its unit permit that.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use common::known_store::NO_ANSWER_REMEDY;
use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::mounts::{self, Mode, Mount};
use super::unit::Unit;
use crate::checks::hanging::hangs;
use crate::report::Report;

#[derive(Default)]
pub(crate) struct UsedPaths {
    used: Vec<UsedPath>,
    /// Files that no other unit should see.
    pub(super) secrets: Vec<PathBuf>,
}

struct UsedPath {
    /// The setting or option that names it.
    subject: &'static str,
    path: PathBuf,
    usage: Usage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    Read,
    Write,
    Own,
}

impl UsedPaths {
    pub(crate) fn reads(&mut self, subject: &'static str, file: &Path) {
        self.add(subject, file, Usage::Read);
    }

    /// A folder that others use too. The caller checks the user's access.
    pub(crate) fn writes(&mut self, subject: &'static str, dir: &Path) {
        self.add(subject, dir, Usage::Write);
    }

    /// A folder of this process alone, which it creates if it is missing.
    pub(crate) fn owns(&mut self, subject: &'static str, dir: &Path) {
        self.add(subject, dir, Usage::Own);
    }

    pub(crate) fn secret(&mut self, file: &Path) {
        self.secrets.push(file.to_owned());
    }

    fn add(&mut self, subject: &'static str, path: &Path, usage: Usage) {
        let path = path.to_owned();
        self.used.push(UsedPath {
            subject,
            path,
            usage,
        });
    }

    /// Reports the paths so far that hang, and returns whether there is one. The process cannot
    /// start without them, and no further check could end.
    pub(crate) fn report_hanging(&self, report: &mut Report) -> bool {
        let mut has_any = false;
        for used in self.used.iter().filter(|used| hangs(&used.path)) {
            let finding = format!("{} does not answer", used.path.display());
            report.fail(used.subject, finding, NO_ANSWER_REMEDY);
            has_any = true;
        }
        has_any
    }

    /// Must run as `user`.
    pub(super) fn check_access(&self, report: &mut Report, user: &str) {
        for used in self.used.iter().filter(|used| !hangs(&used.path)) {
            match used.usage {
                Usage::Read => used.check_file(report, user),
                Usage::Own => used.check_folder(report, user),
                Usage::Write => {}
            }
        }
    }

    pub(super) fn check_unit(&self, report: &mut Report, unit: &Unit) {
        let name = unit.name();
        let mut permits_all = true;
        for used in &self.used {
            if let Some(mount) = mounts::deciding(unit, &used.path) {
                permits_all &= used.check_mount(report, name, &mount);
            }
        }

        if unit.value("NeedDaemonReload") == "yes" {
            let finding = format!("the latest changes of {name} were not checked");
            report.warn("unit", finding, "run `systemctl daemon-reload`");
        } else if permits_all {
            report.ok("unit", format!("{name} permits these paths when it starts"));
        }
    }
}

impl UsedPath {
    fn check_file(&self, report: &mut Report, user: &str) {
        let path = self.path.display();
        if is_denied(&self.path, Access::READ_OK) {
            let remedy = format!("chown {user} {path}, and check its folders: namei -l {path}");
            report.fail(self.subject, format!("{user} cannot read {path}"), remedy);
        }
    }

    fn check_folder(&self, report: &mut Report, user: &str) {
        let dir = mounts::resolve(&self.path);
        let path = dir.display();
        let existing = dir.ancestors().find(|above| above.exists());
        if existing.is_some_and(|above| above != dir && is_denied(above, Access::WRITE_OK)) {
            let finding = format!("{user} cannot create or reach {path}");
            let remedy =
                format!("mount its disk, or for a new one: install -d -m 700 -o {user} {path}");
            return report.fail(self.subject, finding, remedy);
        }

        if let Some(denied) = first_denied(&dir, DEPTH_MAX) {
            let finding = format!("{user} cannot use {}", denied.display());
            report.fail(self.subject, finding, format!("chown -hR {user} {path}"));
        }
    }

    /// Returns whether the mount is known to permit this usage.
    fn check_mount(&self, report: &mut Report, unit: &str, mount: &Mount) -> bool {
        let resolved = mounts::resolve(&self.path);
        let path = resolved.display();
        let cause = format!("{}= of {unit}", mount.property);

        match mount.mode {
            Mode::Writable => return true,
            Mode::ReadOnly if self.usage == Usage::Read => return true,
            Mode::ReadOnly => report.fail(
                self.subject,
                format!("{cause} makes {path} read-only"),
                format!(
                    "mount or create the folder, add `ReadWritePaths=-{path}` under [Service] \
                     with `systemctl edit {unit}`, and restart it"
                ),
            ),
            Mode::Replaced | Mode::Inaccessible => report.fail(
                self.subject,
                format!("{cause} hides {path}"),
                "move it, for example into the folder of this service",
            ),
            Mode::Unknown => report.warn(
                self.subject,
                format!("{path} was not checked, because {cause} replaces it"),
                "read the service's log after its start",
            ),
        }
        false
    }
}

/// Something of another user in `dir` that this one cannot read. Links are not followed.
fn first_denied(dir: &Path, depth: usize) -> Option<PathBuf> {
    let entries = std::fs::read_dir(dir).ok()?.flatten().take(ENTRIES_MAX);
    let mut entries = entries.filter(|entry| !is_unused(&entry.file_name().to_string_lossy()));

    entries.find_map(|entry| {
        let path = entry.path();
        // A share may be mounted there.
        if entry.file_type().ok()?.is_dir() && hangs(&path) {
            return None;
        }

        let metadata = entry.metadata().ok()?;
        let is_foreign = metadata.uid() != rustix::process::geteuid().as_raw();
        let is_hanging_link = || metadata.is_symlink() && hangs(&path);

        if is_foreign && !is_hanging_link() && is_denied(&path, Access::READ_OK) {
            Some(path)
        } else if metadata.is_dir() && depth > 0 {
            first_denied(&path, depth - 1)
        } else {
            None
        }
    })
}

/// What file systems, editors and administrators leave in a folder, such as `node.toml.old`.
fn is_unused(name: &str) -> bool {
    name == "lost+found" || name.starts_with('.') || name.ends_with('~') || name.contains(".toml.")
}

fn is_denied(path: &Path, needed: Access) -> bool {
    access(path, needed) == Err(Errno::ACCESS)
}

/// Reaches state/devices/ID/key.pem from a gateway's folder.
const DEPTH_MAX: usize = 3;
/// Of one folder; an archive can have far more.
const ENTRIES_MAX: usize = 10_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Output;

    #[test]
    fn a_folder_that_the_unit_makes_read_only_fails_with_the_line_to_add() {
        let unit = Unit("Id=ward-gateway.service\nProtectSystem=strict".to_owned());
        let mut paths = UsedPaths::default();
        paths.reads("tls", Path::new("/data-1/ca.pem"));
        paths.owns("archive.dir", Path::new("/data-1/archive"));

        let mut report = Report::default();
        paths.check_unit(&mut report, &unit);

        let text = report.text();
        assert_eq!(report.failures(), 1, "{text}");
        assert!(text.contains("`ReadWritePaths=-/data-1/archive`"), "{text}");
        assert!(!text.contains("permits"), "{text}");
    }
}
