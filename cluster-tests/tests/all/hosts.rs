//! The documentation on five hosts, from installation to the first message, and again after a stop
//! of the whole KMS: every block that names a host is run there unchanged.

use std::path::Path;

use cluster_harness::hosts::document::{Block, blocks};
use cluster_harness::hosts::services::{Approver, Hosts};
use cluster_harness::network::namespaces::Network;
use cluster_harness::process::{files, wait};
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

const HOSTS: [(&str, &str); 5] = [
    ("kms-1", "10.20.0.1"),
    ("kms-2", "10.20.0.2"),
    ("kms-3", "10.20.0.3"),
    ("edge-1", "10.20.0.4"),
    ("core-1", "10.20.0.5"),
];

/// The pages whose blocks name hosts, in reading order: each continues from the state after the
/// former ones.
const PAGES: [&str; 5] = [
    "start/by-hand.md",
    "keys/access.md",
    "keys/keys.md",
    "keys/archive.md",
    "operate/gateways.md",
];

/// It continues from the first of them.
const WORST_DAY: &str = "operate/recovery.md";

const SOFTHSM: &str = "/usr/lib/softhsm/libsofthsm2.so";

#[test]
#[ignore = "ci: real processes"]
fn the_commands_of_the_documentation_work_unchanged() {
    if !Network::is_possible() {
        skip("five hosts in network namespaces (needs root and iproute2)");
        return;
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let docs = repository.join("docs");
    let guide: Vec<Block> = PAGES
        .iter()
        .flat_map(|page| page_blocks(&docs, page))
        .collect();
    assert!(guide.len() > 25, "the pages name hosts: {}", guide.len());
    no_other_page_names_a_host(&docs);
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut hosts = hosts(&repository, dir.path());
    let begun = sys::clock::monotonic();
    let mut answers = 0;
    let mut statuses = 0;
    for block in &guide {
        if block.script.contains(" nc -q") {
            answers += 1;
        }
        let output = hosts.run(block);
        if block.script.contains(" nc -q") {
            let acknowledged = format!("MSA|AA|{answers}");
            assert!(
                output.contains(&acknowledged),
                "{}: {output}",
                block.location
            );
            let after = begun.elapsed().as_millis();
            sys::terminal::print(format_args!("message {answers} answered after {after} ms"));
        }
        if block.script.contains("cluster status") {
            statuses += 1;
            assert!(output.contains("node-1"), "{}: {output}", block.location);
        }
    }
    assert_eq!((answers, statuses), (2, 3), "positive control");
    all_vote(&hosts);
    archived(&hosts, &[".ward", "portal"], "");
}

#[test]
#[ignore = "ci: real processes"]
fn the_procedures_of_the_worst_day_work_unchanged() {
    if !Network::is_possible() {
        skip("five hosts in network namespaces (needs root and iproute2)");
        return;
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut hosts = hosts(&repository, dir.path());
    let [install, worst_day] =
        [PAGES[0], WORST_DAY].map(|it| page_blocks(&repository.join("docs"), it));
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

/// The blocks that harden the installation, and those of the procedures that have none in the
/// manual.
fn hardened_blocks() -> [Vec<Block>; 3] {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("peers/hardened.md");
    let text = std::fs::read_to_string(path).expect("the page");
    let (before, rest) = text.split_once("## After").expect("a second part");
    let (after, with_hsm) = rest.split_once("## With an HSM").expect("a third part");
    [
        blocks("hardened.md", before),
        blocks("hardened.md#after", after),
        blocks("hardened.md#with-an-hsm", with_hsm),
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
    hosts.start_program("core-1", "lab", Path::new("python3"), &[&lab, "6661"]);

    hosts
}

fn page_blocks(docs: &Path, page: &str) -> Vec<Block> {
    let text = std::fs::read_to_string(docs.join(page)).expect("a page of the documentation");
    blocks(&format!("docs/{page}"), &text)
}

/// A block that names a host is run: its page is one of [`PAGES`].
fn no_other_page_names_a_host(docs: &Path) {
    for page in files::below(docs) {
        let name = page
            .strip_prefix(docs)
            .expect("it is below")
            .to_string_lossy();
        if name.ends_with(".md") && !PAGES.contains(&&*name) && name != WORST_DAY {
            let found = page_blocks(docs, &name);
            assert!(found.is_empty(), "name the page in PAGES: {found:?}");
        }
    }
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
