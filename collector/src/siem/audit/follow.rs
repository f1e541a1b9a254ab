//! Follows the members of the cluster, and the end of each one's audit log.
//!
//! A node records a reader once a minute, however often it reads, and does not record requests for
//! the cluster's status. So following a log adds a constant number of lines to it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use common::backoff::Backoff;
use common::error::Error;
use common::reason::Reason;
use futures::future::join_all;
use kms_client::Client;
use net::identity::{Endpoint, Identity, NodeId};
use tokio::time::{sleep, timeout};

use super::read::{LogFile, last_line};
use crate::siem::limits::{
    AUDIT_LOGS_MAX, AUDIT_POLL, AUDIT_RETRY_MAX, AUDIT_TIMEOUT, MEMBERS_TTL,
};
use crate::store::Cursor;

#[derive(Default)]
pub(in crate::siem) struct AuditLogs {
    /// By the node's id; empty until the cluster has answered.
    logs: Mutex<BTreeMap<u64, NodeLog>>,
    /// Why the members could not be listed.
    problem: Mutex<Option<String>>,
}

#[derive(Clone, Default)]
pub(in crate::siem) struct NodeLog {
    /// Calls this node only; none once it is no member.
    pub(in crate::siem) client: Option<Client>,
    /// Oldest first.
    pub(in crate::siem) files: Arc<[LogFile]>,
    /// At its last line; none until the node has answered.
    pub(in crate::siem) end: Option<Cursor>,
    /// Why the last request failed.
    pub(in crate::siem) problem: Option<String>,
}

struct Follower {
    endpoint: Endpoint,
    /// The certificate that `client` has.
    identity: Arc<Identity>,
    client: Client,
    backoff: Backoff,
    due: tokio::time::Instant,
}

impl AuditLogs {
    /// All logs, as they were last seen.
    pub(in crate::siem) fn all(&self) -> BTreeMap<u64, NodeLog> {
        locked(&self.logs).clone()
    }

    /// Why logs cannot be read now.
    pub(in crate::siem) fn problems(&self) -> Vec<String> {
        let of_nodes = self.all().into_iter().filter_map(|(node, log)| {
            let problem = log.problem?;
            Some(format!(
                "the audit log of node-{node} is not read: {problem}"
            ))
        });
        of_nodes.chain(locked(&self.problem).clone()).collect()
    }

    /// Runs for as long as the process does.
    pub(in crate::siem) async fn follow(&self, cluster: &Client) -> Infallible {
        let mut followers = Vec::new();
        loop {
            let listed = self.update_members(cluster, &mut followers).await;
            let problem = |error| format!("the nodes with audit logs are not known: {error}");
            *locked(&self.problem) = listed.err().map(problem);
            if followers.is_empty() {
                sleep(AUDIT_POLL).await;
            }
            let following = join_all(followers.iter_mut().map(|it| it.run(self)));
            drop(timeout(MEMBERS_TTL, following).await);
        }
    }

    /// Makes a follower for each member that has none with its address and the current certificate.
    async fn update_members(
        &self,
        cluster: &Client,
        followers: &mut Vec<Follower>,
    ) -> Result<(), Error> {
        let members = cluster.cluster_status().await?.nodes;
        let identity = cluster.identity();
        followers.retain(|follower| {
            let Endpoint { node_id, api, .. } = &follower.endpoint;
            let member = members.iter().find(|it| it.id == *node_id);
            // The status has no address of a node that does not answer.
            member.is_some_and(|it| it.api_address.is_empty() || it.api_address == *api)
                && Arc::ptr_eq(&follower.identity, &identity)
        });
        for member in &members {
            let is_followed = followers.iter().any(|it| it.endpoint.node_id == member.id);
            if !is_followed && !member.api_address.is_empty() {
                followers.push(Follower::new(member.id, &member.api_address, &identity)?);
            }
        }
        let is_member = |node: u64| members.iter().any(|it| it.id.0 == node);
        let mut logs = locked(&self.logs);
        if logs.len() > AUDIT_LOGS_MAX {
            logs.retain(|node, _| is_member(*node));
        }
        for (_, log) in logs.iter_mut().filter(|(node, _)| !is_member(**node)) {
            (log.client, log.problem) = (None, None);
        }
        for member in &members {
            let log = logs.entry(member.id.0).or_default();
            if !followers.iter().any(|it| it.endpoint.node_id == member.id) {
                log.problem = Some("the node does not answer".to_owned());
            }
        }
        Ok(())
    }
}

impl Follower {
    fn new(node_id: NodeId, api: &str, identity: &Arc<Identity>) -> Result<Self, Error> {
        let endpoint = Endpoint {
            node_id,
            api: api.to_owned(),
            join: None,
        };
        let builder = Client::builder().identity(Identity::clone(identity));
        let builder = builder.endpoints(vec![endpoint.clone()]);
        let builder = builder.only_node(node_id.0).deadline(AUDIT_TIMEOUT);
        Ok(Self {
            endpoint,
            identity: Arc::clone(identity),
            client: builder.open()?,
            backoff: Backoff::new(AUDIT_POLL, AUDIT_RETRY_MAX),
            due: tokio::time::Instant::now(),
        })
    }

    /// May be dropped at any time, and run again.
    async fn run(&mut self, logs: &AuditLogs) {
        let node = self.endpoint.node_id.0;
        loop {
            tokio::time::sleep_until(self.due).await;
            let mut log = locked(&logs.logs).get(&node).cloned().unwrap_or_default();
            let failure = self.update(&mut log).await.err();
            let is_denied = (failure.as_ref()).is_some_and(|it| it.reason() == Reason::Denied);
            // A node without a quorum records each refused reading, too.
            if failure.is_none() {
                self.backoff.reset();
            }
            self.due = tokio::time::Instant::now() + self.backoff.next_pause();
            log.client = Some(self.client.clone());
            log.problem = failure.map(|error| {
                if is_denied {
                    "run `ward collector register HOST:PORT --audit`".to_owned()
                } else {
                    error.to_string()
                }
            });
            locked(&logs.logs).insert(node, log);
        }
    }

    async fn update(&self, log: &mut NodeLog) -> Result<(), Error> {
        let listed = self.client.audit_files().await?;
        let files: Arc<[LogFile]> = listed.into_iter().filter_map(LogFile::new).collect();
        if files != log.files {
            log.end = last_line(&self.client, &files).await?.or(log.end);
            log.files = files;
        }
        Ok(())
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
