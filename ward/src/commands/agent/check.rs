//! `ward agent --check`: the problems that prevent an agent from running on this host.

use std::path::Path;

use rustix::fs::{Access, access};

use super::address::Address;
use super::token_file;
use crate::arguments::GlobalOptions;
use crate::checks::client;
use crate::checks::service::{Service, UsedPaths};
use crate::report::Report;

pub(super) fn report(global: &GlobalOptions, listen: &Address, token: &Path) -> Report {
    Service::with_folder("agent", &global.data_dir).check(|paths| {
        let mut report = Report::default();
        client::identity(&mut report, paths, global);

        paths.reads("--token-file", token);
        match token_file::read_or_generate(token) {
            Ok((_, true)) => new_file(&mut report, paths, "--token-file", token),
            Ok((_, false)) => report.ok("--token-file", "it has a token, and is private"),
            Err(failure) => report.error("--token-file", &failure),
        }

        match listen {
            Address::Loopback(address) => client::port(&mut report, *address),
            Address::Unix(socket) => new_file(&mut report, paths, "listen", socket),
        }

        let archives = global.archive_dir.iter();
        for dir in archives.filter(|dir| !dir.starts_with("s3:")) {
            paths.reads("--archive-dir", dir);
        }
        report
    })
}

fn new_file(report: &mut Report, paths: &mut UsedPaths, subject: &'static str, file: &Path) {
    let file = Path::new(".").join(file);
    let dir = file.parent().unwrap_or(&file);
    paths.writes(subject, dir);

    match access(dir, Access::WRITE_OK) {
        Ok(()) => report.ok(subject, format!("{} can be created", file.display())),
        Err(error) => report.fail(
            subject,
            format!("{} cannot be created: {error}", file.display()),
            "name a file in a folder of the agent's user",
        ),
    }
}
