//! KMIP with real clients: PyKMIP, and pymongo with a MongoDB server.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cluster_harness::peers::kmip::{self, KmipClient, Results};
use cluster_harness::process::ports::free_address;
use cluster_harness::process::programs::{KillOnDrop, python_with};
use cluster_harness::process::tool::path_text;
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use serde_json::Value;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn the_listener_passes_the_cases_of_the_protocol() {
    let dir = tempfile::tempdir().unwrap();
    let Some((stack, client)) = start(dir.path(), 1) else {
        return skip(kmip::NEEDS);
    };

    let output = Command::new(kmip::python().unwrap())
        .args(["-m", "unittest"])
        .current_dir(kmip::folder())
        .env_remove("PYTHONDONTWRITEBYTECODE")
        .env("KMIP_ADDRESS", client.address.to_string())
        .env("KMIP_WARD", WARD)
        .env("KMIP_DATA_DIR", stack.dir())
        .output()
        .unwrap();

    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert!(!printed.contains("Ran 0 tests"), "{printed}");
    if printed.contains("skipped=") {
        skip("the console's page of KMIP (chromium; npm install playwright-core)");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn every_acknowledged_key_returns_after_a_killed_leader_and_two_days_without_power() {
    let dir = tempfile::tempdir().unwrap();
    let socket = path_text(&dir.path().join("mongod.sock"));
    let Some(_database) = start_database(dir.path(), &socket) else {
        return skip("MongoDB (needs mongod, and pip install pymongo[encryption])");
    };
    let Some((stack, client)) = start(dir.path(), 3) else {
        return skip(kmip::NEEDS);
    };

    let mut array = client.start("storage_array.py", "create disk-*");
    let mut database = client.start("database.py", &format!("{socket} write"));
    let mut ids = Vec::new();
    let mut patients = Vec::new();
    for is_killed in [true, true, false] {
        ids.extend(next_successes(&mut array, "id"));
        patients.extend(next_successes(&mut database, "name"));
        if is_killed {
            kill_leader(&stack);
        }
    }
    ids.extend(successes(array.finish(), "id"));
    patients.extend(successes(database.finish(), "name"));

    let get = format!("get {}", ids.join(" "));
    let read = || client.start("database.py", &format!("{socket} read"));
    let keys = all_keys(&client, &get, ids.len());
    all_patients(read, &patients);

    // The control: no client has a key of its own, and an outage is no answer.
    let plan = stack.power_off();
    assert!(
        client
            .request(&get)
            .iter()
            .all(|it| it["closed"].is_string())
    );
    assert!(successes(read().finish(), "name").is_empty());

    let Some(plan) = plan.later(Duration::from_hours(48)) else {
        return skip("a later start (needs faketime)");
    };
    let _stack = plan.start();
    assert_eq!(all_keys(&client, &get, ids.len()), keys);
    all_patients(read, &patients);
}

fn start(dir: &Path, nodes: usize) -> Option<(Stack, KmipClient)> {
    let client = KmipClient::new(free_address(), dir.join("client"))?;
    let mut plan = Plan::new(WARD, dir.join("data")).nodes(nodes);
    plan.kmip = Some(client.address);
    plan.collector = nodes == 1;
    let stack = plan.start();

    let folder = path_text(&client.folder);
    let add = [
        "kmip", "client", "add", "array", "--scope", "disks", "--out", &folder,
    ];
    wait::until("a client is added", || {
        stack.ward(&add).status.success().then_some(())
    });
    wait::until("the listener serves", || {
        client.request("locate none")[0]["ids"]
            .is_array()
            .then_some(())
    });
    Some((stack, client))
}

fn start_database(dir: &Path, socket: &str) -> Option<KillOnDrop> {
    python_with("pymongocrypt")?;
    Command::new("mongod").arg("--version").output().ok()?;

    let data = dir.join("mongod");
    fs::create_dir(&data).unwrap();
    let mut command = Command::new("mongod");
    command.args(["--bind_ip", socket, "--nounixsocket", "--dbpath"]);
    Some(KillOnDrop::start(command.arg(data)))
}

/// Returns when the killed node runs again, and the cluster has a leader.
fn kill_leader(stack: &Stack) {
    let leader = stack.leader();
    let former = stack.pid(&leader);
    stack.kill(&leader);

    wait::until("the node is restarted", || {
        (stack.pid(&leader) != former).then_some(())
    });
    stack.leader();
}

fn next_successes(results: &mut Results, field: &str) -> Vec<String> {
    let found = results.filter_map(|it| Some(it[field].as_str()?.to_owned()));
    found.take(3).collect()
}

/// Nothing may have been refused.
fn successes(results: Vec<Value>, field: &str) -> Vec<String> {
    assert!(
        results.iter().all(|it| it["refused"].is_null()),
        "{results:?}"
    );

    let texts = results.iter().filter_map(|it| it[field].as_str());
    texts.map(str::to_owned).collect()
}

fn all_keys(client: &KmipClient, get: &str, count: usize) -> Vec<String> {
    wait::until("every key is returned", || {
        Some(successes(client.request(get), "value")).filter(|keys| keys.len() == count)
    })
}

fn all_patients(read: impl Fn() -> Results, expected: &[String]) {
    wait::until("every patient is decrypted", || {
        (successes(read().finish(), "name") == expected).then_some(())
    });
}
