//! Whether a unit names a path on a network share. systemd opens such a path before it starts the
//! process, and waits for as long as the share hangs.

use std::path::{Path, PathBuf};

use super::unit::Unit;
use crate::report::Report;

pub(super) fn report(report: &mut Report, unit: &Unit) {
    let mounts = sys::text::read(Path::new("/proc/self/mounts")).unwrap_or_default();
    report_with(report, unit, &mounts);
}

fn report_with(report: &mut Report, unit: &Unit, mounts: &str) {
    let name = unit.name();
    let shares: Vec<PathBuf> = mounts.lines().filter_map(share_of).collect();

    for item in unit.list("ReadWritePaths") {
        let path = Path::new(item.trim_start_matches(['-', '+']));
        let share = shares.iter().find(|share| path.starts_with(share));
        let Some(above) = share.and_then(|share| share.parent()) else {
            continue;
        };

        let finding = format!("{name} would not start while {} hangs", path.display());
        let remedy = if above == Path::new("/") {
            "mount that share below /mnt, and name /mnt in ReadWritePaths= instead".to_owned()
        } else {
            format!("name {} in ReadWritePaths= instead", above.display())
        };
        report.warn("unit", finding, remedy);
    }
}

/// The mount point in a line of the mount table, if it has a share.
fn share_of(line: &str) -> Option<PathBuf> {
    let mut fields = line.split(' ').skip(1);
    let point = fields.next()?.replace("\\040", " ");
    let kind = fields.next()?.split('.').next()?;

    SHARE_KINDS.contains(&kind).then(|| point.into())
}

const SHARE_KINDS: [&str; 6] = ["nfs", "nfs4", "cifs", "smb3", "ceph", "fuse"];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Output;

    #[test]
    fn only_a_path_on_a_share_gets_a_warning() {
        let mounts = "/dev/sdb /srv ext4 rw 0 0\nnas:/ward /mnt/nas nfs4 rw 0 0\n";

        for (path, is_warned) in [("/mnt/nas/kms", true), ("/mnt", false), ("/srv/a", false)] {
            let unit = Unit(format!("Id=a.service\nReadWritePaths=-{path}"));
            let mut report = Report::default();
            report_with(&mut report, &unit, mounts);

            let text = report.text();
            assert_eq!(text.contains("name /mnt in"), is_warned, "{path}: {text}");
        }
    }
}
