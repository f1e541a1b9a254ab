//! Downloads the copies of audit logs from a backup target.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use super::error::BackupError;
use super::target::{Target, TargetSettings};
use crate::audit::{LineStamp, Part, is_whole_file};

/// Copies to `out/audit` the files that have each node's records since `since_ms`.
pub fn download_audit_logs(
    target: &TargetSettings,
    out: &Path,
    since_ms: u64,
) -> Result<(), BackupError> {
    let target = Target::open(target)?;
    if !target.folders()?.iter().any(|name| name == "audit") {
        return Ok(());
    }
    let out = Target::open(&TargetSettings::Folder(out.to_owned()))?;
    for node in target.child("audit")?.folders()? {
        let folder = format!("audit/{node}");
        let from = target.child(&folder)?;
        let to = out.child(&folder)?;
        let names = from.names()?;
        let whole: BTreeSet<_> = names.iter().filter(|name| is_whole_file(name)).collect();
        for name in names.iter().rev() {
            let part = Part::parse(name).filter(|part| !whole.contains(&part.file));
            if part.is_none() && !whole.contains(name) {
                continue;
            }
            let mut copy = to.create(name)?;
            io::copy(&mut from.read(name)?, &mut copy)?;
            copy.finish()?;
            let is_older =
                LineStamp::first(to.read(name)?)?.is_some_and(|it| it.time_ms < since_ms);
            if is_older && part.is_none_or(|part| part.start == 0) {
                break;
            }
        }
    }
    Ok(())
}
