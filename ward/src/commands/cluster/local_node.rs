//! Lets `ward cluster status` work on a node's host without `--data-dir`.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::arguments::{DATA_DIR, GlobalOptions};
use crate::error::{Failure, Reason};

/// The options with the identity of this host's node, if no other is named or in the default
/// folder. Not with the first operator's, which is revoked when an installation is complete.
pub(crate) fn or_local_node(global: &GlobalOptions) -> Result<GlobalOptions, Failure> {
    let mut options = global.clone();
    let is_default = !global.data_dir_typed && global.data_dir.as_path() == Path::new(DATA_DIR);
    let user = rustix::process::geteuid().as_raw();

    if is_default && !global.data_dir.exists() && is_usable(Path::new(NODE_IDENTITY), user)? {
        options.data_dir = NODE_IDENTITY.into();
    }
    Ok(options)
}

/// A command may renew the certificate. As root it would leave files that the node cannot read.
fn is_usable(folder: &Path, user: u32) -> Result<bool, Failure> {
    match folder.metadata() {
        Ok(found) if found.uid() == user => Ok(true),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Ok(_) | Err(_) => Err(Failure::new(
            Reason::NO_CLUSTER,
            "no identity is named: name your folder with --data-dir or WARD_HOME, or on a node's \
             host run this with `sudo -u ward`",
        )),
    }
}

/// Where ward-node.service has it.
const NODE_IDENTITY: &str = "/var/lib/ward/node/tls";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_owner_uses_the_identity_of_a_node() {
        let folder = tempfile::tempdir().unwrap();
        let owner = folder.path().metadata().unwrap().uid();

        assert!(is_usable(folder.path(), owner).unwrap());
        assert!(is_usable(folder.path(), owner + 1).is_err());
        assert!(!is_usable(&folder.path().join("absent"), owner).unwrap());
    }
}
