//! Addresses as feeds, with the HTTPS server and the proxy of `server.py`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Output;

use serde_json::json;

use super::support::{SCRIPTS, advisory_ids, feed, kev, simple, wait_for_collector, write};
use crate::harness::{Stack, files_below, free_address, python, wait_for};
use crate::replay::Peer;
use crate::routes::{json_of, run};
use crate::typing::{assert_prints, assert_refused};

struct Site {
    stack: Stack,
    folder: PathBuf,
    https: SocketAddr,
    proxy: SocketAddr,
}

impl Site {
    fn url(&self, path: &str) -> String {
        format!("https://localhost:{}/{path}", self.https.port())
    }

    fn put(&self, path: &str, content: impl AsRef<[u8]>) {
        write(&self.folder.join("www"), path, content);
    }

    fn add(&self, path: &str, options: &str) -> Output {
        let url = self.url(path);
        let ca = self.folder.join("ca.pem");
        let line = format!("advisory add {url} --ca {} {options}", ca.display());
        run(&self.stack, &line)
    }

    /// The times, in milliseconds, of the requests for a path that got this status.
    fn requests(&self, status: u16, path: &str) -> Vec<u64> {
        let log = std::fs::read_to_string(self.folder.join("log")).unwrap_or_default();
        let ending = format!(" {status} {path}");
        let times = log.lines().filter_map(|line| line.strip_suffix(&ending));
        times.map(|time| time.parse().unwrap()).collect()
    }

    fn wait_for_requests(&self, status: u16, path: &str, count: usize) -> Vec<u64> {
        wait_for(path, || {
            Some(self.requests(status, path)).filter(|it| it.len() >= count)
        })
    }
}

#[test]
#[ignore = "ci: real processes"]
fn addresses_are_requested_conditionally_through_a_proxy_and_with_back_off() {
    let Some(mut python) = python() else {
        return;
    };
    let stack = Stack::up(&["--nodes", "1"]);
    let folder = stack.dir().join("site");
    let https = free_address();
    let proxy = free_address();
    std::fs::create_dir(&folder).unwrap();
    python.arg(format!("{SCRIPTS}/server.py")).arg(&folder);
    python.args([https.port(), proxy.port()].map(|it| it.to_string()));
    let _server = Peer::start(&mut python, proxy);
    wait_for_collector(&stack);
    let site = Site {
        stack,
        folder,
        https,
        proxy,
    };

    // Its pauses pass while the other cases run.
    site.put("down.json.answer", "500");
    let output = site.add("down.json", "--name down --every 1s");
    assert_refused(&output, "UNAVAILABLE", "500 Internal Server Error");
    a_provider_is_read_once_and_then_only_what_changes(&site);
    a_directory_is_read_by_either_index(&site);
    a_missing_index_and_an_old_date_hide_nothing(&site);
    bad_answers_are_errors_without_their_body(&site);
    a_proxy_is_used_and_its_password_is_not_shown(&site);
    let times = site.wait_for_requests(500, "/down.json", 3);
    assert!(times[1] - times[0] >= 1_000 && times[2] - times[1] >= 2_000);

    site.put("down.json", kev("2024-01-01"));
    std::fs::remove_file(site.folder.join("www/down.json.answer")).unwrap();
    assert_prints(site.add("down.json", "--name down"), &["every 6h"]);
    assert_eq!(feed(&site.stack, "down", |_| true)["failures"], 0);
}

fn a_provider_is_read_once_and_then_only_what_changes(site: &Site) {
    let list = |names: &[&str]| {
        let entry = |name| json!({"updated": "2024-03-01T00:00:00Z", "content": {"src": name}});
        let entries: Vec<_> = names.iter().map(entry).collect();
        site.put(
            "p/feed.json",
            json!({"feed": {"entry": entries}}).to_string(),
        );
    };
    let feeds = json!([
        {"tlp_label": "WHITE", "url": site.url("p/feed.json")},
        {"tlp_label": "AMBER", "url": site.url("p/restricted.json")},
    ]);
    let metadata = json!({"distributions": [{"rolie": {"feeds": feeds}}]});
    site.put("p/provider-metadata.json", metadata.to_string());
    site.put("p/1.json", simple("ACME-1", "Infusor"));
    site.put("p/2.json", simple("ACME-2", "Infusor"));
    list(&["1.json"]);
    let output = site.add("p/provider-metadata.json", "--name acme --every 1s");
    assert_prints(output, &["1 advisory read, 0 refused"]);
    site.wait_for_requests(304, "/p/feed.json", 1);

    let plain = format!("http://localhost:{}/p/3.json", site.https.port());
    list(&["1.json", "missing.json", &plain, "2.json"]);
    let state = feed(&site.stack, "acme", |it| it["content"]["advisories"] == 2);
    let remarks = state["remarks"].to_string();
    assert!(remarks.contains("404") && remarks.contains("without https"));
    assert_eq!(site.requests(200, "/p/provider-metadata.json").len(), 1);
    assert_eq!(site.requests(200, "/p/1.json").len(), 1);
    assert_eq!(site.requests(304, "/p/1.json").len(), 0);

    site.put("p/missing.json", simple("ACME-2", "Infusor"));
    list(&["1.json", "missing.json"]);
    feed(&site.stack, "acme", |it| it["remarks"] == json!([]));

    site.put("p/feed.json.answer", "429\nRetry-After: 7200");
    let state = feed(&site.stack, "acme", |it| it["failures"] == 1);
    let [last, next] = ["last_attempt_ms", "next_attempt_ms"].map(|it| state[it].as_u64().unwrap());
    assert_eq!(next - last, 7_200_000);
    assert_eq!(advisory_ids(&site.stack), ["ACME-1", "ACME-2"]);
}

fn a_directory_is_read_by_either_index(site: &Site) {
    for (folder, index, line) in [
        (
            "c",
            "changes.csv",
            "\"2024/a.json\",\"2024-03-01T00:00:00Z\"\r\n",
        ),
        ("i", "index.txt", "2024/a.json\n"),
    ] {
        let id = format!("ACME-{folder}");
        site.put(&format!("{folder}/2024/a.json"), simple(&id, "Infusor"));
        site.put(&format!("{folder}/{index}"), line);
        assert_prints(site.add(&format!("{folder}/"), ""), &["1 advisory read"]);
    }
}

fn a_missing_index_and_an_old_date_hide_nothing(site: &Site) {
    let directory = |url| json!({"directory": {"tlp_label": "CLEAR", "url": url}});
    let metadata = json!({"distributions": [directory("first"), directory("second")]});
    site.put("n/provider-metadata.json", metadata.to_string());
    site.put("n/second/changes.csv", "a.json,2024-03-01T00:00:00Z");
    site.put("n/second/a.json", simple("ACME-N", "Infusor"));
    let add = || site.add("n/provider-metadata.json", "--name new");
    let state = || feed(&site.stack, "new", |_| true)["state"].clone();
    assert_refused(&add(), "UNAVAILABLE", "the rest was read (1 document)");
    assert_prints(run(&site.stack, "advisory show ACME-N"), &["Infusor"]);
    assert_eq!(state(), "failing");

    site.put("n/first/changes.csv", "");
    site.put("n/second/a.json", simple("ACME-N", "Corrected"));
    assert_prints(add(), &["1 file: 1 taken"]);
    assert_prints(run(&site.stack, "advisory show ACME-N"), &["Corrected"]);
    assert_eq!(state(), "ok");
    assert_refused(
        &site.add("n/first/", ""),
        "INVALID_ARGUMENT",
        "nothing was read",
    );
}

fn bad_answers_are_errors_without_their_body(site: &Site) {
    let plain = format!("302\nLocation: http://localhost:{}/", site.https.port());
    site.put("plain.answer", plain);
    site.put("loop.answer", "302\nLocation: /loop");
    site.put("huge.answer", "200\nContent-Length: 99999999999");
    site.put("page", "<html>BODY-CANARY</html>");
    for (path, expected) in [
        ("plain", "without https"),
        ("loop", "too many redirects"),
        ("huge", "32 MiB"),
        ("page", "/page: "),
        ("nothing/", "no changes.csv"),
        ("nothing?key=QUERY-CANARY", "404"),
    ] {
        let output = site.add(path, "--name bad");
        assert_refused(&output, "UNAVAILABLE", expected);
        assert!(!String::from_utf8_lossy(&output.stderr).contains("CANARY"));
    }
    let untrusted = format!("advisory add {} --name bad", site.url("p/1.json"));
    assert_refused(&run(&site.stack, &untrusted), "UNAVAILABLE", "with --ca");
    json_of(&site.stack, "advisory remove bad");
}

fn a_proxy_is_used_and_its_password_is_not_shown(site: &Site) {
    site.put("kev.json", kev("2024-01-01"));
    let through = |password| format!("--name kev --proxy http://ward:{password}@{}", site.proxy);
    let output = site.add("kev.json", &through("WRONG-CANARY"));
    assert_refused(&output, "UNAVAILABLE", "user and password");
    let added = site.add("kev.json?key=QUERY-CANARY", &through("PROXY-CANARY"));
    let target = format!("localhost:{}", site.https.port());
    assert_eq!(site.requests(200, &target).len(), 1);
    let logs = files_below(&site.stack.dir().join("log")).into_iter();
    let texts = [
        String::from_utf8(output.stderr).unwrap(),
        assert_prints(added, &["KEV of 2024-01-01 read"]),
        assert_prints(run(&site.stack, "advisory feeds"), &["through http://127."]),
        json_of(&site.stack, "advisory feeds").to_string(),
        json_of(&site.stack, "collector events").to_string(),
        logs.map(|it| std::fs::read_to_string(it).unwrap())
            .collect(),
    ];
    assert!(texts[5].contains("a feed fails"));
    for text in texts {
        assert!(!text.contains("CANARY"), "{text}");
    }
}
