//! Clients of the cluster, and what its nodes report: leader, roles, metrics, logs.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kms_client::Client;
use net::identity::{Endpoint, NodeId};

use super::{Cluster, NodeProxy};
use crate::process::wait;

impl Cluster {
    /// A client that calls this node only, as the operator.
    ///
    /// # Panics
    /// When the operator's identity cannot be read.
    pub fn client(&self, node: usize, deadline: Duration) -> Client {
        self.client_as(&self.tool.operator, Some(node), deadline)
    }

    /// A client with the identity in `folder`, of this node alone where one is named.
    ///
    /// # Panics
    /// When the identity cannot be read.
    pub fn client_as(&self, folder: &Path, node: Option<usize>, deadline: Duration) -> Client {
        let _inside = self.runtime.enter();
        let nodes = self.numbers().zip(&self.nodes);
        let endpoints = nodes.map(|(number, node)| Endpoint {
            node_id: NodeId(self.member(number)),
            api: node.advertised.api.to_string(),
            join: None,
        });
        let mut client = Client::builder()
            .dir(folder)
            .endpoints(endpoints.collect())
            .deadline(deadline);
        if let Some(node) = node {
            client = client.only_node(self.member(node));
        }
        client.open().expect("an identity")
    }

    /// Returns clients of this node with the identity in `folder`, also after the node is replaced.
    pub fn node_proxy(&self, folder: &Path, node: usize, deadline: Duration) -> NodeProxy {
        let it = self.node(node);
        NodeProxy {
            node,
            runtime: self.runtime.clone(),
            api: it.advertised.api,
            member: Arc::clone(&it.member),
            identity: folder.to_owned(),
            deadline,
            client: Mutex::default(),
        }
    }

    /// The leading node, once there is one.
    ///
    /// # Panics
    /// When there is none in time.
    pub fn leader(&self) -> usize {
        wait::until("a leader", || {
            let leader = self.tool.json(&["cluster", "status"])["leader"].as_u64()?;
            self.numbers().find(|node| self.member(*node) == leader)
        })
    }

    /// Waits until every node votes.
    ///
    /// # Panics
    /// When one does not in time.
    pub fn wait_all_vote(&self) {
        wait::until("all nodes vote", || {
            let status = self.tool.json(&["cluster", "status"]);
            let nodes = status["nodes"].as_array()?;
            let votes =
                |node: &&serde_json::Value| node["role"] == "leader" || node["role"] == "follower";
            (nodes.iter().filter(votes).count() == self.nodes.len()).then_some(())
        });
    }

    /// A metric of a node; `None` while its page does not answer or lacks it.
    pub fn metric(&self, node: usize, name: &str) -> Option<f64> {
        let page = metrics_page(self.node(node).listen.ops)?;
        let figure = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
        page.lines().find_map(figure)
    }

    /// The log of a node, of all its runs.
    ///
    /// # Panics
    /// When its log cannot be read.
    pub fn log_text(&self, node: usize) -> String {
        fs::read_to_string(self.node(node).service.log()).expect("a log")
    }
}

/// The metrics page of a node or a gateway; `None` while it does not answer.
pub(crate) fn metrics_page(ops: SocketAddr) -> Option<String> {
    let mut stream = TcpStream::connect(ops).ok()?;
    stream.set_read_timeout(Some(wait::DEADLINE)).ok()?;
    let request = "GET /metrics HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n";
    stream.write_all(request.as_bytes()).ok()?;
    let mut page = String::new();
    stream.read_to_string(&mut page).ok()?;
    Some(page)
}
