//! The format of the state: the leader raises it once every member reports that it knows the newer
//! one (docs/adr/0011-removal.md).

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use ward_proto::peer::v1::GetNodeStatusRequest;

use super::limits::{FORMAT_INTERVAL, FORMAT_TIMEOUT};
use super::membership::Membership;
use crate::network::{ChannelKind, request_for};
#[cfg(feature = "rehearse-upgrade")]
use kms_server_state::commands::Rehearsal;
use kms_server_state::commands::{Command, RaiseFormat};
use kms_server_state::{NodeId, Proposal};

impl Membership {
    /// Runs until it is aborted. Costs nothing while the state has the format that this program
    /// knows.
    pub(super) async fn raise_formats(self: Arc<Self>) {
        loop {
            tokio::time::sleep(FORMAT_INTERVAL).await;
            self.raise_format().await;
        }
    }

    async fn raise_format(&self) {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let members: Vec<_> = metrics.membership_config.membership().nodes().collect();
        let (present, next_node_id, all_in) = {
            let index = self.core.state.index();
            let present = index.cluster().map(|cluster| cluster.format_version);
            // A node that joined but is not a member yet cannot be asked.
            let all_in = index
                .nodes()
                .all(|it| members.iter().any(|(id, _)| **id == it.node_id));
            (present, index.counters().next_node_id, all_in)
        };
        let known = self.core.format_known();
        #[cfg(feature = "rehearse-upgrade")]
        if present == Some(known) && metrics.current_leader == Some(self.own_id) {
            self.rehearse().await;
        }
        let leads = metrics.current_leader == Some(self.own_id) && !self.candidacy.is_sealed();
        let Some(present) = present.filter(|present| *present < known && leads && all_in) else {
            return;
        };
        let others = members.iter().map(|(id, _)| **id);
        let others = others.filter(|id| *id != self.own_id);
        let formats = futures::future::join_all(others.map(|id| self.known_by(id))).await;
        let version = formats.into_iter().fold(known, u32::min);
        if version <= present {
            return;
        }
        let command = Command::RaiseFormat(RaiseFormat {
            version,
            next_node_id,
        });
        // Undated, so that it leaves the state's time as it is.
        let proposal = Proposal::internal(0, command);
        match self.raft.client_write(proposal).await {
            Ok(_) => tracing::info!(version, "every member knows a newer format; it is raised"),
            Err(error) => tracing::warn!(%error, "the format is not raised yet"),
        }
    }

    /// Writes a command that only a newer program can read, as soon as the format allows it.
    #[cfg(feature = "rehearse-upgrade")]
    async fn rehearse(&self) {
        let proposal = Proposal::internal(0, Command::Rehearsal(Rehearsal));
        if let Err(error) = self.raft.client_write(proposal).await {
            tracing::debug!(%error, "the rehearsal is not written yet");
        }
    }

    /// The newest format that a member knows; 0 if it does not answer.
    async fn known_by(&self, node: NodeId) -> u32 {
        let mut client = self.peers.client(node, ChannelKind::Control);
        let call = client.get_node_status(request_for(node, GetNodeStatusRequest::default()));
        match tokio::time::timeout(FORMAT_TIMEOUT, call).await {
            Ok(Ok(status)) => status.get_ref().format_known,
            Ok(Err(_)) | Err(_) => 0,
        }
    }
}
