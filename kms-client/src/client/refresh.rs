//! Updates the list of nodes: from the identity folder after a failed round, from the folder and
//! the cluster's status once a minute. Called by the call loop and after each status.

use std::sync::{Arc, Mutex, PoisonError};

use net::identity::endpoints::ENDPOINTS_MAX;
use net::identity::{Endpoint, Identity, IdentityDir, Role};
use rustls_pki_types::CertificateDer;
use sys::task::AbortOnDrop;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use ward_proto::v1;

use super::Inner;
use super::generation::{SeenGeneration, request_in};
use super::nodes::{Nodes, Route, unary};
use crate::limits::ATTEMPT_MAX;
use crate::model::{ClusterStatus, status_from_wire};

impl Inner {
    /// Reads the folder again, which another process may have written: new addresses, a renewed
    /// certificate. Answers whether anything differs.
    pub(super) async fn reload(&self) -> bool {
        let Some(dir) = self.dir.clone() else {
            return false;
        };
        let read = move || (dir.load_endpoints(), dir.load());
        let Ok((endpoints, identity)) = spawn_blocking(read).await else {
            return false;
        };
        // A folder that is being rewritten is read again after the next round.
        let moved = endpoints
            .is_ok_and(|found| take_from_folder(&self.nodes, &self.folder_endpoints, found));
        let renewed = identity.is_ok_and(|found| self.take_identity_from_folder(found));
        moved || renewed
    }

    /// Takes the folder's identity if it was written since it was last read: one that could not be
    /// stored is newer than the file.
    fn take_identity_from_folder(&self, found: Identity) -> bool {
        let read = self.folder_certificate.lock();
        let mut read = read.unwrap_or_else(PoisonError::into_inner);
        let is_new = |read: &&mut CertificateDer<'_>| **read != *found.certificate();
        let Some(read) = read.as_mut().filter(is_new) else {
            return false;
        };
        *read = found.certificate().clone();
        self.nodes.replace_identity(Arc::new(found))
    }

    /// Starts a refresh in the background when the list is old or was found to be wrong.
    pub(super) fn refresh_when_due(&self) {
        if !self.nodes.take_refresh_due() {
            return;
        }
        let nodes = Arc::clone(&self.nodes);
        let dir = self.dir.clone();
        let last_read = Arc::clone(&self.folder_endpoints);
        let seen = Arc::clone(&self.generation);
        let refresh = async move {
            // While a former cluster answers, no round fails; only the folder names the new one.
            if let Some(dir) = dir.clone()
                && let Ok(Ok(found)) = spawn_blocking(move || dir.load_endpoints()).await
            {
                take_from_folder(&nodes, &last_read, found);
            }
            refresh(&nodes, dir, &seen).await;
        };
        let task = AbortOnDrop(sys::task::spawn("refresh-endpoints", refresh));
        *self.refresh.lock().unwrap_or_else(PoisonError::into_inner) = Some(task);
    }

    /// Takes the nodes' addresses out of a status.
    pub(super) async fn update_endpoints(&self, status: &ClusterStatus) {
        update_endpoints(&self.nodes, self.dir.clone(), status).await;
    }
}

/// Takes the folder's list if it was written since it was last read: an older file never replaces
/// what the cluster has answered since, and no file replaces the caller's list.
fn take_from_folder(
    nodes: &Nodes,
    last_read: &Mutex<Option<Vec<Endpoint>>>,
    found: Vec<Endpoint>,
) -> bool {
    let mut read = last_read.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(read) = read.as_mut().filter(|read| **read != found) else {
        return false;
    };
    read.clone_from(&found);
    nodes.replace_endpoints(found)
}

async fn refresh(nodes: &Nodes, dir: Option<IdentityDir>, seen: &SeenGeneration) {
    let before = nodes.endpoints();
    // The whole status lists every gateway, and every gateway refreshes.
    let addresses_only = nodes.identity().id().role() == Role::Gateway;
    for target in nodes.targets(Route::AnyNode) {
        let Ok(node) = nodes.channel(&target) else {
            continue;
        };
        let message = v1::GetClusterStatusRequest {
            addresses_only,
            with_security: false,
            delivery: None,
        };
        let request = request_in(seen.get(), message);
        if let Ok(Ok(response)) = timeout(ATTEMPT_MAX, unary(node.channel, request)).await
            && seen.accept_applied(response.get_ref().applied).is_ok()
            && let Ok(status) = status_from_wire(response.into_inner())
        {
            // A list that was taken meanwhile may name a restored cluster.
            if nodes.endpoints() == before {
                update_endpoints(nodes, dir, &status).await;
            }
            return;
        }
    }
}

async fn update_endpoints(nodes: &Nodes, dir: Option<IdentityDir>, status: &ClusterStatus) {
    let known = nodes.endpoints();
    let found = merge(&known, status);
    if found.is_empty() || !nodes.replace_endpoints(found.clone()) {
        return;
    }
    let Some(dir) = dir else {
        return;
    };
    let stored = spawn_blocking(move || dir.store_endpoints(&found)).await;
    if let Ok(Err(error)) = stored {
        // A folder may be read-only; the list in memory is right all the same.
        tracing::debug!(reason = %error.reason(), "cannot write endpoints.toml: {error}");
    }
}

/// Takes every member's addresses from the status; those that it lacks stay as they were.
fn merge(known: &[Endpoint], status: &ClusterStatus) -> Vec<Endpoint> {
    let mut endpoints: Vec<Endpoint> = Vec::with_capacity(status.nodes.len());
    for node in status.nodes.iter().take(ENDPOINTS_MAX) {
        let before = known.iter().find(|endpoint| endpoint.node_id == node.id);
        let api = match (node.api_address.as_str(), before) {
            ("", Some(before)) => before.api.clone(),
            ("", None) => continue,
            (address, _) => address.to_owned(),
        };
        let join = match node.join_address.as_str() {
            "" => before.and_then(|endpoint| endpoint.join.clone()),
            address => Some(address.to_owned()),
        };
        endpoints.push(Endpoint {
            node_id: node.id,
            api,
            join,
        });
    }
    endpoints.sort_by_key(|endpoint| endpoint.node_id);
    endpoints
}
