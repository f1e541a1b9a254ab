//! Stops the backups of a cluster whose nodes were put back to an older copy of their disks. The
//! leader calls it before each round, and every node before it copies its audit log.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use common::reason::Reason;
use futures::future::join_all;
use tokio::time::timeout;
use ward_proto::peer::v1::GetNodeStatusRequest;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::write_tasks::blocking;
use crate::backup::{BackupError, History, Progress, Rollback};
use crate::raft::MemberStatus;
use crate::state::FORMAT_REGISTER;
use crate::state::commands::{AnnounceBackup, Command};

/// Refuses while the target has changes that this cluster lacks, or if that cannot be decided.
pub(super) async fn check(node: &Arc<NodeContext>) -> Result<(), ApiError> {
    let mut search = Arc::clone(&node.backups.rollback_search).lock_owned().await;
    let own = Arc::clone(node);
    let listing = blocking(move || -> io::Result<_> {
        let target = own.backups.open_target()?;
        let names = target.names()?;

        let cluster_id = own.cluster_id.to_string();
        let generation = own.generation();
        let history = own
            .replica
            .read(|index| History::of(index, cluster_id, generation));
        let unlisted = search.unlisted(&target, &names, &history)?;
        Ok((search, names, unlisted))
    });
    let (mut search, names, unlisted) = listing.await.map_err(BackupError::Io)?;

    let mut found = search.found().filter(|name| names.contains(name));
    if found.is_none() && !unlisted.is_empty() {
        found = match file_ahead(node, &unlisted).await? {
            Some(name) => Some(name),
            None => found_by_others(node, &names).await,
        };
    }

    node.backups.set_rollback_file(found.clone());
    let recorded = found.clone();
    blocking(move || search.set_found(recorded)).await;

    let Some(file) = found else {
        return Ok(());
    };
    let sentence = format!(
        "{file} has changes that this cluster lacks: its nodes were put back to an older copy, \
         such as a snapshot of a virtual machine, or a copy of them has run. Stop the nodes and \
         restore from these backups. To keep the present state instead, give it an empty target"
    );
    Err(ApiError::new(Reason::Conflict, sentence))
}

/// Tries the first check at once. Work that is due at an ordinary start is then not reported as
/// postponed.
pub(super) async fn try_first_check(node: &Arc<NodeContext>) {
    if node.backups.rollback() == Some(Rollback::Possible) {
        let checked = timeout(FIRST_CHECK_TIMEOUT, check(node));
        // The job that writes backups reports a failure.
        drop(node.draining.run_until_cancelled(checked).await);
    }
}

/// Stores that the state at `index` is about to be written. Returns whether that has succeeded. The
/// file is written in any case: the last changes of a cluster that cannot write matter most.
pub(super) async fn announce(node: &NodeContext, index: u64) -> bool {
    if node.replica.read(|it| it.format_version()) < FORMAT_REGISTER {
        return false;
    }

    let stored = node.propose(Command::AnnounceBackup(AnnounceBackup(index)));
    matches!(timeout(ANNOUNCEMENT_TIMEOUT, stored).await, Ok(Ok(_)))
}

/// Of files that were listed before this call, one with changes that the cluster lacks.
async fn file_ahead(
    node: &NodeContext,
    files: &[(String, Progress)],
) -> Result<Option<String>, ApiError> {
    let find = || {
        let is_ahead = |file: &&(_, Progress)| node.replica.read(|it| file.1.is_ahead_of(it));
        files.iter().rfind(is_ahead).map(|(name, _)| name.clone())
    };
    if find().is_some() {
        // Whatever the file has was committed before this barrier, also by another leader.
        node.replica.read_barrier().await?;
    }
    Ok(find())
}

/// In a file without an announcement, a node that starts late may not see the loss any more.
async fn found_by_others(node: &NodeContext, names: &[String]) -> Option<String> {
    let members = node.replica.status().members;
    let others = members.into_iter().filter(|it| it.node_id != node.id);
    let answers = join_all(others.map(|other| found_by(node, other))).await;

    let mut files = answers.into_iter().flatten();
    files.find(|name| names.contains(name))
}

async fn found_by(node: &NodeContext, other: MemberStatus) -> Option<String> {
    let request = GetNodeStatusRequest::default();
    let response = node.peers.status(other.node_id, &other.member, request);
    let response = timeout(node.peers.status_timeout, response).await;
    response.ok()?.ok()?.rollback_file
}

const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// The job that writes backups waits longer.
const FIRST_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
