//! The cluster: its status, its members, its leader, and the format of its archives.

use common::error::Error;
use common::reason::Reason;
use net::identity::NodeId;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use super::backoff::Backoff;
use super::call::remaining;
use crate::model::{
    ClusterReport, ClusterStatus, GatewayHealth, NodeRole, NodeStatus, Transfer,
    cluster_report_from_wire,
};

impl Client {
    /// Gets the status of nodes and gateways, as the node that answers sees them.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn cluster_status(&self) -> Result<ClusterStatus, Error> {
        Ok(self.cluster_and_gateways().await?.0)
    }

    /// As [`cluster_status`](Self::cluster_status), with the health of every gateway that has got a
    /// lease since the nodes started.
    ///
    /// # Errors
    ///
    /// As [`cluster_status`](Self::cluster_status).
    pub async fn cluster_and_gateways(&self) -> Result<(ClusterStatus, Vec<GatewayHealth>), Error> {
        let report = self.cluster_report().await?;
        Ok((report.status, report.gateways))
    }

    /// As [`cluster_and_gateways`](Self::cluster_and_gateways), with the generation, the state of
    /// the backups, and why nodes are sealed.
    ///
    /// # Errors
    ///
    /// As [`cluster_status`](Self::cluster_status).
    pub async fn cluster_report(&self) -> Result<ClusterReport, Error> {
        let response = self.call(v1::GetClusterStatusRequest::default()).await?;
        let report = cluster_report_from_wire(response)?;
        self.inner.update_endpoints(&report.status).await;
        Ok(report)
    }

    /// Gets the segment format that core gateways are to write, as the node that answers knows it.
    ///
    /// # Errors
    ///
    /// As [`cluster_status`](Self::cluster_status).
    pub async fn archive_format(&self) -> Result<u32, Error> {
        let request = v1::GetClusterStatusRequest {
            addresses_only: true,
            with_security: false,
            delivery: None,
        };
        // Older nodes send no format.
        Ok(self.call(request).await?.archive_format.max(1))
    }

    /// Has all core gateways write this segment format from now on. An operator verb that cannot be
    /// undone: programs before 0.4.0 cannot read format 2.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` unless `format` is 2; `VERSION_NEWER` until all nodes are upgraded.
    pub async fn set_archive_format(&self, format: u32) -> Result<(), Error> {
        let request = admin::SetArchiveFormatRequest {
            format,
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Removes a node from the cluster permanently and returns the voters that remain. An operator
    /// verb; a leader that is to be removed transfers its leadership first.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`; `QUORUM_AT_RISK` when it is the last voter, or too few of the others
    /// answer and have caught up.
    pub async fn remove_node(&self, node: NodeId) -> Result<Vec<NodeId>, Error> {
        let request = admin::RemoveNodeRequest {
            node_id: node.0,
            write: None,
        };
        let voters = self.call(request).await?.voters;
        Ok(voters.into_iter().map(NodeId).collect())
    }

    /// Makes another node the leader, the fittest or the one named, and answers the former and the
    /// new leader. An operator verb. Without a named node leadership moves once, however often an
    /// answer is lost.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`; `CANNOT_LEAD` when that node, or any, has no vote, does not answer, is
    /// behind, sealed, or less fit than the leader; nothing has changed then. `NO_LEADER` when
    /// nobody was named and no node leads within the deadline.
    pub async fn transfer_leadership(&self, to: Option<NodeId>) -> Result<Transfer, Error> {
        let former = match to {
            Some(_) => leader_of(&self.cluster_status().await?),
            None => Some(self.wait_for_leader().await?),
        };
        // Without the former leader's name, each attempt would move leadership once more.
        let from = former.filter(|_| to.is_none());
        let request = admin::TransferLeadershipRequest {
            node_id: to.map_or(0, |node| node.0),
            from_node_id: from.map_or(0, |node| node.0),
        };
        let leader = NodeId(self.call(request).await?.leader);
        Ok(Transfer { former, leader })
    }

    async fn wait_for_leader(&self) -> Result<NodeId, Error> {
        let end = sys::clock::monotonic() + self.inner.deadline;
        let mut backoff = Backoff::default();
        loop {
            if let Some(leader) = leader_of(&self.cluster_status().await?) {
                return Ok(leader);
            }
            let pause = backoff.next();
            if remaining(end) <= pause {
                let message = "no node leads, so leadership cannot move; check that most nodes run \
                               and reach each other";
                return Err(Error::new(Reason::NoLeader, message));
            }
            tokio::time::sleep(pause).await;
        }
    }
}

/// The node that itself reports to lead: others may still name its predecessor.
fn leader_of(status: &ClusterStatus) -> Option<NodeId> {
    let leads = |node: &&NodeStatus| Some(node.id) == status.leader;
    let leader = status.nodes.iter().find(leads)?;
    (leader.role == NodeRole::Leader).then_some(leader.id)
}
