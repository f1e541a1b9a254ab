//! `ward doctor`: whether this host is fit for Ward, each finding with what to do.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use common::status::Status;
use rustix::process::{Resource, getrlimit};

use crate::arguments::GlobalOptions;
use crate::checks::service::Service;
use crate::checks::{collector, exposure, gateway, node, running};
use crate::error::Failure;
use crate::host::settings_kind::{is_collector, is_gateway};
use crate::output::{Format, print_note};
use crate::report::Report;
use crate::time::shown;

/// What to look at.
#[derive(Args, Debug)]
pub(crate) struct DoctorArguments {
    /// Also check these settings, of a node, gateway or collector, and the disk they are on.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

pub(crate) fn run(
    global: &GlobalOptions,
    arguments: &DoctorArguments,
    warnings: &[String],
) -> Result<(), Failure> {
    let mut report = report(arguments, warnings, global.format());
    report.append(exposure::report(global, arguments.config.as_deref()));
    report.finish(global.format())
}

/// Checks the host, and one process's settings if they are named. `warnings` come from the
/// hardening of this process: core dumps, swap.
fn report(arguments: &DoctorArguments, warnings: &[String], format: Format) -> Report {
    let mut report = Report::default();
    report.ok("version", common::version::VERSION);
    clock(&mut report);
    open_files(&mut report, arguments.config.as_deref());
    hardening(&mut report, warnings);
    let dir = arguments.config.as_deref().and_then(Path::parent);
    let dir = dir.unwrap_or(Path::new(FOLDER));
    let existing = dir.ancestors().find(|dir| dir.is_dir());
    let dir = existing.unwrap_or(Path::new("."));
    disk(&mut report, dir);

    // An administrator's host has no service whose writes matter. JSON keeps the released entry.
    let is_optional = arguments.config.is_none() && format == Format::Text;
    fsync(&mut report, dir, is_optional);

    if let Some(config) = &arguments.config {
        let (settings, process) = if is_gateway(config) {
            (gateway::report(config), running::gateway(config))
        } else if is_collector(config) {
            (collector::report(config), running::collector(config))
        } else {
            (node::report(config), running::node(config))
        };
        report.append(settings);
        report.append(process);
    }
    report
}

fn clock(report: &mut Report) {
    let now_ms = sys::clock::wall_ms();
    let now = shown(now_ms);
    if now_ms < BEFORE_WARD_MS {
        let remedy = "set it: certificate validity and the times of records depend on it";
        report.fail("clock", format!("it is {now} here"), remedy);
        return;
    }
    let ages = SYNC_FILES.iter().filter_map(|file| {
        std::fs::metadata(file)
            .ok()?
            .modified()
            .ok()?
            .elapsed()
            .ok()
    });
    let status = Status::observed("a time service set it", ages.min(), SYNC_AGE_MAX);
    let finding = format!("it is {now} here; {status}");
    if status.is_good() {
        report.ok("clock", finding);
    } else {
        let remedy = "run systemd-timesyncd or chrony; `timedatectl` says whether one does. \
                      Only root may be able to read the file of chrony";
        report.warn("clock", finding, remedy);
    }
}

fn service(config: &Path) -> Service {
    let command = if is_gateway(config) {
        "gateway"
    } else if is_collector(config) {
        "collector"
    } else {
        "node"
    };
    Service::with_settings(command, config)
}

fn open_files(report: &mut Report, config: Option<&Path>) {
    let of_service = config.and_then(|config| service(config).open_files());
    let (owner, most) = of_service.unwrap_or_else(|| {
        let most = getrlimit(Resource::Nofile).maximum;
        ("this shell".to_owned(), most.unwrap_or(u64::MAX))
    });

    match most {
        0..OPEN_FILES_RECOMMENDED => report.warn(
            "open files",
            format!("at most {most} in {owner}; every flow takes two"),
            format!("raise it to {OPEN_FILES_RECOMMENDED} or more: LimitNOFILE= in the unit"),
        ),
        u64::MAX => report.ok("open files", format!("as many as there are in {owner}")),
        _ => report.ok("open files", format!("at most {most} in {owner}")),
    }
}

fn hardening(report: &mut Report, warnings: &[String]) {
    for warning in warnings {
        let remedy = "keys could reach the disk: see the units in deploy/systemd";
        report.warn("memory", warning.clone(), remedy);
    }
    if warnings.is_empty() {
        report.ok("memory", "core dumps and swap are off");
    }
}

fn disk(report: &mut Report, dir: &Path) {
    let shown = dir.display();
    match sys::disk::Space::of(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::ReadOnlyFilesystem => {
            report.warn(
                "disk",
                format!("{shown} is read-only"),
                "mount it for writing",
            );
        }
        Err(error) => report.fail("disk", format!("{shown}: {error}"), "correct the path"),
        Ok(space) if space.free_inodes < space.headroom_inodes() => {
            let finding = format!("{} inodes are free at {shown}", space.free_inodes);
            report.fail("disk", finding, "delete some files");
        }
        Ok(space) => {
            let free_mib = space.free_bytes >> 20;
            let finding = format!("{free_mib} MiB are free at {shown}");
            match free_mib {
                0..FREE_MIB_MIN => report.fail("disk", finding, "free some space"),
                FREE_MIB_MIN..FREE_MIB_RECOMMENDED => {
                    let remedy = format!("keep {FREE_MIB_RECOMMENDED} MiB free for growth");
                    report.warn("disk", finding, remedy);
                }
                _ => report.ok("disk", finding),
            }
        }
    }
}

fn fsync(report: &mut Report, dir: &Path, is_optional: bool) {
    let shown = dir.display();
    match slowest_write(dir) {
        Err(error) if is_optional && error.kind() == std::io::ErrorKind::PermissionDenied => {
            print_note(format_args!(
                "note: fsync was not tried at {shown}; on a host for services, run this as root"
            ));
        }
        Err(error) => {
            let remedy = "run the check as the user who runs the service";
            report.warn("fsync", format!("not tried at {shown}: {error}"), remedy);
        }
        Ok(took) if took > SLOW_WRITE => report.warn(
            "fsync",
            format!("a durable write took {} ms", took.as_millis()),
            "every write of the KMS waits for it: use an SSD, and one that implements fsync",
        ),
        Ok(took) => report.ok(
            "fsync",
            format!("a durable write took {} µs", took.as_micros()),
        ),
    }
}

/// The slowest of a few durable writes, as every write of a node is one.
fn slowest_write(dir: &Path) -> std::io::Result<Duration> {
    let path: PathBuf = dir.join(format!(".ward-doctor-{}", std::process::id()));
    let mut slowest = Duration::ZERO;
    for _ in 0..WRITES {
        let begun = sys::clock::monotonic();
        sys::file::write_atomic(&path, &[0; 4096], 0o600)?;
        slowest = slowest.max(begun.elapsed());
    }
    std::fs::remove_file(&path)?;
    Ok(slowest)
}

/// Where docs/start/install.md keeps everything.
const FOLDER: &str = "/var/lib/ward";
/// 2026-01-01: no certificate of Ward is older.
const BEFORE_WARD_MS: u64 = 1_767_225_600_000;
/// What systemd-timesyncd and chrony write about once an hour while they reach a time server.
const SYNC_FILES: [&str; 3] = [
    "/run/systemd/timesync/synchronized",
    "/var/lib/chrony/chrony.drift",
    "/var/lib/chrony/drift",
];
const SYNC_AGE_MAX: Duration = Duration::from_hours(3);
const OPEN_FILES_RECOMMENDED: u64 = 65_536;
const FREE_MIB_MIN: u64 = 256;
const FREE_MIB_RECOMMENDED: u64 = 4_096;
const WRITES: usize = 16;
const SLOW_WRITE: Duration = Duration::from_millis(20);
