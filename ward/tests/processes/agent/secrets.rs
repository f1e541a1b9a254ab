//! No single request loses a secret or changes what an application reads by mistake.

use std::collections::BTreeSet;
use std::sync::Barrier;
use std::{fs, thread};

use serde_json::{Value, json};

use super::http::Answer;
use super::{Agent, granted_application, operate};
use crate::nodes::Nodes;

#[test]
#[ignore = "ci: real processes"]
fn secrets_outlast_rotations_deletions_and_simultaneous_writers() {
    let nodes = Nodes::of(1);
    let home = granted_application(&nodes, "db");
    let agent = Agent::start(&home);

    check_unconfirmed_rotation(&nodes, &agent);
    check_displaced_version(&agent);
    check_what_only_operators_undo(&nodes, &agent);
    check_erased_version(&nodes, &agent);
    check_simultaneous_writers([&agent, &Agent::start(&home)]);
    check_right_to_delete(&nodes, &agent);
}

fn check_unconfirmed_rotation(nodes: &Nodes, agent: &Agent) {
    let path = "secret/data/rotated";
    write_versions(agent, "rotated", 1);
    operate(nodes, "secret rotate app/db/rotated");

    assert_eq!(read(agent, "rotated"), json!({"n": 1}));
    assert_eq!(
        agent.get("secret/metadata/rotated").data()["current_version"],
        1
    );

    let change = json!({"data": {"more": 1}, "options": {"cas": 1}});
    agent.patch(path, &change).data();
    assert_eq!(read(agent, "rotated"), json!({"n": 1, "more": 1}));

    operate(nodes, "secret confirm app/db/rotated --version 2");
    assert_eq!(agent.get(path).data()["metadata"]["version"], 2);
}

fn check_displaced_version(agent: &Agent) {
    agent
        .post("secret/metadata/token", &json!({"max_versions": 2}))
        .assert_done();
    write_versions(agent, "token", 20);
    assert_eq!(agent.get("secret/data/token?version=1").status, 404);

    on_first_version(agent, "undelete/token").assert_done();
    assert_eq!(read(agent, "token?version=1"), json!({"n": 1}));
    assert_eq!(read(agent, "token"), json!({"n": 20}));
}

fn check_what_only_operators_undo(nodes: &Nodes, agent: &Agent) {
    write_versions(agent, "destroyed", 1);
    on_first_version(agent, "destroy/destroyed").assert_done();
    write_versions(agent, "removed", 1);
    agent.delete("secret/metadata/removed").assert_done();

    for name in ["destroyed", "removed"] {
        // A further deletion must not turn it into one that the application can undo.
        on_first_version(agent, &format!("delete/{name}")).assert_done();
        let answer = on_first_version(agent, &format!("undelete/{name}"));
        assert_eq!(agent.get(&format!("secret/data/{name}")).status, 404);

        let remedy = format!("secret undelete app/db/{name} --version");
        assert!(answer.text().contains(&remedy), "{}", answer.text());
        operate(nodes, &format!("{remedy} 1"));
        assert_eq!(read(agent, name), json!({"n": 1}));
    }
}

/// Percona's keyring does not start if a listed secret has neither a value nor a time of deletion.
fn check_erased_version(nodes: &Nodes, agent: &Agent) {
    let path = "secret/data/keyring/Ml9teTBf+w==";
    write_versions(agent, "keyring/Ml9teTBf+w==", 2);
    agent.delete(path).assert_done();
    operate(nodes, "secret erase app/db/keyring/Ml9teTBf+w==");

    let listed = agent.get("secret/metadata/keyring?list=true").data();
    assert_eq!(listed["keys"], json!(["Ml9teTBf+w=="]));

    let answer = agent.get(path);
    assert_eq!(answer.status, 404, "version 1 must not become current");
    let metadata = &answer.json()["data"]["metadata"];
    assert_eq!(metadata["destroyed"], true);
    assert_ne!(metadata["deletion_time"].as_str().unwrap(), "");
}

fn check_simultaneous_writers(agents: [&Agent; 2]) {
    let path = "secret/data/busy";
    agents[0]
        .post("secret/metadata/busy", &json!({"max_versions": 5}))
        .assert_done();

    write_at_once(|writer| agents[writer % 2].post(path, &json!({"data": {}})));
    write_at_once(|writer| {
        agents[writer % 2].patch(path, &json!({"data": {writer.to_string(): 1}}))
    });

    assert_eq!(read(agents[0], "busy").as_object().unwrap().len(), WRITERS);
}

/// With the rule that `ward harden` has for deletions.
fn check_right_to_delete(nodes: &Nodes, agent: &Agent) {
    let settings = "secret/metadata/guarded";
    agent
        .post(settings, &json!({"max_versions": 5}))
        .assert_done();
    write_versions(agent, "guarded", 2);
    on_first_version(agent, "delete/guarded").assert_done();

    let folder = tempfile::tempdir().unwrap();
    let policy = folder.path().join("two.cedar");
    fs::write(&policy, DELETIONS_TAKE_TWO).unwrap();
    operate(nodes, &format!("policy add {}", policy.display()));

    for answer in [
        agent.delete("secret/data/guarded"),
        agent.delete(settings),
        on_first_version(agent, "delete/guarded"),
        on_first_version(agent, "undelete/guarded"),
        on_first_version(agent, "destroy/guarded"),
        agent.post(settings, &json!({"max_versions": 1})),
        agent.patch(settings, &json!({"max_versions": 4})),
        agent.post("secret/metadata/rotated", &json!({"max_versions": 16})),
    ] {
        answer.assert_refused(403, "permission denied");
    }

    // Terraform sends all settings when one of them changes.
    let same_limit = json!({"max_versions": 5, "custom_metadata": {"owner": "lab"}});
    agent.post(settings, &same_limit).assert_done();
    assert_eq!(read(agent, "guarded"), json!({"n": 2}));
}

/// Every writer must get a version of its own.
fn write_at_once(write: impl Fn(usize) -> Answer + Sync) {
    let barrier = Barrier::new(WRITERS);
    let written_version = &|writer| {
        barrier.wait();
        write(writer).data()["version"].as_u64().unwrap()
    };

    let versions: BTreeSet<u64> = thread::scope(|scope| {
        let spawn = |writer| scope.spawn(move || written_version(writer));
        let threads = Vec::from_iter((0..WRITERS).map(spawn));
        threads.into_iter().map(|it| it.join().unwrap()).collect()
    });
    assert_eq!(versions.len(), WRITERS);
}

fn write_versions(agent: &Agent, name: &str, count: u32) {
    for version in 1..=count {
        let written = agent.post(
            &format!("secret/data/{name}"),
            &json!({"data": {"n": version}}),
        );
        assert_eq!(written.data()["version"], version);
    }
}

#[track_caller]
fn read(agent: &Agent, name: &str) -> Value {
    agent.get(&format!("secret/data/{name}")).data()["data"].take()
}

fn on_first_version(agent: &Agent, path: &str) -> Answer {
    agent.post(&format!("secret/{path}"), &json!({"versions": [1]}))
}

const WRITERS: usize = 24;
const DELETIONS_TAKE_TWO: &str = r#"@id("deletions-take-two")
forbid (principal, action == Ward::Action::"DeleteSecret", resource) unless { context.approved };"#;
