//! Where the audit logs are that a command reads: at the running nodes, or in folders.

use std::path::{Path, PathBuf};

use audit_reader::LogSource;
use kms_client::Client;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::cluster_file::ClusterFile;
use crate::error::{Failure, Reason};
use crate::layout::LOCK_FILE;
use crate::node_names::NodeNames;

/// The logs in the named `folders`. If none is named: those of the running cluster of the data
/// directory, or its files when nothing runs there. A directory that is an identity alone always
/// means a running cluster.
pub(crate) async fn log_source(
    global: &GlobalOptions,
    folders: &[PathBuf],
) -> Result<LogSource, Failure> {
    if !folders.is_empty() {
        let named = |dir: &PathBuf| Ok((node_of(dir)?, dir.clone()));
        let folders: Result<Vec<_>, Failure> = folders.iter().map(named).collect();
        return Ok(LogSource::Folders(folders?, None));
    }
    let dir = &global.data_dir;
    if let Some(folders) = of_data_dir(dir)? {
        match sys::file::Lock::acquire(&dir.join(LOCK_FILE)) {
            // The cluster runs.
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
            // Nothing starts while its files are read. A copy that cannot be written cannot be
            // running either.
            lock => return Ok(LogSource::Folders(folders, lock.ok())),
        }
    }
    let nodes = members(global).await?;
    // Fails as every other command does.
    drop(client(global)?);
    Ok(LogSource::Cluster {
        identity_dir: dir.clone(),
        nodes,
    })
}

/// The ids of the members, or the one that `--node` names.
pub(crate) async fn members(global: &GlobalOptions) -> Result<Vec<u64>, Failure> {
    if let Some(number) = global.node {
        return Ok(vec![NodeNames::load(&global.data_dir)?.id_of(number)?]);
    }
    let status = client(global)?.cluster_status().await?;
    Ok(status.nodes.iter().map(|node| node.id.0).collect())
}

/// A client that calls this node and no other.
pub(crate) fn bound_to(global: &GlobalOptions, node: u64) -> Result<Client, Failure> {
    // Fails as every other command does.
    drop(client(global)?);
    Ok(audit_reader::node_client(&global.data_dir, node)?)
}

/// The nodes' data directories below one of `ward up`; none when it is something else.
fn of_data_dir(dir: &Path) -> Result<Option<Vec<(u64, PathBuf)>>, Failure> {
    let Some(file) = ClusterFile::load(&dir.join("cluster.toml"))? else {
        return Ok(None);
    };
    let folder = |(at, node): (usize, &crate::cluster_file::NodePorts)| {
        (node.id, dir.join(format!("node-{}", at + 1)))
    };
    Ok(Some(file.nodes.iter().enumerate().map(folder).collect()))
}

/// Whose data directory this is, or whose copy in a backup target.
fn node_of(dir: &Path) -> Result<u64, Failure> {
    if let Some(node) = audit_reader::node_of_copy(dir)? {
        return Ok(node);
    }
    let given = kms_server::node::given(dir)?;
    given.map(|given| given.node_id).ok_or_else(|| {
        let sentence = format!(
            "{} is no node's data directory: name the `data_dir` of a node.toml, or \
             `audit/node-N` in a backup target",
            dir.display()
        );
        Failure::new(Reason::NO_CLUSTER, sentence)
    })
}
