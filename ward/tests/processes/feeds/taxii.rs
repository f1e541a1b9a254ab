//! TAXII collections as feeds, and credentials: with medallion, and with the server of `taxii.py`.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::{Value, json};

use super::support::{SCRIPTS, feed, wait_for_collector, write};
use crate::harness::{Stack, files_below, free_address, python, wait_for};
use crate::medallion::{Medallion, PASSWORD, USER};
use crate::replay::Peer;
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn collections_are_read_page_by_page_with_credentials_that_stay_secret() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let (Some(mut python), Some(medallion)) = (python(), Medallion::start(dir)) else {
        return;
    };
    let [plain, tls, other] = [(); 3].map(|()| free_address());
    python.arg(format!("{SCRIPTS}/taxii.py")).arg(dir);
    python.args([plain, tls, other].map(|it| it.port().to_string()));
    let _server = Peer::start(&mut python, plain);
    let stack = Stack::up(&["--nodes", "1"]);
    wait_for_collector(&stack);
    let token = write(dir, "token", "TOKEN-CANARY\n");
    let token = format!("--token-file {}", token.display());

    // Its pages are read while the other cases run.
    let url = format!("http://{plain}/api/collections/endless/objects/");
    let line = format!("advisory add {url} --name endless {token}");
    let mut endless = stack.verb(&Vec::from_iter(line.split(' ')));
    let endless = endless.stdout(Stdio::piped()).stderr(Stdio::piped());
    let endless = endless.spawn().unwrap();
    changes_in_medallion_arrive(&stack, dir, &medallion);
    bad_answers_remove_nothing(&stack, dir, plain, &token);
    only_the_named_origin_gets_credentials(&stack, dir, tls, &token);
    let output = endless.wait_with_output().unwrap();
    assert_refused(&output, "UNAVAILABLE", "does not end after 2000 pages");
    assert_eq!(feed(&stack, "endless", |_| true)["state"], "failing");
    assert!(values(&stack, "endless").is_empty());

    let feeds = json_of(&stack, "advisory feeds").to_string();
    assert!(!feeds.contains("CANARY"), "{feeds}");
    for path in files_below(&stack.dir()) {
        let bytes = std::fs::read(&path).unwrap_or_default();
        let is_store = path.to_string_lossy().contains("collector.db");
        let has_secret = String::from_utf8_lossy(&bytes).contains("-CANARY");
        assert!(is_store || !has_secret, "{}", path.display());
    }
}

fn changes_in_medallion_arrive(stack: &Stack, dir: &Path, medallion: &Medallion) {
    medallion.add(&[1, 2, 3, 4, 5, 6, 7].map(indicator));
    assert_eq!(medallion.objects().len(), 7);
    let url = medallion.collection_url();
    let login = |password: &str| {
        let file = write(dir, "password", format!("{password}\r\n"));
        let file = file.display();
        format!("--name isac --every 1s --user {USER} --password-file {file}")
    };
    let output = add(stack, &url, &login("WRONG-CANARY"));
    assert_refused(&output, "UNAVAILABLE", "401 Unauthorized; check --user");
    let login = login(PASSWORD);
    for path in ["taxii2/", "api"] {
        let server = format!("http://{}/{path}", medallion.address);
        let listed = format!("{url}objects/ (Hospitals)");
        assert_refused(&add(stack, &server, &login), "UNAVAILABLE", &listed);
    }
    let addresses = |numbers: [u8; 7]| numbers.map(|it| format!("203.0.113.{it}"));
    assert_prints(add(stack, url.trim_end_matches('/'), &login), &[]);
    assert_eq!(values(stack, "isac"), addresses([1, 2, 3, 4, 5, 6, 7]));

    let mut revoked = indicator(1);
    revoked["modified"] = json!("2024-02-01T00:00:00.000Z");
    revoked["revoked"] = json!(true);
    medallion.add(&[revoked, indicator(8)]);
    wait_for("the new and the revoked indicator", || {
        (values(stack, "isac") == addresses([2, 3, 4, 5, 6, 7, 8])).then_some(())
    });
    let files = || feed(stack, "isac", |it| it["state"] == "ok")["content"]["files"].clone();
    assert_eq!(files(), 2);

    // A feed that is added again is read whole, as it is once a day.
    medallion.delete(indicator(8)["id"].as_str().unwrap());
    assert_prints(add(stack, &format!("{url}objects/"), &login), &[]);
    assert_eq!(values(stack, "isac"), addresses([2, 3, 4, 5, 6, 7, 8])[..6]);
    assert_eq!(files(), 1);
}

fn bad_answers_remove_nothing(stack: &Stack, dir: &Path, server: SocketAddr, token: &str) {
    let add = |collection: &str, name: &str| {
        let url = format!("http://{server}/api/collections/{collection}/objects/");
        add(stack, &url, &format!("--name {name} {token}"))
    };
    for (collection, expected) in [
        ("403", "for access"),
        ("404", "the collection's address"),
        ("406", "does not support TAXII 2.1"),
        ("429", "fewer requests"),
        ("login", "login page"),
        ("equal", "fill a whole page"),
        ("equal-single", "fill a whole page"),
    ] {
        assert_refused(&add(collection, "bad"), "UNAVAILABLE", expected);
    }
    let expected = [1, 2, 3].map(|it| format!("198.51.100.{it}"));
    assert_prints(add("dated", "dated"), &[]);
    assert_eq!(values(stack, "dated"), expected);
    let repeat = write(dir, "repeat", "");
    assert_refused(&add("dated", "dated"), "UNAVAILABLE", "repeats a page");
    assert_eq!(feed(stack, "dated", |_| true)["state"], "failing");
    assert_eq!(values(stack, "dated"), expected);
    std::fs::remove_file(repeat).unwrap();
}

fn only_the_named_origin_gets_credentials(stack: &Stack, dir: &Path, tls: SocketAddr, token: &str) {
    let url = format!(
        "https://localhost:{}/api/collections/moved/objects/",
        tls.port()
    );
    let own = dir.join("own.pem").display().to_string();
    let options = format!("--name moved --ca {own} {token}");
    assert_refused(&add(stack, &url, &options), "UNAVAILABLE", &url);
    assert!(!dir.join("other").exists());
    let options = format!("{options} --cert {own} --key {own}");
    assert_prints(add(stack, &url, &options), &[]);
    let received = std::fs::read_to_string(dir.join("other")).unwrap();
    assert_eq!(received, "None None\nNone None\n");
}

fn add(stack: &Stack, url: &str, options: &str) -> Output {
    let output = run(stack, &format!("advisory add {url} {options}"));
    assert!(!format!("{output:?}").contains("CANARY"), "{output:?}");
    output
}

fn values(stack: &Stack, feed: &str) -> Vec<String> {
    let line = format!("advisory indicators --feed {feed}");
    let mut values = column(stack, &line, "value");
    values.sort();
    values
}

fn indicator(number: u8) -> Value {
    let date = "2024-01-01T00:00:00.000Z";
    json!({
        "type": "indicator",
        "spec_version": "2.1",
        "id": format!("indicator--00000000-0000-4000-8000-{number:012}"),
        "created": date,
        "modified": date,
        "valid_from": date,
        "valid_until": "2999-01-01T00:00:00Z",
        "pattern_type": "stix",
        "pattern": format!("[ipv4-addr:value = '203.0.113.{number}']"),
    })
}
