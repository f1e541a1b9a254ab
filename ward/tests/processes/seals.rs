//! `ward seal …` and `ward unseal`: share ceremonies, rotations, sealing by hand.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::{Value, json};

use crate::harness::{WARD, skip, wait_for};
use crate::nodes::Nodes;
use crate::typing::{
    PseudoTerminal, assert_prints, assert_refused, ceremony, mistyped, new_shares, with_lines,
};

const CLEAR: &str = "\x1b[2J\x1b[3J";

/// The names of the seals that open the cluster, oldest first.
fn active_seals(nodes: &Nodes) -> Vec<String> {
    let status = nodes.json(&["seal", "status"]);
    let seals = status["seals"].as_array().unwrap().iter();
    let active = seals.filter(|seal| seal["pending"] == false);
    active
        .map(|it| it["name"].as_str().unwrap().into())
        .collect()
}

#[test]
#[ignore = "ci: real processes"]
fn shares_count_only_when_each_is_typed_back() {
    let nodes = Nodes::of(1);
    let (shown, output) = ceremony(&nodes, &["add"], |shown| mistyped(&shown[0]));
    assert_refused(&output, "INVALID_ARGUMENT", "mistyped");
    assert_eq!(shown.len(), 1, "the next share waits for this one");
    let (abandoned, output) = ceremony(&nodes, &["add"], |shown| shown[0].clone());
    assert_refused(&output, "INVALID_ARGUMENT", "this is share 1, not share 2");
    assert_eq!(active_seals(&nodes).len(), 1);
    assert_prints(nodes.ward(&["seal", "status"]), &["pending: opens nothing"]);

    let ([one, two, three], text) = new_shares(&nodes, &["add"]);
    assert!(
        text.contains("is added and proved: 2 of 3 shares"),
        "{text}"
    );
    let prove = ["seal", "prove", &active_seals(&nodes)[1]];
    assert_prints(with_lines(&nodes, &prove, &[&three, &one]), &["is proved"]);
    let ([foreign, ..], _) = new_shares(&Nodes::of(1), &["add"]);
    for (second, problem) in [
        (&mistyped(&two), "mistyped"),
        (&one, "already"),
        (&foreign, "another cluster"),
        (&abandoned[1], "older or newer set"),
    ] {
        let output = with_lines(&nodes, &prove, &[&one, second]);
        assert_refused(&output, "INVALID_ARGUMENT", problem);
        assert!(!String::from_utf8_lossy(&output.stderr).contains(second));
    }
    let too_few = with_lines(&nodes, &prove, &[&one]);
    assert_refused(&too_few, "INVALID_ARGUMENT", "1 of 2");
    let unknown = nodes.ward(&["seal", "prove", "shares:00"]);
    assert_refused(&unknown, "INVALID_ARGUMENT", "ward seal status");
}

/// Has the next share shown, and hides it again; returns it.
fn read_from_screen(terminal: &mut PseudoTerminal) -> String {
    terminal.until("Press Enter to show it");
    terminal.send("\n");
    let screen = terminal.until("Press Enter to hide it");
    terminal.send("\n");
    assert!(terminal.until("Type it back").contains(CLEAR));
    terminal.until(": ");
    let mut lines = screen.rsplit(CLEAR).next().unwrap().lines();
    let share = lines.find(|line| line.starts_with("    "));
    share.unwrap().trim().to_owned()
}

#[test]
#[ignore = "ci: real processes"]
fn a_terminal_shows_one_share_a_screen_and_echoes_none() {
    let nodes = Nodes::of(1);
    let add = "seal add shares --count 2 --threshold 2";
    let Some(mut terminal) = PseudoTerminal::run(&nodes, add) else {
        return;
    };
    terminal.until("\x1b[?1049h");
    let one = read_from_screen(&mut terminal);
    terminal.send(&format!("{}\n", mistyped(&one)));
    assert!(!terminal.until("mistyped").contains(&mistyped(&one)));
    assert_eq!(read_from_screen(&mut terminal), one);
    terminal.send(&format!("{one}\n"));
    assert!(!terminal.until("Share 2 of 2").contains(&one));
    let two = read_from_screen(&mut terminal);
    terminal.send(&format!("{two}\n"));
    let rest = terminal.finish(0);
    assert!(
        rest.contains("\x1b[?1049l") && !rest.contains(&two),
        "{rest}"
    );

    let prove = format!("seal prove {}", active_seals(&nodes)[1]);
    let mut terminal = PseudoTerminal::run(&nodes, &prove).unwrap();
    for (share, expected) in [(&two, ""), (&two, ""), (&one, "already")] {
        let printed = terminal.until("(not shown): ");
        assert!(
            printed.contains(expected) && !printed.contains(&two),
            "{printed}"
        );
        terminal.send(&format!("{share}\n"));
    }
    assert!(terminal.finish(0).contains("is proved"));

    let mut terminal = PseudoTerminal::run(&nodes, &prove).unwrap();
    for _ in 0..5 {
        terminal.until("(not shown): ");
        terminal.send("nonsense\n");
    }
    assert!(terminal.finish(1).contains("5 wrong tries"));
}

#[test]
#[ignore = "ci: real processes"]
fn ctrl_c_clears_the_share_and_restores_the_terminal() {
    let nodes = Nodes::of(1);
    let add = "seal add shares --count 2 --threshold 2";
    let Some(mut terminal) = PseudoTerminal::run(&nodes, add) else {
        return;
    };
    terminal.until("Press Enter to show it");
    terminal.send("\n");
    terminal.until("Press Enter to hide it");
    terminal.send("\x03");
    let rest = terminal.finish(1);
    for expected in [CLEAR, "\x1b[?1049l", "error[INTERRUPTED]"] {
        assert!(rest.contains(expected), "{rest:?}");
    }
    assert_eq!(active_seals(&nodes).len(), 1);
}

#[test]
#[ignore = "ci: real processes"]
fn sealing_by_hand_stops_keys_until_it_is_undone() {
    let mut nodes = Nodes::of(1);
    nodes.json(&["key", "create", "k"]);
    let sealed = json!({"sealed_by_hand": true, "cut_off": []});
    assert_eq!(nodes.json(&["seal"]), sealed);
    nodes.stop(1);
    nodes.start_sealed(1);
    let status = nodes.ward(&["cluster", "status"]);
    assert_prints(status, &["sealed by hand by operator at"]);
    let encrypt = ["encrypt", "--key", "k"];
    assert_refused(&with_lines(&nodes, &encrypt, &["x"]), "SEALED", "unseal");
    assert_prints(nodes.ward(&["unseal"]), &["keys can be used"]);
    assert!(with_lines(&nodes, &encrypt, &["x"]).status.success());
    assert_eq!(nodes.status().unwrap()["manual_seal"], Value::Null);
}

#[test]
#[ignore = "ci: real processes"]
fn a_rotation_ends_with_the_erasure_pending_on_a_member_that_is_down() {
    let mut nodes = Nodes::of(3);
    nodes.json(&["key", "create", "k"]);
    let before = nodes.json(&["seal", "status"])["key_ring"].clone();
    let ring = nodes.json(&["seal", "rotate", "root"])["key_ring"].clone();
    for field in ["root_version", "term"] {
        assert_eq!(ring[field], before[field].as_u64().unwrap() + 1);
    }
    assert_eq!(ring["stage"], Value::Null);
    nodes.stop(3);
    let rotated = nodes.ward(&["seal", "rotate", "term"]);
    assert_prints(
        rotated,
        &["the erasure of former terms is pending on node-3"],
    );
    nodes.start(3, Path::new(WARD));
    wait_for("the erasure", || {
        let status = nodes.json(&["seal", "status"]);
        status["key_ring"]["stage"].is_null().then_some(())
    });
    let begun = nodes.json(&["seal", "rotate", "term", "--no-wait"]);
    assert!(begun["key_ring"]["stage"].is_string(), "{begun}");
    assert!(
        with_lines(&nodes, &["encrypt", "--key", "k"], &["x"])
            .status
            .success()
    );
}

#[test]
#[ignore = "ci: real processes"]
fn replacing_shares_lists_and_deletes_the_backups_that_the_old_ones_open() {
    let nodes = Nodes::of(1);
    let ([old, ..], _) = new_shares(&nodes, &["add"]);
    let [here, moved, other] = ["here", "moved", "other"].map(|name| nodes.text(name));
    let saved = [&here, &moved].map(|file| nodes.json(&["backup", "save", file]));
    let [here_id, moved_id] = saved.each_ref().map(|it| it["backup_id"].as_str().unwrap());
    let ([one, ..], text) = new_shares(&nodes, &["rotate"]);
    for expected in ["is removed", "still opens 2 backups", here_id, moved_id] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    let prove = ["seal", "prove", &active_seals(&nodes)[1]];
    let mixed = with_lines(&nodes, &prove, &[&old, &one]);
    assert_refused(&mixed, "INVALID_ARGUMENT", "older or newer set");

    let refused = nodes.ward(&["seal", "rotate", "term", "--delete-backups"]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("there is no other backup"));
    assert!(!refused.status.success());
    assert!(Path::new(&here).exists());

    // Another backup is now where the list expects `moved`.
    nodes.json(&["backup", "save", &other]);
    std::fs::rename(&other, &moved).unwrap();
    let output = nodes.ward(&["seal", "rotate", "term", "--delete-backups"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        stderr.contains(&format!("remove {moved_id} --forget")),
        "{stderr}"
    );
    assert_prints(
        output,
        &[&format!("{here_id} is deleted"), "still opens 1 backup"],
    );
    assert!(!Path::new(&here).exists() && Path::new(&moved).exists());

    nodes.json(&["backup", "save", &here]);
    nodes.json(&["seal", "remove", &active_seals(&nodes)[1]]);
    nodes.json(&["backup", "save", &other]);
    if let Some(mut terminal) = PseudoTerminal::run(&nodes, "seal rotate term") {
        terminal.until("Delete them now? [y/N] ");
        terminal.send("y\n");
        terminal.finish(0);
        assert!(!Path::new(&here).exists());
    }
}

#[test]
#[ignore = "ci: real processes"]
fn the_file_seal_is_replaced_by_the_new_file() {
    let mut nodes = Nodes::of(1);
    let before = active_seals(&nodes);
    let last = nodes.ward(&["seal", "remove", &before[0], "--force"]);
    assert_refused(&last, "INVALID_ARGUMENT", "last");
    let path = nodes.text("seal");
    let new = nodes.text("seal.new");
    std::fs::write(&new, (100..132).collect::<Vec<u8>>()).unwrap();
    std::fs::set_permissions(&new, PermissionsExt::from_mode(0o600)).unwrap();
    let rotated = nodes.json(&["seal", "rotate", "file"]);
    assert_eq!(rotated["removed"], json!(before));
    std::fs::rename(new, path).unwrap();
    nodes.stop(1);
    nodes.start(1, Path::new(WARD));
    nodes.json(&["key", "create", "k"]);
}

#[test]
#[ignore = "ci: real processes"]
fn nodes_with_shares_alone_start_when_enough_are_entered() {
    let mut nodes = Nodes::of(2);
    let ([one, two, _], _) = new_shares(&nodes, &["add"]);
    let file = &active_seals(&nodes)[0];
    assert_refused(&nodes.ward(&["seal", "remove", file]), "CONFLICT", "force");
    nodes.json(&["seal", "remove", file, "--force"]);
    let configs = [1, 2].map(|number| nodes.config(number).to_str().unwrap().to_owned());
    for (number, config) in (1..).zip(&configs) {
        nodes.stop(number);
        remove_seal_file(Path::new(config));
        let checked = nodes.ward(&["node", "--config", config, "--check"]);
        assert_prints(checked, &["ward unseal --shares"]);
    }
    nodes.start_sealed(1);
    nodes.start_sealed(2);
    wait_for("the hint", || {
        let hint = nodes.status()?["nodes"][1]["seal_hint"].clone();
        hint.as_str()?.contains("unseal --shares").then_some(())
    });
    assert_prints(nodes.ward(&["cluster", "status"]), &["node-2 is sealed: "]);
    let enter = |at: usize, share: &str| {
        let unseal = ["unseal", "--shares", "--config", &configs[at], "--at", "1"];
        with_lines(&nodes, &unseal, &[share])
    };
    assert_refused(&enter(0, &mistyped(&one)), "INVALID_ARGUMENT", "mistyped");
    assert_prints(enter(0, &one), &["1 of 2"]);
    assert_refused(&enter(1, &one), "INVALID_ARGUMENT", "already");
    assert_prints(enter(1, &two), &["unsealed"]);
    nodes.until_healthy(2, 0);
    nodes.json(&["key", "create", "k"]);

    nodes.plan(3);
    remove_seal_file(&nodes.config(3));
    let token = nodes.json(&["token", "create", "--role", "node"]);
    let options = ["endpoint", "ca_sha256", "token"];
    let options =
        options.map(|it| format!("--{}={}", it.replace('_', "-"), token[it].as_str().unwrap()));
    let [endpoint, ca, token] = options.each_ref().map(String::as_str);
    let enrolled = nodes.ward(&[
        "enroll",
        endpoint,
        ca,
        token,
        "--out",
        &nodes.text("node-3"),
    ]);
    assert!(!assert_prints(enrolled, &["ward node --config"]).contains("missing"));
}

fn remove_seal_file(config: &Path) {
    let settings = std::fs::read_to_string(config).unwrap();
    std::fs::write(config, settings.split("[seal.file]").next().unwrap()).unwrap();
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_with_a_token_alone_starts_and_opens_backups() {
    if !Path::new(SOFTHSM).exists() {
        return skip("SoftHSM (install softhsm2)");
    }
    let mut nodes = Nodes::of(1);
    let tokens = nodes.text("tokens");
    let pin = nodes.text("pin");
    std::fs::create_dir(&tokens).unwrap();
    let directories = format!("directories.tokendir = {tokens}\n");
    std::fs::write(nodes.text("softhsm2.conf"), directories).unwrap();
    let init = "--init-token --free --label ward --pin 4711 --so-pin 123456";
    let init: Vec<_> = init.split(' ').collect();
    assert_prints(nodes.ward_by(Path::new("softhsm2-util"), &init), &[]);
    let add = ["seal", "add", "pkcs11", "--key-label", "root"];
    assert_refused(&nodes.ward(&add), "INVALID_ARGUMENT", "");

    let config = nodes.text("node-1/node.toml");
    let settings = std::fs::read_to_string(&config).unwrap();
    let token =
        format!("[seal.pkcs11]\nmodule = '{SOFTHSM}'\ntoken = 'ward'\npin_file = '{pin}'\n");
    nodes.stop(1);
    std::fs::write(&config, format!("{settings}{token}")).unwrap();
    let check = ["node", "--config", &config, "--check"];
    assert_refused(&nodes.ward(&check), "CHECK_FAILED", "");
    sys::file::write_atomic(Path::new(&pin), b"4711", 0o600).unwrap();
    nodes.start(1, Path::new(WARD));
    assert_prints(nodes.ward(&add), &["is added and proved: PKCS#11 key root"]);
    nodes.json(&["seal", "remove", &active_seals(&nodes)[0]]);

    nodes.stop(1);
    let without_file = settings.split("[seal.file]").next().unwrap();
    std::fs::write(&config, format!("{without_file}{token}")).unwrap();
    assert_prints(nodes.ward(&check), &["ok    seal.pkcs11"]);
    nodes.start(1, Path::new(WARD));
    nodes.json(&["seal", "rotate", "pkcs11", "--key-label", "Ward_KEK 2"]);
    let file = nodes.text("a.wbk");
    assert_prints(
        nodes.ward(&["backup", "save", &file]),
        &["opens with: PKCS#11 seal\n"],
    );
    nodes.json(&["backup", "verify", &file, "--config", &config]);

    let example = testkit::manual::block("reference/cluster.md", "[seal.pkcs11]");
    let out = nodes.text("restored");
    let example = example
        .replace("/var/lib/ward/node", &out)
        .replace("/etc/ward/pin", &pin);
    std::fs::create_dir(&out).unwrap();
    std::fs::write(
        format!("{out}/node.toml"),
        example.replace("10.20.0.1", "127.0.0.1"),
    )
    .unwrap();
    let restored = nodes.json(&["init", "--restore", &file, "--out", &out]);
    assert!(restored["added_seal"].is_null(), "{restored}");
}

const SOFTHSM: &str = "/usr/lib/softhsm/libsofthsm2.so";
