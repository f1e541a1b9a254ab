//! The manual on real hosts, from the installation to the worst day. peers/manual.md says which of
//! its blocks run where.

use std::path::Path;

use cluster_harness::hosts::document::{Block, blocks};
use cluster_harness::hosts::services::{Approver, Hosts};
use cluster_harness::network::namespaces::Network;
use cluster_harness::process::wait;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

const HOSTS: [(&str, &str); 7] = [
    ("kms-1", "10.20.0.1"),
    ("kms-2", "10.20.0.2"),
    ("kms-3", "10.20.0.3"),
    ("edge-1", "10.20.0.4"),
    ("core-1", "10.20.0.5"),
    ("collector", "10.20.0.9"),
    ("mon-1", "10.20.0.64"),
];

const SOFTHSM: &str = "/usr/lib/softhsm/libsofthsm2.so";

#[test]
#[ignore = "ci: real processes"]
fn the_commands_of_the_documentation_work_unchanged() {
    if !Network::is_possible() {
        skip("hosts in network namespaces (needs root and iproute2)");
        return;
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut hosts = hosts(&repository, dir.path());

    let [install, guides, _] = manual_blocks();
    let steps = install.iter().chain(&guides);
    let output: String = steps.map(|block| hosts.run(block)).collect();
    for expected in ["node-3", "MSA|AA|1", "secret", "MSA|AA|2"] {
        assert!(output.contains(expected), "no {expected:?} in:\n{output}");
    }
    all_vote(&hosts);
    archived(&hosts, &[".ward", "portal"], "");
}

#[test]
#[ignore = "ci: real processes"]
fn the_procedures_of_the_worst_day_work_unchanged() {
    if !Network::is_possible() {
        skip("hosts in network namespaces (needs root and iproute2)");
        return;
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut hosts = hosts(&repository, dir.path());
    let [install, _, worst_day] = manual_blocks();
    let [before, after, with_hsm] = hardened_blocks();
    start_provider(&mut hosts, dir.path());
    for block in install.iter().chain(&before) {
        hosts.run(block);
    }

    hosts.set_approver(Approver {
        host: "core-1",
        user: "alice",
        folder: "/home/alice/bob",
    });
    let output: String = worst_day.iter().map(|it| hosts.run(it)).collect();
    for expected in [
        "sample keys open",
        "node-103",
        "3 of 3 shares; unsealed",
        "is deleted",
    ] {
        assert!(output.contains(expected), "no {expected:?} in:\n{output}");
    }
    // The gateways never stopped, and the message from before all that still opens.
    let message = install.iter().find(|block| block.script.contains(" nc -q"));
    assert!(
        hosts
            .run(message.expect("the first message"))
            .contains("MSA|AA|")
    );
    all_vote(&hosts);
    archived(&hosts, &[".ward"], "--reason recovery");

    for block in &after {
        hosts.run(block);
    }

    if !Path::new(SOFTHSM).exists() {
        return skip("a restore with an HSM (install softhsm2)");
    }
    for block in &with_hsm {
        hosts.run(block);
    }
}

fn manual_blocks() -> [Vec<Block>; 3] {
    parts("manual.md", ["## Guides", "## The worst day"])
}

/// The blocks that harden the installation, and those of the procedures that have none in the
/// manual.
fn hardened_blocks() -> [Vec<Block>; 3] {
    parts("hardened.md", ["## After", "## With an HSM"])
}

/// The blocks of a plan before, between and after two headings.
fn parts(plan: &str, [second, third]: [&str; 2]) -> [Vec<Block>; 3] {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("peers");
    let text = std::fs::read_to_string(folder.join(plan)).expect("the plan");
    let (before, rest) = text.split_once(second).expect("a second part");
    let (between, after) = rest.split_once(third).expect("a third part");
    [
        blocks(plan, before),
        blocks(&format!("{plan} {second}"), between),
        blocks(&format!("{plan} {third}"), after),
    ]
}

/// Starts a login provider on core-1, whose certificate every host can read.
fn start_provider(hosts: &mut Hosts, dir: &Path) {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/peers/login_provider.py");
    let shared = dir.join("mnt/ward-backups");
    let folder = shared.display().to_string();
    let arguments = [script, "10.20.0.5", "8443", &folder];
    hosts.start_program("core-1", "provider", Path::new("python3"), &arguments);
    wait::until("the provider", || {
        shared.join("provider.pem").exists().then_some(())
    });
}

/// The hosts below `dir`, with a server on core-1.
fn hosts(repository: &Path, dir: &Path) -> Hosts {
    let units = repository.join("deploy/systemd");
    let mut hosts = Hosts::new(&HOSTS, Path::new(WARD), &units, dir);
    let lab = Path::new(env!("CARGO_MANIFEST_DIR")).join("peers/lab.py");
    let lab = lab.display().to_string();
    let added = hosts.try_run("core-1", "root", "ip address add 10.30.0.7/32 dev lo");
    added.expect("the server's address");
    let arguments = [&lab, "10.30.0.7", "2575"];
    hosts.start_program("core-1", "lab", Path::new("python3"), &arguments);

    hosts
}

/// In the end three nodes vote, none is sealed, and both gateways are known.
fn all_vote(hosts: &Hosts) {
    wait::until("three unsealed voters", || {
        let command = "ward --data-dir /home/alice/.ward --output json cluster status";
        let status: serde_json::Value =
            serde_json::from_str(&hosts.try_run("core-1", "alice", command)?).ok()?;
        let nodes = status["nodes"].as_array()?;
        let serves = |node: &&serde_json::Value| {
            let votes = ["leader", "follower"].contains(&node["role"].as_str().unwrap_or(""));
            votes && node["sealed"] == false
        };
        let all = nodes.len() == 3 && nodes.iter().filter(serves).count() == 3;
        (all && status["gateways"].as_array()?.len() == 2).then_some(())
    });
}

/// The first message and its answer are in the archive, and alice can decrypt them on a host
/// without keys.
fn archived(hosts: &Hosts, identities: &[&str], options: &str) {
    let at = "--data-dir /home/alice/.ward --archive-dir /home/alice/archive";
    let copy = "cp -RT /var/lib/ward/gateway/archive /home/alice/archive
                chown -R alice: /home/alice/archive";
    let first = wait::until("the first message in the archive", || {
        hosts.try_run("core-1", "root", copy)?;
        let listed = hosts.try_run("core-1", "alice", &format!("ward {at} archive list"))?;
        let objects = listed.lines().filter_map(|line| {
            let object: serde_json::Value = serde_json::from_str(line).ok()?;
            object["object_id"].as_str().map(str::to_owned)
        });
        objects.into_iter().next()
    });
    for identity in identities {
        let at = format!("--data-dir /home/alice/{identity} --archive-dir /home/alice/archive");
        let get = format!("ward {at} archive get {first} {options}");
        let opened = hosts.try_run("core-1", "alice", &get);
        let opened = opened.unwrap_or_else(|| panic!("{identity} may open it"));
        assert!(opened.contains("ORU^R01|1|"), "{opened}");
    }
}
