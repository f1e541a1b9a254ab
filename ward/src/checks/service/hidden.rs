//! Whether another unit of Ward sees a node's secrets. The node runs either way, so it only warns.

use std::path::{Path, PathBuf};

use super::mounts::{self, Mode};
use super::unit::Unit;
use crate::checks::hanging::hangs;
use crate::report::Report;

pub(super) fn report(report: &mut Report, other: &Unit, secrets: &[PathBuf]) {
    let name = other.name();
    let pid = other.value("MainPID");
    let is_running = !["", "0"].contains(&pid);
    // Nothing can be hidden from root.
    if !is_running || other.value("User").is_empty() {
        return;
    }

    // A folder that was made or replaced after the start is visible, whatever the unit says.
    let root = format!("/proc/{pid}/root");
    for secret in secrets
        .iter()
        .filter(|secret| !hangs(secret) && secret.exists())
    {
        let secret = mounts::resolve(secret);
        let path = secret.display();
        let mode = mounts::deciding(other, &secret).map(|mount| mount.mode);
        let is_declared = mode >= Some(Mode::Replaced);

        match Path::new(&format!("{root}{path}")).metadata() {
            Ok(seen) if seen.len() > 0 && is_declared => {
                let finding = format!("{name} sees {path}, which it did not hide at its start");
                report.warn(SUBJECT, finding, format!("systemctl restart {name}"));
            }
            _ if !is_declared => report.warn(
                SUBJECT,
                format!("{name} does not hide {path}"),
                format!("add its folder to InaccessiblePaths= with `systemctl edit {name}`"),
            ),
            _ if !Path::new(&root).exists() => {
                let finding = format!("whether {name} sees {path} was not checked");
                report.warn(SUBJECT, finding, "run this check as root");
            }
            // A single hidden file appears as an empty one.
            Ok(_) | Err(_) => report.ok(SUBJECT, format!("{name} does not see {path}")),
        }
    }
}

const SUBJECT: &str = "other units";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Output;

    #[test]
    fn a_process_that_sees_the_seal_is_reported_whatever_its_unit_declares() {
        let dir = tempfile::tempdir().unwrap();
        let secrets = [dir.path().join("root")];
        std::fs::write(&secrets[0], b"seal").unwrap();

        for (hidden, remedy) in [(dir.path(), "restart"), (Path::new("/other"), "edit")] {
            let unit = Unit(format!(
                "Id=a.service\nUser=ward\nMainPID=self\nInaccessiblePaths={}",
                hidden.display()
            ));
            let mut checks = Report::default();
            report(&mut checks, &unit, &secrets);

            let text = checks.text();
            assert!(text.contains(&format!("{remedy} a.service")), "{text}");
        }
    }
}
