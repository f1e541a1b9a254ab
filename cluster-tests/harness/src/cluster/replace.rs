//! Replaces a lost node by a new member on the same host.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use common::reason::Reason;

use super::Cluster;
use crate::process::tool::{path_text, reason};
use crate::process::{files, wait};

impl Cluster {
    /// Kills a node, removes it from the cluster, and lets a new member without its data join at
    /// the same addresses. The audit logs are moved aside, as an operator would do.
    ///
    /// All other nodes must serve.
    ///
    /// # Panics
    /// When the new member does not vote in time.
    pub fn replace(&mut self, node: usize) {
        self.kill(node);
        let former = self.member(node);
        self.remove(former);
        let home = self.home(node).to_owned();
        let former_home = home.with_file_name(format!("member-{former}"));
        self.node_mut(node).former_homes.push(former_home.clone());
        files::create_private_folder(&former_home);
        fs::rename(home.join("audit"), former_home.join("audit")).expect("its audit logs");
        fs::remove_dir_all(&home).expect("its folder");
        let other = self.numbers().find(|other| *other != node);
        let advertised = self.node(node).advertised;
        self.configure(node, &home, self.listen(node), advertised, other);
        let joined = member_id(&home);
        self.node(node).member.store(joined, Ordering::Relaxed);
        self.restart(node);
        self.wait_all_vote();
    }

    /// The data folder of a node, and the folders with the audit logs of members that it replaced.
    pub fn homes(&self, node: usize) -> Vec<PathBuf> {
        let it = self.node(node);
        let former = it.former_homes.iter().cloned();
        former.chain([it.home.clone()]).collect()
    }

    /// Takes a member out; again while others do not yet know that they can do without it.
    fn remove(&self, member: u64) {
        wait::until("the former member is removed", || {
            let mut command = self.tool.command();
            command.args(["node", "remove", &member.to_string()]);
            let output = command.output().expect("the tool can be started");
            let is_removed = reason(&output) == Some(Reason::NodeNotFound);
            (output.status.success() || is_removed).then_some(())
        });
    }
}

/// The member id in a node's identity.
fn member_id(home: &Path) -> u64 {
    let file = home.join("identity.toml");
    let identity =
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", path_text(&file)));
    let id = identity
        .lines()
        .find_map(|line| line.strip_prefix("node_id = "));
    id.and_then(|id| id.parse().ok()).expect("a node's id")
}
