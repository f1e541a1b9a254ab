//! The agent's HTTP API: it answers the requests of a release's `agent.txt` as that release did.
//!
//! The file has `METHOD PATH < BODY` after `> `, with a path below `/v1/`. The lines below each are
//! those of `output.txt`, for an object of the answer's `status`, `headers` and `body`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use cluster_harness::peers::raw_http::exchange_plaintext;
use cluster_harness::process::ports::free_address;
use cluster_harness::process::service::Service;
use cluster_harness::process::tool::path_text;
use cluster_harness::process::wait;
use cluster_harness::stack::Stack;
use serde_json::{Map, Value, json};

use super::WARD;
use super::output::{blocks, values};

/// Starts the agent of the site's application `portal`, and sends it the requests of a file.
pub(super) fn assert_answers(stack: &Stack, work: &Path, name: &str) {
    let identity = stack.dir().join("portal");
    let archive = stack.dir().join("core/archive");
    let token_file = identity.join("token");
    let token = fs::read_to_string(&token_file).expect("a released file");
    let address = free_address();

    let service = Service {
        name: "agent".to_owned(),
        program: WARD.into(),
        arguments: vec![
            "agent".to_owned(),
            format!("--data-dir={}", path_text(&identity)),
            format!("--archive-dir={}", path_text(&archive)),
            format!("--token-file={}", path_text(&token_file)),
            format!("--listen={address}"),
        ],
        environment: Vec::new(),
        folder: work.to_owned(),
    };
    let mut agent = service.start();
    agent.wait_ready();

    for block in blocks(name) {
        let request = &block.line;

        // The status is 503 until the agent has renewed its certificate, or if the node is slow.
        let answer = wait::until(request, || {
            let answer = send(address, token.trim(), request);
            (answer["status"] != 503).then_some(answer)
        });

        let lost = block.missing_from(std::slice::from_ref(&answer));
        assert!(lost.is_empty(), "`{request}` lost {lost:#?}: {answer}");
    }

    agent.stop();
}

fn send(address: SocketAddr, token: &str, line: &str) -> Value {
    let (target, body) = line.split_once(" < ").unwrap_or((line, ""));
    let (method, path) = target.split_once(' ').expect("a method and a path");
    let content_type = if method == "PATCH" {
        "application/merge-patch+json"
    } else {
        "application/json"
    };

    // In HTTP/1.0 the answer has no chunks, and ends with the connection.
    let length = body.len();
    let request = format!(
        "{method} /v1/{path} HTTP/1.0\r\nHost: {address}\r\nX-Vault-Token: {token}\r\n\
         Content-Type: {content_type}\r\nContent-Length: {length}\r\n\r\n{body}"
    );

    let answer = exchange_plaintext(address, request.as_bytes());
    parse_answer(&String::from_utf8_lossy(&answer))
}

/// The `body` is the list of its JSON values, or its text if it has none.
fn parse_answer(answer: &str) -> Value {
    let (head, text) = answer.split_once("\r\n\r\n").expect("an HTTP answer");
    let status = head.split(' ').nth(1).expect("a status");
    let status: u16 = status.parse().expect("a number");

    let mut headers = Map::new();
    for (name, value) in head.lines().filter_map(|line| line.split_once(": ")) {
        headers.insert(name.to_ascii_lowercase(), json!(value));
    }

    let values = values(text);
    let body = if values.is_empty() {
        json!(text)
    } else {
        json!(values)
    };

    json!({ "status": status, "headers": headers, "body": body })
}
