//! The hosts of one cluster, and its operator.

use std::path::Path;

use serde_json::Value;

use super::host::Host;
use super::operator::{Sample, list};
use crate::process::tool::Tool;
use crate::process::wait;

/// See the module. Dropping it kills the nodes.
pub(super) struct Nodes {
    pub(super) hosts: Vec<Host>,
    pub(super) operator: Tool,
}

impl Nodes {
    /// Creates a cluster on the first host; the others join. The operator runs `program`, and has
    /// the identity in `identity`, on none of the hosts.
    pub(super) fn create(mut hosts: Vec<Host>, program: &Path, identity: &Path) -> Self {
        hosts[0].tool.operator = identity.to_owned();
        hosts[0].init();
        hosts[0].start_ready();
        let operator = Tool {
            program: program.to_owned(),
            operator: identity.to_owned(),
        };
        let mut nodes = Self { hosts, operator };
        nodes.join_others();
        nodes
    }

    /// Lets all other hosts join the first, and waits until they vote.
    pub(super) fn join_others(&mut self) {
        let (first, others) = self.hosts.split_first_mut().expect("a host");
        for host in others {
            host.join(&self.operator, first);
            host.start_ready();
        }
        wait::until("all nodes vote", || {
            let status = self.status();
            let votes = |node: &&Value| node["role"] == "leader" || node["role"] == "follower";
            let voters = list(&status["nodes"]).iter().filter(votes).count();
            (voters == self.hosts.len()).then_some(())
        });
    }

    pub(super) fn status(&self) -> Value {
        self.operator.json(&["cluster", "status"])
    }

    /// The position of the leader's host.
    pub(super) fn leader(&self) -> usize {
        wait::until("a leader", || {
            let leader = self.status()["leader"].as_u64()?;
            self.hosts.iter().position(|host| host.node_id() == leader)
        })
    }

    /// Starts the nodes that are down.
    pub(super) fn start(&mut self) {
        self.hosts.iter_mut().for_each(Host::start);
    }

    pub(super) fn kill(&mut self) {
        self.hosts.iter_mut().for_each(Host::kill);
    }

    /// Waits until each node decrypts.
    pub(super) fn wait_serving(&mut self, sample: &Sample) {
        for at in 0..self.hosts.len() {
            let node = self.hosts[at].node_id();
            let mut last = Ok(());
            wait::within(wait::DEADLINE, || {
                self.hosts.iter_mut().for_each(Host::assert_running);
                last = self.operator.decrypt(sample, Some(node));
                last.is_ok().then_some(())
            });
            assert_eq!(last, Ok(()), "node-{node} does not decrypt");
        }
    }

    /// Waits until a verified backup that `seal` opens is in the target; returns its id.
    pub(super) fn wait_scheduled_backup(&self, seal: &str) -> Value {
        wait::until("a scheduled backup is verified", || {
            let backups = self.operator.json(&["backup", "list"]);
            let newest = list(&backups).iter().rfind(|it| it["scheduled"] == true)?;
            let has_seal = list(&newest["seals"]).iter().any(|name| name == seal);
            (has_seal && !newest["verified"].is_null()).then(|| newest["backup_id"].clone())
        })
    }
}
