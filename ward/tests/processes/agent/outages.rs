//! A running agent while its cluster is sealed, away and restored, while its clients stall, and
//! when its certificate ends.

use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::path::Path;
use std::thread;
use std::time::Duration;

use net::identity::IdentityDir;
use serde_json::Value;

use super::http::Answer;
use super::{ANY_PORT, Agent, granted_application, operate};
use crate::harness::{WARD, wait_for};
use crate::nodes::Nodes;
use crate::wall_clock::{Offset, WallClock};

/// One test, so that the 30 seconds of a slow body contain all other timeouts.
#[test]
#[ignore = "ci: real processes"]
fn the_agent_outlasts_slow_clients_a_seal_an_outage_and_a_restore() {
    let mut nodes = Nodes::of(1);
    let home = granted_application(&nodes, "portal");
    let agent = Agent::start(&home);
    let slow = SlowClients::connect(&agent);
    agent.create_key().data();
    let encrypted = agent.encrypt().data();
    slow.assert_bodies_are_awaited();
    let backup = nodes.text("a.wbk");
    nodes.json(&["backup", "save", &backup]);
    check_other_cluster(&encrypted);
    check_seal(&nodes, &agent, &encrypted);

    nodes.stop(1);
    let late = Agent::start(&home);
    thread::scope(|scope| {
        for agent in [&agent, &late] {
            let encrypted = &encrypted;
            scope.spawn(move || agent.decrypt(encrypted).assert_refused(503, "UNAVAILABLE"));
        }
        late.get("sys/health")
            .assert_refused(503, "does not answer");
    });

    let restored = restore(&nodes, &backup);
    let status = restored.status().unwrap();
    let address = status["nodes"][0]["address"].as_str().unwrap();
    let home = home.to_str().unwrap();
    restored.json(&["--data-dir", home, "endpoints", "edit", address]);
    for agent in [&agent, &late] {
        agent.assert_decrypts(&encrypted);
        agent.assert_decrypts(&agent.encrypt().data());
    }
    slow.assert_closed();
}

/// Connections on which a request never ends.
struct SlowClients {
    unauthenticated: Vec<TcpStream>,
    in_body: Vec<TcpStream>,
}

impl SlowClients {
    fn connect(agent: &Agent) -> Self {
        let heads = ["", "GET /v1/sys/health HTTP/1.1\r\nHost: loc"].repeat(20);
        // Together they announce more than the agent holds in memory.
        let length = format!("Content-Length: {}", 32 << 20);
        let begun = agent.head("POST", "transit/encrypt/notes", &[&length]) + "{";
        Self {
            unauthenticated: heads.iter().map(|head| agent.begin(head)).collect(),
            in_body: (0..20).map(|_| agent.begin(&begun)).collect(),
        }
    }

    /// So the requests before this call did not wait for their end.
    fn assert_bodies_are_awaited(&self) {
        for stream in &self.in_body {
            stream.set_nonblocking(true).unwrap();
            let error = stream.peek(&mut [0]).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::WouldBlock);
            stream.set_nonblocking(false).unwrap();
        }
    }

    fn assert_closed(self) {
        for mut stream in self.unauthenticated {
            assert_eq!(stream.read(&mut [0]).unwrap(), 0);
        }
        for stream in self.in_body {
            Answer::read(stream).assert_refused(408, "nothing was done");
        }
    }
}

/// The application and the key have the same names there.
fn check_other_cluster(encrypted: &Value) {
    let nodes = Nodes::of(1);
    let agent = Agent::start(&granted_application(&nodes, "portal"));
    agent.create_key().data();
    let answer = agent.decrypt(encrypted);
    answer.assert_refused(400, "another cluster");
}

fn check_seal(nodes: &Nodes, agent: &Agent, encrypted: &Value) {
    let until_health = |status: u16, is_sealed: bool| {
        wait_for("a new health check", || {
            let answer = agent.get("sys/health");
            (answer.status == status && answer.json()["sealed"] == is_sealed).then_some(())
        });
    };
    operate(nodes, "seal");
    agent.decrypt(encrypted).assert_refused(503, "SEALED");
    until_health(503, true);
    operate(nodes, "unseal");
    agent.assert_decrypts(encrypted);
    until_health(200, false);
}

/// A cluster at other addresses.
fn restore(former: &Nodes, backup: &str) -> Nodes {
    let mut nodes = Nodes::unfounded();
    nodes.plan(101);
    std::fs::copy(former.text("seal"), nodes.text("seal")).unwrap();
    let home = nodes.text("node-101");
    let operator = nodes.text("operator");
    let folders = ["--out", &home, "--operator-out", &operator];
    nodes.json(&[&["init", "--restore", backup], &folders[..]].concat());
    nodes.start(101, Path::new(WARD));
    nodes.until_healthy(1, 0);
    nodes
}

#[test]
#[ignore = "ci: real processes"]
fn no_request_fails_when_the_certificate_ends() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut nodes = Nodes::unfounded();
    nodes.clock = Some(clock);
    nodes.add();
    nodes.until_healthy(1, 0);
    let home = granted_application(&nodes, "portal");
    let clock = nodes.clock.as_ref().unwrap();
    let mut command = Agent::command(&home, ANY_PORT);
    clock.apply(&mut command);
    let agent = Agent::run(&home, &mut command);
    agent.create_key().data();
    let encrypted = agent.encrypt().data();

    let ahead = Duration::from_secs(3 * 24 * 60 * 60);
    let has_ended = || {
        let identity = IdentityDir::new(&home).load().unwrap();
        let then_ms = sys::clock::wall_ms() + ahead.as_millis() as u64;
        identity.facts().is_expired(then_ms)
    };
    assert!(has_ended());
    clock.set(Offset::Ahead(ahead));
    wait_for("a certificate by the new time", || {
        agent.assert_decrypts(&encrypted);
        (!has_ended()).then_some(())
    });
    agent.assert_decrypts(&encrypted);
    agent.get("auth/token/lookup-self").data();
}
