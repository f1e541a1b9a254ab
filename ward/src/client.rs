//! Opens the client of the data directory that a command was given. Used by every command that
//! calls the KMS.

use std::io::ErrorKind;
use std::path::Path;

use common::identity::IdentityDir;
use kms_client::Client;

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::node_names::NodeNames;

/// Opens the client of the data directory, bound to `--node` where that was given.
pub(crate) fn client(global: &GlobalOptions) -> Result<Client, Failure> {
    let dir = &global.data_dir;
    let mut builder = Client::builder().dir(identity_dir(global)?.path());
    if let Some(node) = global.node {
        builder = builder.only_node(NodeNames::load(dir)?.id_of(node)?);
    }
    Ok(builder.open()?)
}

/// The identity folder in the data directory.
pub(crate) fn identity_dir(global: &GlobalOptions) -> Result<IdentityDir, Failure> {
    let dir = &global.data_dir;
    for folder in [dir.clone(), dir.join("operator"), dir.join("tls")] {
        if is_there(&folder.join("key.pem"))? {
            return Ok(IdentityDir::new(folder));
        }
    }
    Err(no_cluster(dir, "no identity"))
}

/// Whether a file exists; an error where this user may not read the folder.
fn is_there(path: &Path) -> Result<bool, Failure> {
    match path.try_exists() {
        Err(error) if error.kind() == ErrorKind::NotADirectory => Ok(false),
        there => there
            .map_err(|error| Failure::io(format!("cannot look for {}", path.display()), &error)),
    }
}

pub(crate) fn no_cluster(dir: &Path, lacks: &str) -> Failure {
    let what = if dir.exists() {
        format!("holds no cluster and {lacks}")
    } else {
        "does not exist".to_owned()
    };
    let sentence = format!(
        "{} {what}: start `ward up` first, or name its directory with --data-dir or WARD_HOME",
        dir.display()
    );
    Failure::new(Reason::NO_CLUSTER, sentence)
}
