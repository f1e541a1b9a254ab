//! Whose the backups are. A new host may have given the user `ward` another uid than the lost ones.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{Access, access};

/// What to do if this user cannot read the backups at `path`.
pub(super) fn advice_if_unreadable(path: &Path) -> Option<String> {
    let owner = owner_of(path)?;
    let own = rustix::process::geteuid().as_raw();
    let is_foreign = owner != own && access(path, Access::READ_OK).is_err();
    is_foreign.then(|| advice(owner, &format!("this user has {own}")))
}

/// A warning if the node in `home` will run as another user than the one that wrote the backups.
pub(super) fn warning(path: &Path, home: &Path) -> Option<String> {
    let folder = path.metadata().ok().filter(|it| it.is_dir())?;
    let node = owner_of(home)?;
    let is_private = folder.mode() & 0o022 == 0;

    (is_private && folder.uid() != node).then(|| {
        let advice = advice(folder.uid(), &format!("the node's folder to {node}"));
        format!("warning: the node may not be able to write its backups there: {advice}")
    })
}

/// That of the nearest folder, if a private one hides `path`.
fn owner_of(path: &Path) -> Option<u32> {
    let found = path.ancestors().find_map(|it| it.metadata().ok())?;
    Some(found.uid())
}

fn advice(owner: u32, other: &str) -> String {
    format!(
        "the backups belong to the uid {owner}, and {other}; as root, run `usermod --uid {owner} \
         ward` and `chown -R ward: /var/lib/ward /etc/ward`"
    )
}
