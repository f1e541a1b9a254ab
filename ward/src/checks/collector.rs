//! `ward collector --check`: all problems that prevent a collector from running on this host.

use std::net::TcpListener;
use std::path::Path;

use collector::{Config, DestinationConfig, LOCK_FILE, Vendors, check_destination, check_store};
use common::known_store::{NO_ANSWER_REMEDY, StoreFault};
use common::text::size;
use net::identity::{IdentityDir, Role};

use super::hanging::hangs;
use super::service::{Service, UsedPaths};
use super::stores;
use crate::host::checks::{self, Process};
use crate::report::Report;

/// Checks the settings, and everything they name. Binds each port for a moment; changes nothing.
pub(crate) fn report(path: &Path) -> Report {
    Service::with_settings("collector", path).check(|paths| check(path, paths))
}

fn check(path: &Path, paths: &mut UsedPaths) -> Report {
    paths.reads("settings", path);
    let mut report = Report::default();
    let config = match Config::load(path) {
        Ok(config) => config,
        Err(error) => {
            report.error("settings", &error);
            return report;
        }
    };
    list_paths(paths, &config);
    if paths.report_hanging(&mut report) {
        return report;
    }

    report.ok("settings", format!("{} is understood", path.display()));
    identity(&mut report, &config.identity_dir);
    store(&mut report, &config);
    match Vendors::load(config.oui_file.as_deref()) {
        Ok(vendors) if vendors.is_empty() => report.warn(
            "oui_file",
            "IEEE's list is not here, so no makers are named by MAC addresses",
            "install the package ieee-data, or name a copy of oui.csv",
        ),
        Ok(_) => report.ok("oui_file", "IEEE's list of makers is read"),
        Err(error) => report.error("oui_file", &error),
    }
    for destination in &config.siem {
        siem(&mut report, paths, destination);
    }
    let runs = Process::of(&config.data_dir.join(LOCK_FILE), path);
    for (name, address) in [("listen", Some(config.listen)), ("ops.listen", config.ops)] {
        if let Some(address) = address {
            let bind = || TcpListener::bind(address);
            checks::port(&mut report, name, &address.to_string(), runs, "", bind);
        }
    }
    report
}

fn list_paths(paths: &mut UsedPaths, config: &Config) {
    paths.owns("identity_dir", &config.identity_dir);
    if config.data_dir != config.identity_dir {
        paths.owns("data_dir", &config.data_dir);
    }
    if let Some(file) = &config.oui_file {
        paths.reads("oui_file", file);
    }

    for destination in &config.siem {
        for file in destination.pem_files() {
            paths.reads("siem", file);
        }
    }
}

fn siem(report: &mut Report, paths: &mut UsedPaths, destination: &DestinationConfig) {
    let subject = format!("siem {}", destination.name);
    if let Some(folder) = destination.folder() {
        paths.writes("siem", folder);
        if hangs(folder) {
            let finding = format!("{} does not answer", folder.display());
            return report.fail(subject, finding, NO_ANSWER_REMEDY);
        }
    }

    let address = destination.address();
    match check_destination(destination) {
        Ok(()) => report.ok(subject, format!("the files for {address} can be used")),
        Err(error) => report.error(subject, &error),
    }
}

fn identity(report: &mut Report, dir: &Path) {
    checks::identity(report, dir);
    if let Ok(identity) = IdentityDir::new(dir).load()
        && identity.id().role() != Role::App
    {
        let remedy = "give it one of its own: ward token add collector --role app";
        report.fail(
            "identity_dir",
            format!("{} is no application", identity.id()),
            remedy,
        );
    }
}

fn store(report: &mut Report, config: &Config) {
    let dir = &config.data_dir;
    if dir.exists() && !checks::folder(report, "data_dir", dir) {
        return;
    }
    let known = collector::known_store(config);
    if let Err(fault @ StoreFault::Missing) = known.check() {
        let cause = known.kind.cause(dir.display(), &fault);
        return report.fail("store", cause, known.kind.remedy());
    }
    stores::report(report, &known);
    match check_store(dir) {
        Ok(Some(bytes)) => {
            let used = size(bytes);
            let limit = size(config.store_bytes_max);
            report.ok("store", format!("it has {used} of at most {limit}"));
        }
        Ok(None) => report.ok("store", format!("it will be created in {}", dir.display())),
        Err(error) => report.error("store", &error),
    }
}
