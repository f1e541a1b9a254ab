//! Policies, quotas, audit and revocation hold through the agent, and it serves only its
//! application.

use std::fs::{self, Permissions};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Barrier;
use std::thread;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::http::{Answer, LOCAL_HOST, head};
use super::{ANY_PORT, Agent, NOTE, Process, allowed_calls, grant, granted_application, operate};
use crate::harness::{WARD, free_address, wait_for};
use crate::nodes::Nodes;

#[test]
fn policies_quotas_audit_and_revocation_hold() {
    let nodes = Nodes::of(3);
    let home = nodes.enroll_app("portal", 1, Path::new(WARD));
    let mut command = Agent::command(&home, ANY_PORT);
    let mut agent = Agent::run(&home, command.args(["--log", "trace"]));
    let secret = json!({"data": {"password": PASSWORD}});
    let created = agent.create_key();
    created.assert_refused(403, "ward key grant app:portal");
    for answer in [agent.post(SECRET, &secret), agent.get(SECRET)] {
        answer.assert_refused(403, "ward secret grant app:portal");
        answer.assert_refused(403, "--permanent");
    }
    grant(&nodes, "portal");
    agent.create_key().data();
    agent.post(SECRET, &secret).data();

    let encrypted = agent.encrypt().data();
    check_audit(&nodes, &agent, &encrypted);
    check_disabled_key(&nodes, &agent, &encrypted);
    check_concurrent_writers(&agent);
    check_other_application(&nodes, &agent, &home);
    check_quota(&nodes, &agent, &encrypted);
    check_revocation(&nodes, &agent, &encrypted);

    agent.process.stop();
    let log = agent.process.stderr();
    assert!(log.contains("TRACE"), "the filter has no effect");
    assert!(log.contains("a request was refused: permission denied"));
    for text in [agent.token.as_str(), NOTE, &STANDARD.encode(NOTE), PASSWORD] {
        assert!(!log.contains(text), "{text} is in the log");
    }
}

fn check_audit(nodes: &Nodes, agent: &Agent, encrypted: &Value) {
    for _ in 0..2 {
        agent.assert_decrypts(encrypted);
        assert_eq!(agent.get(SECRET).data()["data"]["password"], PASSWORD);
    }
    for (action, resource, count) in [
        ("CreateKey", "app/portal/notes", 1),
        ("Encrypt", "app/portal/notes", 1),
        ("Decrypt", "app/portal/notes", 2),
        ("AddSecretVersion", "app/portal/db", 1),
        ("ReadSecret", "app/portal/db", 2),
    ] {
        let records = allowed_calls(nodes, "portal", action);
        assert_eq!(records.len(), count, "{action}: {records:?}");
        for record in records {
            let named = record["resource"].as_str().unwrap();
            assert!(named.ends_with(resource), "{record}");
            let has_reason = record["order"].to_string().contains(REASON);
            assert_eq!(has_reason, action == "ReadSecret", "{record}");
        }
    }
}

fn check_disabled_key(nodes: &Nodes, agent: &Agent, encrypted: &Value) {
    for _ in 0..3 {
        operate(nodes, "key disable app/portal/notes");
        agent.decrypt(encrypted).assert_refused(400, "KEY_DISABLED");
        agent.encrypt().assert_refused(400, "KEY_DISABLED");
        // One bad item would leave this batch at 200.
        let batch = json!({"batch_input": [{"ciphertext": encrypted["ciphertext"]}]});
        let rewrapped = agent.post("transit/rewrap/notes", &batch);
        rewrapped.assert_refused(400, "KEY_DISABLED");
        operate(nodes, "key enable app/portal/notes");
        agent.assert_decrypts(encrypted);
    }
}

fn check_concurrent_writers(agent: &Agent) {
    const WRITERS: usize = 8;
    let path = "secret/data/counter";
    for version in 0..2 {
        let barrier = Barrier::new(WRITERS);
        let write = |writer: usize| {
            let body = json!({"options": {"cas": version}, "data": {"writer": writer}});
            barrier.wait();
            (writer, agent.post(path, &body))
        };
        let answers = thread::scope(|scope| {
            let write = &write;
            let threads = Vec::from_iter((0..WRITERS).map(|it| scope.spawn(move || write(it))));
            Vec::from_iter(threads.into_iter().map(|it| it.join().unwrap()))
        });
        let (won, lost): (Vec<_>, Vec<_>) = answers.iter().partition(|it| it.1.status == 200);
        assert_eq!(won.len(), 1, "cas={version}");
        for (_, answer) in lost {
            answer.assert_refused(400, "check-and-set parameter did not match");
        }
        let stored = agent.get(path).data();
        assert_eq!(stored["metadata"]["version"], version + 1);
        assert_eq!(stored["data"]["writer"], won[0].0);
    }
}

/// The other's id begins with this one's.
fn check_other_application(nodes: &Nodes, agent: &Agent, home: &Path) {
    let other = Agent::start(&granted_application(nodes, "portal2"));
    other.create_key().data();
    let secret = json!({"data": {"password": "other"}});
    other.post(SECRET, &secret).data();
    let encrypted = other.encrypt().data();
    agent.decrypt(&encrypted).assert_refused(400, "another key");

    let mut command = Agent::command(home, ANY_PORT);
    command.args([
        "--transit",
        "transit=app/portal2",
        "--kv",
        "secret=app/portal2",
    ]);
    let with_prefix = Agent::run(home, &mut command);
    let body = json!({
        "plaintext": "aGk=", "ciphertext": encrypted["ciphertext"],
        "data": {}, "versions": [1], "max_versions": 1,
    });
    for (method, endpoint, name) in [
        ("POST", "transit/encrypt", "notes"),
        ("POST", "transit/decrypt", "notes"),
        ("GET", "transit/keys", "notes"),
        ("POST", "transit/keys", "notes/rotate"),
        ("POST", "transit/keys", "new"),
        ("LIST", "transit/keys", ""),
        ("GET", "secret/data", "db"),
        ("POST", "secret/data", "db"),
        ("DELETE", "secret/data", "db"),
        ("POST", "secret/delete", "db"),
        ("POST", "secret/undelete", "db"),
        ("POST", "secret/destroy", "db"),
        ("GET", "secret/metadata", "db"),
        ("POST", "secret/metadata", "db"),
        ("DELETE", "secret/metadata", "db"),
        ("LIST", "secret/metadata", ""),
    ] {
        let body = body.to_string();
        let answer = with_prefix.send(method, &format!("{endpoint}/{name}"), &body);
        assert_eq!(answer.status, 403, "{method} {endpoint}: {}", answer.text());
        for folder in ["../portal2/", "..%2Fportal2%2F", "%2e%2e/portal2/"] {
            let path = format!("{endpoint}/{folder}{name}");
            let answer = agent.send(method, &path, &body);
            let is_refused = [400, 403, 404].contains(&answer.status);
            assert!(is_refused, "{method} {path}: {}", answer.text());
        }
    }
    assert_eq!(other.get(SECRET).data()["data"], secret["data"]);
    assert_eq!(other.get("transit/keys/notes").data()["latest_version"], 1);
}

fn check_quota(nodes: &Nodes, agent: &Agent, encrypted: &Value) {
    operate(nodes, "quota add app:portal --limit opens=3/1d");
    let mut answers = (0..4).map(|_| agent.decrypt(encrypted));
    let refused = answers.find(|answer| answer.status != 200).unwrap();
    refused.assert_refused(429, "rate limit quota exceeded");
    assert!(refused.header("retry-after").is_some());
    agent.encrypt().data();
    operate(nodes, "quota delete app:portal");
    agent.assert_decrypts(encrypted);
}

fn check_revocation(nodes: &Nodes, agent: &Agent, encrypted: &Value) {
    let lookup = "auth/token/lookup-self";
    agent.get(lookup).data();
    assert_eq!(agent.get("sys/health").status, 200);
    operate(nodes, "identity revoke app:portal");
    agent.decrypt(encrypted).assert_refused(403, DENIED);
    agent.encrypt().assert_refused(403, DENIED);
    agent.get(SECRET).assert_refused(403, DENIED);
    agent.get(lookup).assert_refused(403, DENIED);
    // A health check counts for a second.
    let health = wait_for("a new health check", || {
        Some(agent.get("sys/health")).filter(|answer| answer.status != 200)
    });
    health.assert_refused(503, DENIED);
}

#[test]
#[ignore = "ci: real processes"]
fn only_the_application_on_this_host_is_served() {
    let nodes = Nodes::of(1);
    let home = granted_application(&nodes, "portal");
    let mut as_operator = Agent::command(&nodes.operator(), ANY_PORT);
    assert_does_not_start(&mut as_operator, "enroll an application");
    // An address for documentation, which no host has.
    let mut on_network = Agent::command(&home, "192.0.2.1:0");
    assert_does_not_start(&mut on_network, "only its own host");

    let mut with_key = Command::new(WARD);
    with_key.arg("--data-dir").arg(&home);
    with_key.args(["agent", "--listen", ANY_PORT, "--token-file"]);
    assert_does_not_start(with_key.arg(home.join("key.pem")), "is no token");

    let listen = free_address().to_string();
    let mut first = Agent::run(&home, &mut Agent::command(&home, &listen));
    let mode = fs::metadata(&first.token_file)
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
    first.create_key().data();
    check_headers(&first);
    check_body_limit(&first);
    let encrypted = stop_during_a_request(&mut first, &listen);

    let mut second = Agent::run(&home, &mut Agent::command(&home, &listen));
    assert_eq!(second.token, first.token);
    second.assert_decrypts(&encrypted);
    second.process.stop();
    fs::set_permissions(&second.token_file, Permissions::from_mode(0o644)).unwrap();
    assert_does_not_start(&mut Agent::command(&home, ANY_PORT), "open to other users");
}

fn assert_does_not_start(command: &mut Command, phrase: &str) {
    let mut process = Process::spawn(command);
    assert!(!process.ended().success());
    assert!(process.stderr().contains(phrase), "{phrase:?} is missing");
    assert_eq!(process.stdout(), "");
}

fn check_headers(agent: &Agent) {
    let key = "transit/keys/notes";
    let token = format!("X-Vault-Token: {}", agent.token);
    let get = |path: &str, headers: &[&str]| agent.exchange(&head("GET", path, headers));
    get(key, &[LOCAL_HOST, &token]).data();
    get(key, &[LOCAL_HOST]).assert_refused(403, "token file");
    get(key, &[LOCAL_HOST, "X-Vault-Token: wrong"]).assert_refused(403, "token file");
    assert_eq!(get("sys/health", &[LOCAL_HOST]).status, 200);
    for path in [key, "sys/health"] {
        get(path, &["Host: page.example", &token]).assert_refused(403, "Host");
        for header in ["Origin: http://localhost", "Sec-Fetch-Site: same-origin"] {
            let answer = get(path, &[LOCAL_HOST, &token, header]);
            answer.assert_refused(403, "browsers");
            assert_eq!(answer.header("access-control-allow-origin"), None);
        }
    }
}

fn check_body_limit(agent: &Agent) {
    let path = "transit/encrypt/notes";
    let body = "x".repeat((32 << 20) + 1);
    agent
        .send("POST", path, &body)
        .assert_refused(413, "32 MiB");
    let head = agent.head("POST", path, &["Transfer-Encoding: chunked"]);
    let chunked = format!("{head}{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
    agent.exchange(&chunked).assert_refused(413, "32 MiB");
}

/// Sends SIGTERM between the head and the body of an encryption, and returns its result.
fn stop_during_a_request(agent: &mut Agent, listen: &str) -> Value {
    const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
    let body = json!({"plaintext": STANDARD.encode(NOTE)}).to_string();
    let length = format!("Content-Length: {}", body.len());
    let headers = [length.as_str(), "Expect: 100-continue"];
    let mut stream = agent.begin(&agent.head("POST", "transit/encrypt/notes", &headers));
    let mut received = [0; CONTINUE.len()];
    stream.read_exact(&mut received).unwrap();
    assert_eq!(received, CONTINUE);
    agent.process.terminate();
    wait_for("the agent to stop listening", || {
        TcpStream::connect(listen).err()
    });
    stream.write_all(body.as_bytes()).unwrap();
    let encrypted = Answer::read(stream).data();
    assert!(agent.process.ended().success());
    encrypted
}

const SECRET: &str = "secret/data/db";
const PASSWORD: &str = "password-canary-93c7";
const REASON: &str = "reason=requested by the application through ward agent";
const DENIED: &str = "permission denied";
