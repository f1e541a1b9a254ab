//! What `ward init`, `ward enroll`, `--check` and `ward doctor` print when something is wrong. The
//! successful case is docs/start/by-hand.md, which cluster-tests runs.

use std::path::Path;
use std::process::{Command, Output};

use crate::harness::{WARD, refused};

fn ward(arguments: &[&str]) -> Output {
    Command::new(WARD).args(arguments).output().unwrap()
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
#[ignore = "ci: real processes"]
fn a_check_reports_all_problems_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("node.toml");
    let settings = "data_dir = \"/nonexistent/node\"\n\
                    [listen]\napi = \"192.0.2.1:7100\"\npeer = \"0.0.0.0:7101\"\n\
                    join = \"nowhere\"\nops = \"127.0.0.1:0\"\n\
                    [seal.file]\npath = \"/nonexistent/seal\"\n";
    std::fs::write(&config, settings).unwrap();
    let checked = ward(&["node", "--config", text(&config), "--check"]);
    assert_eq!(refused(&checked), "CHECK_FAILED");
    let stdout = String::from_utf8(checked.stdout).unwrap();
    for found in [
        "data_dir: /nonexistent/node",
        "root seal: /nonexistent/seal is missing",
        "listen.api: 192.0.2.1:7100 cannot be bound",
        "advertise.peer",
        "listen.join is not usable",
    ] {
        assert!(stdout.contains(found), "{found} in:\n{stdout}");
    }
    assert!(stdout.contains("ok    listen.ops"), "{stdout}");
    // `ward doctor` reports the same, and more.
    let seen = ward(&["doctor", "--config", text(&config), "--output", "json"]);
    assert_eq!(refused(&seen), "CHECK_FAILED");
    let seen: Vec<serde_json::Value> = serde_json::from_slice(&seen.stdout).unwrap();
    for subject in ["clock", "disk", "fsync", "memory", "root seal"] {
        assert!(
            seen.iter().any(|finding| finding["subject"] == subject),
            "{subject} in {seen:?}"
        );
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_check_covers_the_routes_to_devices() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("gateway.toml");
    let common = "identity_dir = \"i\"\nstate_dir = \"s\"\n[ops]\nlisten = \"127.0.0.1:0\"\n";
    let edge = "[[reverse_route]]\ndevice = \"ct-1\"\nprotocol = \"dicom\"\n\
                target = \"scanner.invalid:104\"\ncore = \"127.0.0.1:7200\"\n\
                core_id = \"core-1\"\nservice = \"images\"\n";
    let core = "[tunnel]\nlisten = \"127.0.0.1:0\"\n[[reverse_listener]]\ndevice = \"ct-1\"\n\
                protocol = \"dicom\"\nlisten = \"192.0.2.1:104\"\nservice = \"images\"\n\
                [bounds]\nconnect = [\"10.30.0.0/24\", \"127.0.0.1\"]\nports = [\"104\"]\n";
    for (role, routing, findings) in [
        (
            "edge",
            edge,
            vec![
                "reverse_route[0].device: ct-1 has no certificate",
                "reverse_route[0].target: scanner.invalid:104",
            ],
        ),
        (
            "core",
            core,
            vec![
                "reverse_listener[0].listen: 192.0.2.1:104 cannot be bound",
                "bounds: the cluster may use 10.30.0.0/24\n",
                "bounds: 127.0.0.1/32 is never allowed",
                "ok    tunnel.listen",
            ],
        ),
    ] {
        let settings = format!("id = \"{role}-1\"\nrole = \"{role}\"\n{common}{routing}");
        std::fs::write(&config, settings).unwrap();
        let checked = ward(&["gateway", "--config", text(&config), "--check"]);
        assert_eq!(refused(&checked), "CHECK_FAILED");
        let stdout = String::from_utf8(checked.stdout).unwrap();
        for found in findings {
            assert!(stdout.contains(found), "{found} in:\n{stdout}");
        }
        assert!(!stdout.contains("no device has a route"), "{stdout}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_gateway_that_cannot_start_reports_all_problems_of_its_settings() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("gateway.toml");
    let settings = "id = \"A B\"\nrole = \"core\"\nidentity_dir = \"i\"\nstate_dir = \"s\"\n\
                    threads = 0\n[ops]\nlisten = \"127.0.0.1:0\"\n\
                    [tunnel]\nlisten = \"127.0.0.1:0\"\n";
    for (settings, found) in [
        (settings.to_owned(), ["id: ", "threads: "]),
        (
            settings.replace("state_dir", "sate_dir"),
            ["line 4", "sate_dir"],
        ),
    ] {
        std::fs::write(&config, settings).unwrap();
        let refusal = ward(&["gateway", "--config", text(&config)]);
        assert_eq!(refused(&refusal), "INVALID_ARGUMENT");
        let talk = String::from_utf8(refusal.stderr).unwrap();
        assert!(found.iter().all(|found| talk.contains(found)), "{talk}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn rules_are_printed_for_a_gateway_that_needs_them() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("gateway.toml");
    let settings = "id = \"edge-1\"\nrole = \"edge\"\nidentity_dir = \"i\"\nstate_dir = \"s\"\n\
                    [ops]\nlisten = \"127.0.0.1:0\"\n";
    let route = "[[route]]\ndevice = \"mon-1\"\nprotocol = \"hl7\"\nlisten = \"10.3.0.7:2575\"\n\
                 transparent = true\nfrom = [\"10.1.0.2\"]\ncore = \"127.0.0.1:7200\"\n\
                 core_id = \"core-1\"\nservice = \"lab\"\n";
    for (contents, found) in [
        (settings.to_owned(), "needs no firewall rules"),
        (
            format!("{settings}{route}"),
            "10.1.0.2/32 . 10.3.0.7 . 2575",
        ),
    ] {
        std::fs::write(&config, contents).unwrap();
        let printed = ward(&["gateway", "rules", "--config", text(&config)]);
        assert!(printed.status.success(), "{printed:?}");
        let script = String::from_utf8(printed.stdout).unwrap();
        assert!(script.contains(found), "{script}");
    }
    std::fs::write(&config, settings.replace("edge\"", "middle\"")).unwrap();
    let refusal = ward(&["gateway", "rules", "--config", text(&config)]);
    assert_eq!(refused(&refusal), "INVALID_ARGUMENT");
}

#[test]
#[ignore = "ci: real processes"]
fn a_cluster_is_created_once_and_its_folders_are_printed() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("node");
    let init = ["init", "--host", "127.0.0.1", "--out", text(&home)];
    let made = ward(&init);
    assert!(made.status.success(), "{made:?}");
    let stdout = String::from_utf8(made.stdout).unwrap();
    assert!(stdout.contains("Keep a copy of the root seal"), "{stdout}");
    let seal = std::fs::read(home.join("seal/root")).unwrap();
    let endpoints = std::fs::read_to_string(home.join("operator/endpoints.toml")).unwrap();
    assert!(endpoints.contains("127.0.0.1:7100"), "{endpoints}");
    // Again: the same cluster, nothing is recreated.
    let again = ward(&init);
    assert!(again.status.success(), "{again:?}");
    assert_eq!(std::fs::read(home.join("seal/root")).unwrap(), seal);
    // For another operator it is refused.
    let other = dir.path().join("other");
    let taken = ward(&[&init[..], &["--operator-out", text(&other)]].concat());
    assert_eq!(refused(&taken), "ALREADY_INITIALISED");
}

#[test]
#[ignore = "ci: real processes"]
fn an_invalid_token_is_refused_before_any_file_is_made() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("new");
    let hash = "ab".repeat(32);
    let enroll = ward(&[
        "enroll",
        "--endpoint",
        "127.0.0.1:1",
        "--ca-sha256",
        &hash,
        "--token",
        "wardj1.x",
        "--out",
        text(&out),
    ]);
    assert_eq!(refused(&enroll), "TOKEN_INVALID");
    assert!(!out.exists());
}
