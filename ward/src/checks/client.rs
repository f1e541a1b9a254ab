//! What `ward console --check` and `ward agent --check` have in common.

use std::net::{SocketAddr, TcpListener};

use super::service::UsedPaths;
use crate::arguments::GlobalOptions;
use crate::client::identity_dir;
use crate::host::checks::{self, Process};
use crate::report::Report;

/// Checks the identity in `--data-dir`.
pub(crate) fn identity(report: &mut Report, paths: &mut UsedPaths, global: &GlobalOptions) {
    paths.owns("--data-dir", &global.data_dir);
    if !checks::folder(report, "--data-dir", &global.data_dir) {
        return;
    }

    let dir = match identity_dir(global) {
        Ok(dir) => dir,
        Err(failure) => return report.error("certificate", &failure),
    };
    checks::identity(report, dir.path());

    match dir.load_endpoints() {
        Ok(_) => report.ok("KMS", "it was not contacted, and roles were not checked"),
        Err(error) => report.error("KMS", &error),
    }
}

/// These processes hold no lock, so a port that is in use may be their own.
pub(crate) fn port(report: &mut Report, address: SocketAddr) {
    let shown = address.to_string();
    let bind = || TcpListener::bind(address);
    checks::port(report, "listen", &shown, Process::Outdated, "", bind);
}
