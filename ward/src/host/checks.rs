//! The checks of `--check` and `ward doctor` for hosts of nodes and of gateways.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use common::time::rfc3339_or_unknown;
use net::identity::IdentityDir;
use rustix::thread::CapabilitySet;

use crate::report::Report;

/// Checks that a folder exists, is writable, and belongs to its owner alone. Answers whether it
/// exists.
pub(crate) fn folder(report: &mut Report, subject: &str, dir: &Path) -> bool {
    let shown = dir.display();
    let facts = match std::fs::metadata(dir) {
        Ok(facts) => facts,
        Err(error) => {
            let remedy = "enter the cluster with `ward init` or `ward enroll`, or correct the path";
            report.fail(subject, format!("{shown} cannot be used: {error}"), remedy);
            return false;
        }
    };
    let mode = facts.mode() & 0o7777;
    let owner = rustix::fs::access(
        dir,
        rustix::fs::Access::WRITE_OK | rustix::fs::Access::EXEC_OK,
    );
    if owner.is_err() {
        let finding = format!("{shown} cannot be written by this user");
        let remedy =
            format!("give it to the user who runs the service, usually: chown -hR ward: {shown}");
        report.fail(subject, finding, remedy);
    } else if mode & 0o077 != 0 {
        let finding = format!("{shown} has mode {mode:o}");
        report.warn(
            subject,
            finding,
            format!("close it to others: chmod 700 {shown}"),
        );
    } else {
        report.ok(subject, format!("{shown} is accessible only to this user"));
    }
    true
}

/// Checks the key, the certificate and its dates.
pub(crate) fn identity(report: &mut Report, dir: &Path) {
    let identity = match IdentityDir::new(dir).load() {
        Ok(identity) => identity,
        Err(error) => return report.error("certificate", &error),
    };
    let key = dir.join("key.pem");
    let mode = std::fs::metadata(&key).map_or(0, |facts| facts.mode() & 0o7777);
    if mode & 0o077 != 0 {
        let finding = format!("{} has mode {mode:o}: others can read it", key.display());
        report.fail(
            "private key",
            finding,
            format!("chmod 600 {}", key.display()),
        );
    }
    let facts = identity.facts();
    let now_ms = sys::clock::wall_ms();
    let id = identity.id();
    let until = rfc3339_or_unknown(facts.not_after_ms);
    if facts.is_expired(now_ms) {
        let remedy = "check the clock; a running process renews it as soon as it reaches the KMS";
        report.warn("certificate", format!("{id} ended at {until}"), remedy);
    } else if now_ms < facts.not_before_ms {
        let begins = rfc3339_or_unknown(facts.not_before_ms);
        let remedy = "set this machine's clock; it is before the certificate";
        report.warn("certificate", format!("{id} begins at {begins}"), remedy);
    } else if facts.is_due_for_renewal(now_ms) {
        let finding = format!("{id} is valid until {until}, and due for renewal");
        let remedy = "check that the KMS can be reached; a running process renews it by itself";
        report.warn("certificate", finding, remedy);
    } else {
        report.ok("certificate", format!("{id} is valid until {until}"));
    }
}

/// Whether a process runs by a settings file, and so may have its ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Process {
    Stopped,
    /// It runs by the file as it is now.
    Current,
    /// It runs, and the file may name a port that it has not bound.
    Outdated,
}

impl Process {
    /// Of the process that holds `lock`, and read `settings` at its start.
    pub(crate) fn of(lock: &Path, settings: &Path) -> Self {
        if !sys::file::Lock::is_held(lock) {
            return Self::Stopped;
        }
        let modified = std::fs::metadata(settings).and_then(|file| file.modified());
        let unchanged = modified.ok().and_then(|time| time.elapsed().ok());
        match unchanged.zip(holder_age(lock)) {
            // The start of a process is rounded down to a clock tick.
            Some((unchanged, age)) if unchanged + Duration::from_millis(100) >= age => {
                Self::Current
            }
            Some(_) | None => Self::Outdated,
        }
    }
}

/// For how long the process that has locked a file has run; see proc(5).
fn holder_age(lock: &Path) -> Option<Duration> {
    let inode = format!(":{}", std::fs::metadata(lock).ok()?.ino());
    let locks = std::fs::read_to_string("/proc/locks").ok()?;
    let pid = locks.lines().find_map(|line| {
        let mut fields = line.split_whitespace().skip(4);
        let pid = fields.next()?;
        fields.next()?.ends_with(&inode).then_some(pid)
    })?;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let start_ticks: u64 = stat.rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()?;
    let start_ms = start_ticks * 1_000 / rustix::param::clock_ticks_per_second();
    sys::clock::boottime().checked_sub(Duration::from_millis(start_ms))
}

/// Binds a port for a moment. `holder` says who else than the `process` may have it rightly.
pub(crate) fn port<Socket>(
    report: &mut Report,
    subject: &str,
    address: &str,
    process: Process,
    holder: &str,
    bind: impl FnOnce() -> io::Result<Socket>,
) {
    let error = match bind() {
        Ok(_listener) => return report.ok(subject, format!("{address} can be bound")),
        Err(error) if process == Process::Outdated && error.kind() == io::ErrorKind::AddrInUse => {
            let finding =
                format!("{address} is in use, and this process may run by other settings");
            return report.warn(
                subject,
                finding,
                "if the port is new, see who has it: `ss -ltnp`",
            );
        }
        Err(error) if process == Process::Current && error.kind() == io::ErrorKind::AddrInUse => {
            return report.ok(
                subject,
                format!("{address} is in use, and this process runs"),
            );
        }
        Err(error) => error,
    };
    report_unbound(report, subject, address, holder, &error);
}

fn report_unbound(
    report: &mut Report,
    subject: &str,
    address: &str,
    holder: &str,
    error: &io::Error,
) {
    // The check of the settings reports what is not HOST:PORT.
    let kind = error.kind();
    if kind == io::ErrorKind::InvalidInput {
        return;
    }
    let taken = format!(
        "another program has it: stop that (see `ss -ltnp`), or choose another port{holder}"
    );
    let remedy = if kind == io::ErrorKind::AddrInUse {
        &taken
    } else if kind == io::ErrorKind::PermissionDenied {
        "ports below 1024 need CAP_NET_BIND_SERVICE"
    } else {
        "choose an address of this host, see `ip address`"
    };
    report.fail(
        subject,
        format!("{address} cannot be bound: {error}"),
        remedy,
    );
    if kind == io::ErrorKind::PermissionDenied {
        report.last_lacks(CapabilitySet::NET_BIND_SERVICE);
    }
}
