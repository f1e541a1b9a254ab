//! Passes a share to the node of this host, for `ward unseal --shares`.
//!
//! It uses that node's own identity and its port for peers, where dates of certificates do not
//! count: after a long outage an operator's certificate has expired, and a sealed cluster cannot
//! renew it.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use common::error::Error;
use common::reason::{REASON_METADATA, Reason};
use net::identity::IdentityDir;
use ward_proto::peer::v1::SubmitShareRequest;

use crate::api::error::ApiError;
use crate::api::node_clients::NodeClients;
use crate::config::Config;
use crate::limits::REQUEST_DEADLINE;
use crate::listener::peer_connector::NodeConnector;
use crate::node::NodeError;
use crate::node::assembly::public_key_of;
use crate::node::identity_file::IdentityFile;
use crate::node::layout::Layout;
use crate::raft::Member;
use crate::seal::Share;
use crate::state::Addresses;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsealProgress {
    /// The member that collects the shares.
    pub collector: u64,
    /// How many it has, this one included.
    pub received: u32,
    pub threshold: u32,
    /// Until it wipes them.
    pub expires_in: Duration,
    /// After the last share: the members that have received the root key.
    pub unsealed: Vec<u64>,
}

/// Passes one share to the running node of `config`, which passes it on to the member `collector`;
/// by default to the one with the lowest id.
///
/// # Errors
/// When the node's identity cannot be read, it does not run, or the share is refused.
pub async fn submit_share(
    config: &Config,
    share: &Share,
    collector: Option<u64>,
) -> Result<UnsealProgress, NodeError> {
    let layout = Layout::new(&config.data_dir);
    let file = IdentityFile::load(layout.root())?.ok_or_else(|| NodeError::NotInitialised {
        path: layout.root().to_owned(),
    })?;
    let identity = IdentityDir::new(layout.tls()).load()?;
    // Linux connects to this host for the wildcard address.
    let peer = config.listen.peer.to_string();
    let own = Member {
        addresses: Addresses {
            peer: peer.clone(),
            ..Addresses::default()
        },
        public_key: public_key_of(&identity)?,
    };
    let connector = NodeConnector::new(Arc::new(ArcSwap::from_pointee(identity)));
    let clients = NodeClients::new(connector, config.timer_factor);
    let request = SubmitShareRequest {
        share: share.text().to_string(),
        collector: collector.unwrap_or_default(),
    };
    let mut client = clients.keys(file.node_id, &own);
    match tokio::time::timeout(2 * REQUEST_DEADLINE, client.submit_share(request)).await {
        Ok(Ok(response)) => {
            let response = response.into_inner();
            Ok(UnsealProgress {
                collector: response.collector,
                received: response.received,
                threshold: response.threshold,
                expires_in: Duration::from_secs(response.expires_s.into()),
                unsealed: response.unsealed,
            })
        }
        Ok(Err(status)) if status.metadata().contains_key(REASON_METADATA) => {
            let refused = ApiError::from(status);
            Err(Error::new(refused.reason, refused.message).into())
        }
        Ok(Err(_)) | Err(_) => {
            let message =
                format!("the node of this host does not answer at {peer}; start it first");
            Err(Error::new(Reason::Unavailable, message).into())
        }
    }
}
