//! All nodes are lost with their disks and the file seal, and the cluster is restored by shares on
//! new hosts. Gateways and devices run through all of it.
//!
//! ```text
//! full backup ─▶ keys rotated, devices enrolled, edge-2 revoked ─▶ increment
//!             ─▶ the target is cut off ─▶ orders and writes that no increment has
//!             ─▶ the nodes are lost ─▶ restore ─▶ endpoints set ─▶ two more nodes
//! ```

mod device;
mod hospital;

use std::fs;
use std::path::Path;
use std::time::Instant;

use sys::clock::monotonic;

use self::device::Device;
use self::hospital::{Hospital, Route};
use super::Progress;
use super::gateway::{Gateway, copy_archive, objects};
use super::nodes::Nodes;
use super::operator::{ShareCount, errors, list, strs, succeeded, text};
use crate::network::namespaces::Network;
use crate::process::tool::{Tool, path_text, refusal};
use crate::process::{files, wait};

#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Devices that get no order, and as many again that are enrolled after the full backup.
    pub devices: usize,
    /// Seconds between increments.
    pub increment_s: u32,
}

/// Runs it. `None` where there are no network namespaces; the skip is reported.
///
/// # Panics
/// When anything is lost that an increment or a gateway had, or anything former is accepted.
pub fn run(ward: &Path, dir: &Path, size: Size, progress: Progress<'_>) -> Option<()> {
    if !Network::is_possible() {
        testkit::skip("hosts in network namespaces (needs root and iproute2)");
        return None;
    }
    let hospital = Hospital::new(ward, dir, size.increment_s);
    let mut day = Day::begin(&hospital, size);
    let shares = day.nodes.operator.new_shares("add", SHARES);
    day.change_after_the_full_backup(progress);
    let token = day
        .nodes
        .operator
        .invite(&["--role", "app", "--id", "late"]);
    day.change_without_a_backup();
    let silent = [&day.isolated, &day.stolen].map(|it| it.wait_cut().answered);
    let failed = day.failed_messages();

    let former = day.lose_the_nodes(&strs(&shares)[2..], progress);
    day.contain_after_the_restore(progress);
    day.nodes.join_others();
    progress(&format!(
        "three nodes vote after {:.1?}",
        day.lost.elapsed()
    ));
    day.name_lost_writes(progress);
    day.refuse_the_former(former, &token, progress);

    let still_silent = [&day.isolated, &day.stolen].map(|it| it.wait_cut().answered);
    assert_eq!(still_silent, silent, "a device that was cut is answered");
    progress("the device under the order that was handed up, and that of edge-2, stayed cut");
    day.others.iter().for_each(Device::wait_answered);
    assert!(day.core.is_running() && day.edge.is_running());
    let answered: usize = day.others.iter().map(|it| it.counts().answered).sum();
    let failed = day.failed_messages() - failed;
    progress(&format!(
        "{} other devices: {answered} messages answered, {failed} failed since the loss",
        day.others.len()
    ));
    Some(())
}

struct Day<'a> {
    /// Gets an order right after the restore; its revision before was higher.
    pump: Device,
    /// Gets an order that no backup has.
    isolated: Device,
    /// Behind the gateway that is revoked.
    stolen: Device,
    others: Vec<Device>,
    /// Those of devices that are not enrolled yet.
    later_routes: Vec<Route>,
    core: Gateway,
    edge: Gateway,
    revoked: Gateway,
    nodes: Nodes,
    /// Keys whose creation was acknowledged.
    acknowledged: Vec<String>,
    /// When the nodes were lost.
    lost: Instant,
    hospital: &'a Hospital,
}

impl<'a> Day<'a> {
    fn begin(hospital: &'a Hospital, size: Size) -> Self {
        files::create_private_folder(&hospital.target());
        let desk = hospital.program("desk");
        let identity = hospital.root.join("operator");
        let nodes = Nodes::create(hospital.hosts("kms"), &desk, &identity);
        let operator = &nodes.operator;
        let numbered = (1..=2 * size.devices).map(|number| format!("mon-{number}"));
        let ids = ["stolen", "pump", "isolated"].map(String::from);
        let ids: Vec<_> = ids.into_iter().chain(numbered).collect();
        let edge_of = |at| if at == 0 { "edge-2" } else { "edge-1" };
        let route = |(at, id): (usize, &String)| Route::new(id.clone(), edge_of(at), at);
        let mut routes: Vec<_> = ids.iter().enumerate().map(route).collect();
        let later_routes = routes.split_off(routes.len() - size.devices);
        let core = hospital.start_core(operator, &strs(&ids));
        let [edge, revoked] = ["edge-1", "edge-2"].map(|id| {
            let routes = routes.iter().filter(|route| route.edge == id);
            hospital.start_gateway(operator, id, routes.map(|it| it.enroll(operator)).collect())
        });
        let mut others: Vec<_> = routes.iter().map(|it| hospital.start_device(it)).collect();
        others.iter().for_each(Device::wait_answered);
        Self {
            stolen: others.remove(0),
            pump: others.remove(0),
            isolated: others.remove(0),
            others,
            later_routes,
            core,
            edge,
            revoked,
            nodes,
            acknowledged: Vec::new(),
            lost: monotonic(),
            hospital,
        }
    }

    fn change_after_the_full_backup(&mut self, progress: Progress<'_>) {
        let seal = self.nodes.operator.seals("shares").remove(0);
        let full = self.nodes.wait_scheduled_backup(&seal);
        self.create_keys("after-the-full-backup");
        let operator = &self.nodes.operator;
        for device in &self.others {
            operator.json(&["key", "rotate", &format!("device/{}", device.id)]);
        }
        let routes = self.later_routes.iter().map(|it| it.enroll(operator));
        self.edge.add(&routes.collect::<String>());
        for route in &self.later_routes {
            self.others.push(self.hospital.start_device(route));
        }
        operator.run_as_operator(&["cluster", "revoke-gateway", "edge-2"], None);
        let changed = monotonic();
        wait::until("an increment has every change", || {
            (self.nodes.status()["backups"]["unsaved_changes"] == 0).then_some(())
        });
        progress(&format!("in an increment after {:.1?}", changed.elapsed()));
        self.others.iter().for_each(Device::wait_answered);
        wait::until("an object under a rotated key", || {
            let objects = objects(operator, &self.hospital.archive());
            objects
                .iter()
                .any(|it| it["key_version"] == 2)
                .then_some(())
        });
        let newest = self.nodes.wait_scheduled_backup(&seal);
        assert_eq!(newest, full, "only increments have the changes");
    }

    /// Cuts the nodes off from the target, so that it is certain what no increment has.
    fn change_without_a_backup(&mut self) {
        let target = self.hospital.target();
        fs::rename(&target, target.with_extension("away")).expect("the target");
        self.create_keys("after-the-last-increment");
        let operator = &self.nodes.operator;
        for _ in 0..5 {
            operator.json(&["device", "contain", "pump", "--level", "observe"]);
            operator.json(&["device", "release", "pump"]);
        }
        operator.json(&["device", "contain", "isolated", "--level", "isolate"]);
        self.isolated.wait_cut();
        self.pump.wait_answered();
    }

    /// Restores the cluster with one node. Returns the former nodes, whose folders are elsewhere.
    fn lose_the_nodes(&mut self, shares: &[&str], progress: Progress<'_>) -> Nodes {
        let unsaved = self.nodes.status()["backups"]["unsaved_changes"].take();
        progress(&format!(
            "the nodes are lost; {unsaved} changes are in no backup"
        ));
        self.nodes.kill();
        self.lost = monotonic();
        for folder in self.nodes.hosts.iter().map(|host| host.folder()) {
            fs::rename(&folder, folder.with_extension("lost")).expect("a host's folder");
        }
        let target = self.hospital.target();
        fs::rename(target.with_extension("away"), &target).expect("the target");
        let archived = objects(&self.nodes.operator, &self.hospital.archive()).len();

        let begun = monotonic();
        let mut hosts = self.hospital.hosts("new");
        succeeded("the restore", hosts[0].restore(&target, shares));
        hosts[0].start_ready();
        let api = hosts[0].listen.api;
        let operator = Tool {
            program: self.nodes.operator.program.clone(),
            operator: self.nodes.operator.operator.clone(),
        };
        operator.json(&["endpoints", "set", &api.to_string()]);
        operator.json(&["key", "create", "first-write"]);
        progress(&format!("first write after {:.1?}", begun.elapsed()));
        // A copy has an end: the gateway may append faster than objects are opened.
        let archive = self.hospital.root.join("copy-of-archive");
        copy_archive(&self.hospital.archive(), &archive);
        let archive = path_text(&archive);
        let verified = operator.json(&["--archive-dir", &archive, "archive", "verify"]);
        let opened = verified["objects"].as_u64().expect("a count");
        assert!(
            opened >= archived as u64 && verified["failed"] == 0,
            "{verified}"
        );
        let time = begun.elapsed();
        progress(&format!(
            "all {opened} archived objects open after {time:.1?}"
        ));
        self.core.set_endpoint(api);
        self.edge.set_endpoint(api);
        std::mem::replace(&mut self.nodes, Nodes { hosts, operator })
    }

    fn contain_after_the_restore(&self, progress: Progress<'_>) {
        let operator = &self.nodes.operator;
        self.pump.wait_answered();
        let ordered = monotonic();
        operator.json(&["device", "contain", "pump", "--level", "isolate"]);
        // Orders wait for a revoked gateway until the device's offline allowance has expired.
        wait::until("the gateways acknowledge the order", || {
            let device = operator.json(&["device", "describe", "pump"]);
            let mut pending = list(&device["pending"]).iter();
            pending.all(|it| it["gateway"] == "edge-2").then_some(())
        });
        let acknowledged = monotonic();
        let last = self.pump.wait_cut().last_answered;
        assert!(
            last < Some(acknowledged),
            "an acknowledged order is not enforced"
        );
        progress(&format!(
            "an order right after the restore: the last answered message was sent {:.1?} after it, \
             and both gateways acknowledged it after {:.1?}",
            last.unwrap_or(ordered).saturating_duration_since(ordered),
            acknowledged - ordered
        ));
        wait::until("the order that no backup has is handed up", || {
            let device = operator.json(&["device", "describe", "isolated"]);
            (device["containment"]["level"] == "isolate").then_some(())
        });
    }

    fn name_lost_writes(&self, progress: Progress<'_>) {
        let operator = &self.nodes.operator;
        let keys = operator.json(&["key", "list"]);
        let keys: Vec<_> = list(&keys).iter().map(|key| text(&key["name"])).collect();
        let mut lost = self.acknowledged.clone();
        lost.retain(|name| !keys.contains(name));
        progress(&format!(
            "acknowledged and lost: the keys {lost:?}, and five orders for pump with their releases"
        ));
        assert_eq!(lost, self.acknowledged[KEYS..]);
    }

    /// The former nodes come back, all three, at their addresses.
    fn refuse_the_former(&self, mut former: Nodes, token: &[String], progress: Progress<'_>) {
        for folder in former.hosts.iter().map(|host| host.folder()) {
            fs::rename(folder.with_extension("lost"), &folder).expect("a host's folder");
        }
        former.start();
        former.hosts.iter_mut().for_each(|host| host.start_ready());
        let new = &self.nodes.hosts[0];
        let endpoint = format!("{}={}", new.node_id(), new.listen.api);
        let node = Tool {
            program: former.hosts[0].tool.program.clone(),
            operator: former.hosts[0].home().join("tls"),
        };
        for (who, tool) in [("a former node", &node), ("edge-2", &self.revoked.tool)] {
            tool.json(&["endpoints", "set", &endpoint]);
            let output = tool.attempt(&["cluster", "status"], &[]);
            let reason = refusal(&output);
            assert!(
                reason.is_some_and(|it| it != "UNAVAILABLE"),
                "{who}: {output:?}"
            );
            progress(&format!("{who}: {}", errors(&output)));
        }
        let join = new.listen.join.to_string();
        let out = self.hospital.root.join("late");
        let mut enroll = strs(token);
        let out = path_text(&out);
        enroll[2] = &join;
        enroll.extend(["--out", &out]);
        progress(&format!(
            "a former token: {}",
            self.nodes.operator.refusal(&enroll)
        ));

        let status = self.nodes.status();
        let members: Vec<_> = list(&status["nodes"])
            .iter()
            .map(|it| &it["node_id"])
            .collect();
        assert_eq!(members, [101, 102, 103]);
        let answered = self.pump.counts().answered;
        assert_eq!(self.pump.wait_cut().answered, answered);
    }

    fn create_keys(&mut self, prefix: &str) {
        for number in 1..=KEYS {
            let name = format!("{prefix}/{number}");
            self.nodes.operator.json(&["key", "create", &name]);
            self.acknowledged.push(name);
        }
    }

    fn failed_messages(&self) -> usize {
        self.others.iter().map(|it| it.counts().failed).sum()
    }
}

const SHARES: ShareCount = ShareCount {
    threshold: 3,
    count: 5,
};
/// Created before the last increment, and as many after it.
const KEYS: usize = 2;
