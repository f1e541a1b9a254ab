//! What broke other systems, sent to a node with the limits of the product: it must run, serve, and
//! use no more memory. docs/development/security-tests.md names the advisories.

use std::path::Path;

use cluster_harness::attack::fragments::{self, Cut, FirstReply};
use cluster_harness::attack::http2::ATTACKS;
use cluster_harness::attack::{GROWTH_MAX, NODE, TargetNode, api_config, bombs, joins, paths};
use cluster_harness::peers::raw_http;
use cluster_harness::process::descriptors;
use cluster_harness::process::tool::path_text;
use cluster_harness::process::wait;
use http::Method;
use net::identity::IdentityDir;
use testkit::skip;
use tokio::runtime::Handle;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// The limit of a node's listener for joins.
const JOINS_PER_SECOND: f64 = 50.0;

/// Starts a node and hands it over; afterwards it must serve, and end in order.
async fn attack(how: impl AsyncFnOnce(&TargetNode)) {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let runtime = Handle::current();
    let root = dir.path().join("cluster");
    let start = move || TargetNode::start(&runtime, Path::new(WARD), &root);
    let target = tokio::task::spawn_blocking(start)
        .await
        .expect("it comes up");
    how(&target).await;
    assert!(
        target.is_serving().await,
        "the operator is served afterwards"
    );
    tokio::task::spawn_blocking(|| target.stop())
        .await
        .expect("it ends in order");
}

/// By how much the node has grown since it had `before`.
fn growth(target: &TargetNode, before: u64) -> u64 {
    target.resident_bytes().saturating_sub(before)
}

// Mutations: HEADERS_BYTES_HARD_MAX at 64 MiB lets the compressed headers and CONTINUATION through.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn no_flood_of_frames_ends_a_node_or_fills_it() {
    attack(async |target| {
        let listen = target.cluster.listen(NODE);
        let listeners = [
            (listen.api, target.operator_tls()),
            (listen.join, target.anonymous_tls()),
        ];
        for attack in &ATTACKS {
            for (address, config) in &listeners {
                let before = target.resident_bytes();
                let address = address.to_string();
                let sent = attack.run(&address, config.clone(), 20_000).await;
                let grown = growth(target, before);
                println!("{}: {sent} rounds, {} KiB", attack.name, grown / 1024);
                assert!(grown < GROWTH_MAX, "{}: grew by {grown}", attack.name);
                assert!(target.is_serving().await, "{}", attack.name);
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn a_hello_in_the_smallest_pieces_is_understood() {
    attack(async |target| {
        let listen = target.cluster.listen(NODE);
        for (address, config) in [
            (listen.api, target.operator_tls()),
            (listen.peer, target.operator_tls()),
            (listen.join, target.anonymous_tls()),
        ] {
            let greet = move || {
                for size in 1..=40 {
                    for cut in [Cut::Records(size), Cut::Segments(size)] {
                        let answer = fragments::send_client_hello(address, &config, cut);
                        assert_eq!(answer, FirstReply::Hello, "{cut:?}");
                    }
                }
            };
            tokio::task::spawn_blocking(greet).await.unwrap();
        }
    })
    .await;
}

// Mutation: an accept loop that ends with its first error.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn listeners_outlive_a_shortage_of_file_descriptors() {
    attack(async |target| {
        let pid = target.cluster.pid(NODE).unwrap();
        if !descriptors::limit(pid, 8) {
            skip("a shortage of file descriptors (only root sees how many a process has)");
            return;
        }
        let listen = target.cluster.listen(NODE);
        for (name, address) in [("api", listen.api), ("join", listen.join)] {
            let line = format!("listener=\"{name}\"");
            let is_short = |log: String| {
                let mut lines = log.lines();
                lines.any(|it| it.contains("a connection was not accepted") && it.contains(&line))
            };
            let held = tokio::task::block_in_place(|| {
                descriptors::connect_until(address, || is_short(target.cluster.log_text(NODE)))
            });
            drop(held);
            eventually(async || target.is_serving().await).await;
        }
        let join = listen.join.to_string();
        let answers = joins::flood(&join, &target.anonymous_tls(), 1, 1).await;
        assert_eq!(answers.keys().next().unwrap(), "TOKEN_INVALID");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn unknown_clients_that_request_to_join_fill_nothing_and_block_nobody() {
    attack(async |target| {
        let join = target.cluster.listen(NODE).join.to_string();
        let before = target.resident_bytes();
        let begun = sys::clock::monotonic();
        let answers = joins::flood(&join, &target.anonymous_tls(), 40, 250).await;
        let seconds = begun.elapsed().as_secs_f64();
        let grown = growth(target, before);
        println!("{answers:?}, {} KiB", grown / 1024);
        assert!(grown < GROWTH_MAX, "grew by {grown}");
        let known = ["TOKEN_INVALID", "OVERLOADED", "cut off"];
        assert!(
            answers
                .keys()
                .all(|reason| known.contains(&reason.as_str())),
            "{answers:?}"
        );

        // The node examines a burst of about one second of tokens, and then keeps to its rate.
        let examined_max = JOINS_PER_SECOND * (1.0 + seconds) + 1.0;
        assert!(
            answers["TOKEN_INVALID"] as f64 <= examined_max,
            "{seconds} s"
        );
        assert!(answers.contains_key("OVERLOADED"), "{answers:?}");

        let folder = target.cluster.root().join("late");
        tokio::task::block_in_place(|| {
            let invited = ["--role", "app", "--id", "late"];
            target
                .cluster
                .tool
                .enroll(&invited, &["--out", &path_text(&folder)]);
        });
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn messages_that_are_bombs_are_refused_with_a_reason() {
    attack(async |target| {
        tokio::task::block_in_place(|| {
            target
                .cluster
                .tool
                .json(&["key", "create", "app/reader/own"])
        });
        let api = target.cluster.listen(NODE).api.to_string();
        for bomb in bombs::all("app/reader/own") {
            let before = target.resident_bytes();
            let mut requests = raw_http::connect(&api, target.operator_tls()).await;
            for _ in 0..20 {
                let request = raw_http::call(bomb.path, raw_http::message(&bomb.message));
                let answer = raw_http::send(&mut requests, request).await;
                let reason = answer.reason();
                let known = ["INVALID_ARGUMENT", "CONTEXT_INVALID", "OPEN_FAILED"];
                assert!(
                    reason
                        .as_ref()
                        .is_some_and(|it| known.contains(&it.as_str())),
                    "{}: {reason:?} {}",
                    bomb.name,
                    String::from_utf8_lossy(&answer.text)
                );
            }
            let grown = growth(target, before);
            assert!(grown < GROWTH_MAX, "{}: grew by {grown}", bomb.name);
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn other_spellings_of_a_path_give_no_access() {
    const CREATE: &str = "/ward.admin.v1.KeyAdminService/CreateKey";
    attack(async |target| {
        let folder = target.cluster.root().join("reader");
        tokio::task::block_in_place(|| {
            let invited = ["--role", "app", "--id", "reader"];
            target
                .cluster
                .tool
                .enroll(&invited, &["--out", &path_text(&folder)]);
        });
        let reader = api_config(&IdentityDir::new(&folder).load().unwrap());
        let api = target.cluster.listen(NODE).api.to_string();
        for (name, config) in [("reader", reader), ("operator", target.operator_tls())] {
            let mut requests = raw_http::connect(&api, config).await;
            for path in paths::variants(CREATE) {
                let body = raw_http::message(&raw_http::field(1, b"by-another-path"));
                let answer = raw_http::send(&mut requests, raw_http::call(&path, body)).await;
                let reason = answer.reason();
                assert_eq!(reason.as_deref(), Some("VERSION_NEWER"), "{name}: {path}");
            }
            let body = raw_http::message(&raw_http::field(1, b"by-the-path"));
            let answer = raw_http::send(&mut requests, raw_http::call(CREATE, body)).await;
            let denied = (name == "reader").then(|| "DENIED".to_owned());
            assert_eq!(answer.reason(), denied, "positive control: {name}");
        }
        let keys = tokio::task::block_in_place(|| target.cluster.tool.json(&["key", "list"]));
        assert!(keys.to_string().contains("\"by-the-path\""), "{keys}");
        assert!(!keys.to_string().contains("another"), "{keys}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn the_pages_for_machines_take_no_orders() {
    attack(async |target| {
        let ops = target.cluster.listen(NODE).ops;
        let request = |method: Method, path: &str| {
            let request = format!(
                "{method} {path} HTTP/1.1\r\nHost: node\r\nContent-Length: 0\r\n\
                 Connection: close\r\n\r\n"
            );
            let answer = tokio::task::block_in_place(|| {
                raw_http::exchange_plaintext(ops, request.as_bytes())
            });
            let answer = String::from_utf8_lossy(&answer).into_owned();
            let status = answer.split(' ').nth(1).map(str::to_owned);
            status.expect("a status")
        };
        for path in [
            "/shutdown",
            "/quit",
            "/quitquitquit",
            "/admin",
            "/debug/pprof",
        ] {
            for method in [Method::GET, Method::POST, Method::PUT] {
                assert_eq!(request(method, path), "404", "{path}");
            }
        }
        for path in ["/metrics", "/health"] {
            assert_eq!(request(Method::POST, path), "405", "{path}");
            assert_eq!(
                request(Method::GET, path),
                "200",
                "positive control: {path}"
            );
        }
    })
    .await;
}

async fn eventually(mut condition: impl AsyncFnMut() -> bool) {
    wait::until_async("it comes true", async || condition().await.then_some(())).await;
}
