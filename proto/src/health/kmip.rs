//! Judges whether KMIP clients are served.

use common::status::Status;

use super::verdict::{Subject, Verdict};
use crate::v1::{GetClusterStatusResponse, NodeRole};

/// Only the leader knows it. The others report that there are clients.
pub(super) fn assess(status: &GetClusterStatusResponse) -> Option<(Subject, Verdict)> {
    let reporting = status.nodes.iter().filter(|it| it.kmip_status.is_some());
    let node = reporting.max_by_key(|node| node.role() == NodeRole::Leader)?;

    Some((
        Subject::Kmip,
        Status::from(node.kmip_status.clone()?).into(),
    ))
}
