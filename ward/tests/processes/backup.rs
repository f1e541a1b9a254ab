//! `ward backup …`, `ward init --restore` and `ward endpoints edit`.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::full_disk::SmallDisk;
use crate::harness::{Stack, WARD, files_below, refused, wait_for};
use crate::nodes::Nodes;
use crate::typing::{assert_prints, assert_refused, mistyped, new_shares, with_lines};

fn backups(nodes: &Nodes) -> Vec<Value> {
    serde_json::from_value(nodes.json(&["backup", "list"])).unwrap()
}

fn key_names(nodes: &Nodes) -> Vec<String> {
    let keys = nodes.json(&["key", "list"]);
    let keys = keys.as_array().unwrap().iter();
    keys.map(|it| it["name"].as_str().unwrap().into()).collect()
}

#[test]
fn a_backup_is_saved_verified_and_deleted() {
    let nodes = Nodes::of(1);
    nodes.json(&["key", "create", "k"]);
    let ([one, two, three], _) = new_shares(&nodes, &["add"]);
    let status = |nodes: &Nodes| nodes.ward(&["cluster", "status"]);
    assert_prints(status(&nodes), &["healthy; ", "warning: none is verified"]);
    let file = nodes.text("a.wbk");
    let save = ["backup", "save", &file];
    let summary = ["1 key, 0 devices", "opens with: file seal, 2 of 3 shares"];
    assert_prints(
        nodes.ward(&save),
        &[summary[0], summary[1], "segments are not included"],
    );
    let bytes = std::fs::read(&file).unwrap();
    assert_refused(&nodes.ward(&save), "INVALID_ARGUMENT", "is not replaced");
    assert_eq!(std::fs::read(&file).unwrap(), bytes);
    assert_prints(nodes.ward(&["backup", "inspect", &file]), &summary);
    assert_prints(status(&nodes), &["warning: none is verified"]);

    let by_shares = ["backup", "verify", &file, "--shares"];
    for (lines, problem) in [
        (&[&*one][..], "1 of 2"),
        (&[&one, &one], "already"),
        (&[&one, &mistyped(&two)], "mistyped"),
    ] {
        assert_refused(
            &with_lines(&nodes, &by_shares, lines),
            "INVALID_ARGUMENT",
            problem,
        );
    }
    let verified = with_lines(&nodes, &by_shares, &[&three, &one]);
    assert_prints(
        verified,
        &["signed by the cluster, whole; ", "sample keys open"],
    );
    assert_prints(
        status(&nodes),
        &["the newest verified one is", "0 changes in no backup"],
    );
    let config = nodes.config(1);
    let verified = nodes.json(&[
        "backup",
        "verify",
        &file,
        "--config",
        config.to_str().unwrap(),
    ]);
    assert_eq!(verified["recorded"], true);

    let listed = &backups(&nodes)[0];
    let delete = ["backup", "delete", listed["backup_id"].as_str().unwrap()];
    assert_prints(
        nodes.ward(&["backup", "list"]),
        &[delete[2], &file, "by hand"],
    );
    assert_prints(nodes.ward(&delete), &["is deleted"]);
    assert!(!Path::new(&file).exists());
    assert_refused(&nodes.ward(&delete), "INVALID_ARGUMENT", "ward backup list");
}

#[test]
#[ignore = "ci: real processes"]
fn a_stale_backup_needs_no_quorum_and_is_verified_without_a_cluster() {
    let mut nodes = Nodes::of(2);
    let file = nodes.text("a.wbk");
    let seal = nodes.text("seal");
    let save = ["backup", "save", &file, "--stale"];
    assert_refused(&nodes.ward(&save), "CONFLICT", "without --stale");
    nodes.kill(2);
    let saved = wait_for("the loss of the quorum", || {
        Some(nodes.ward(&save)).filter(|output| output.status.success())
    });
    assert_prints(saved, &["it may lack the newest writes"]);
    let page = nodes.ready_page(1).unwrap();
    assert!(
        page.contains(" 503 ") && page.contains("no leader"),
        "{page}"
    );
    nodes.kill(1);
    let offline = nodes.ward(&["backup", "verify", &file, "--seal", &seal]);
    assert_prints(offline, &["whole", "not recorded"]);

    // The restored cluster lists it by its path, and so can delete it.
    let mut new = Nodes::unfounded();
    new.plan(101);
    std::fs::copy(&seal, new.text("seal")).unwrap();
    let home = new.text("node-101");
    let operator = new.text("operator");
    new.json(&[
        "init",
        "--restore",
        &file,
        "--out",
        &home,
        "--operator-out",
        &operator,
    ]);
    new.start(101, Path::new(WARD));
    new.until_healthy(1, 0);
    let listed = backups(&new).remove(0);
    assert_eq!(listed["location"], file);
    new.json(&["backup", "delete", listed["backup_id"].as_str().unwrap()]);
    assert!(!Path::new(&file).exists());
}

#[test]
#[ignore = "ci: real processes"]
fn cut_changed_newer_and_foreign_backups_are_refused() {
    let nodes = Nodes::of(1);
    let other = Nodes::of(1);
    let file = nodes.text("a.wbk");
    let seal = nodes.text("seal");
    let out = nodes.text("restored");
    nodes.json(&["backup", "save", &file]);
    let whole = std::fs::read(&file).unwrap();
    let changed = |at: usize| {
        let mut bytes = whole.clone();
        bytes[at] ^= 0x40;
        bytes
    };
    let bad = nodes.text("bad.wbk");
    let verify = ["backup", "verify", &bad, "--seal", &seal];
    let restore = [
        "init",
        "--restore",
        &bad,
        "--seal",
        &seal,
        "--out",
        &out,
        "--host",
        "127.0.0.1",
    ];
    for (bytes, reason) in [
        (Vec::new(), "INVALID_ARGUMENT"),
        (whole[..whole.len() / 2].to_vec(), "VERIFY_FAILED"),
        (whole[..whole.len() - 1].to_vec(), "VERIFY_FAILED"),
        ([&whole[..], b"x"].concat(), "VERIFY_FAILED"),
        (changed(whole.len() / 2), "VERIFY_FAILED"),
        (changed(whole.len() - 10), "VERIFY_FAILED"),
        (changed(VERSION_OFFSET), "VERSION_NEWER"),
    ] {
        std::fs::write(&bad, &bytes).unwrap();
        for verb in [&["backup", "inspect", &bad][..], &verify, &restore] {
            assert_eq!(refused(&nodes.ward(verb)), reason, "{verb:?}");
        }
    }
    assert!(!Path::new(&out).join("identity.toml").exists());

    std::fs::write(&bad, &whole).unwrap();
    for verb in [&["backup", "inspect", &bad][..], &verify] {
        assert_refused(&other.ward(verb), "CERTIFICATE_FOREIGN", "another cluster");
        // Without an identity there is nothing to compare with.
        let alone = other.ward(&[verb, &["--data-dir", &other.text("nothing")]].concat());
        assert_prints(alone, &["not compared"]);
    }
    let wrong_seal = nodes.ward(&["backup", "verify", &file, "--seal", &other.text("seal")]);
    assert_refused(&wrong_seal, "OPEN_FAILED", "does not open with this seal");
    let ([one, two, _], _) = new_shares(&other, &["add"]);
    let by_shares = ["backup", "verify", &file, "--shares"];
    let no_shares = with_lines(&nodes, &by_shares, &[&one, &two]);
    assert_refused(&no_shares, "INVALID_ARGUMENT", "no shares open");
    assert_eq!(backups(&nodes)[0]["verified"], Value::Null);
}

/// Where a backup has the version of its format.
const VERSION_OFFSET: usize = 7;

#[test]
#[ignore = "ci: real processes"]
fn a_full_disk_leaves_no_file_and_no_listed_backup() {
    let nodes = Nodes::of(1);
    let dir = PathBuf::from(nodes.text("small"));
    let Some(disk) = SmallDisk::mount(dir.clone()) else {
        return;
    };
    let filler = disk.fill();
    let save = ["backup", "save", &nodes.text("small/a.wbk")];
    assert_refused(&nodes.ward(&save), "STORAGE_FULL", "free some space");
    assert_eq!(files_below(&dir), std::slice::from_ref(&filler));
    assert_eq!(backups(&nodes), [] as [Value; 0]);
    std::fs::remove_file(filler).unwrap();
    nodes.json(&save);
}

#[test]
fn a_cluster_is_restored_by_shares_and_its_identities_continue() {
    let mut former = Nodes::of(1);
    former.json(&["key", "create", "k"]);
    let ([one, two, _], _) = new_shares(&former, &["add"]);
    let ciphertext = with_lines(&former, &["encrypt", "--key", "k"], &["secret"]).stdout;
    std::fs::create_dir(former.text("nas")).unwrap();
    let older = former.text("nas/a.wbk");
    let newer = former.text("nas/b.wbk");
    former.json(&["backup", "save", &older]);
    former.json(&["key", "create", "later"]);
    former.json(&["backup", "save", &newer]);
    former.stop(1);

    let mut nodes = Nodes::unfounded();
    nodes.plan(101);
    let home = nodes.text("node-101");
    let operator = nodes.text("operator");
    let out = [
        "--shares",
        "--operator=rescuer",
        "--out",
        &home,
        "--operator-out",
        &operator,
    ];
    let init = [&["init", "--restore", &older], &out[..]].concat();
    assert_refused(
        &with_lines(&nodes, &init, &[&one, &two]),
        "CONFLICT",
        "--allow-older",
    );
    let restore = [&["backup", "restore", &older, "--allow-older"], &out[..]].concat();
    assert_refused(
        &with_lines(&nodes, &restore, &[&one]),
        "INVALID_ARGUMENT",
        "1 of 2",
    );
    let restored = with_lines(&nodes, &restore, &[&two, &one]);
    assert_prints(
        restored,
        &["generation 2", "node-101", "ward endpoints edit"],
    );
    assert_refused(&nodes.ward(&restore), "ALREADY_INITIALISED", "a new --out");
    nodes.start(101, Path::new(WARD));
    nodes.until_healthy(1, 0);
    assert_prints(
        nodes.ward(&["cluster", "status"]),
        &[", generation 2, leader node-101"],
    );
    assert_eq!(key_names(&nodes), ["k"]);

    let address = nodes.status().unwrap()["nodes"][0]["address"].clone();
    let set = ["endpoints", "set", address.as_str().unwrap()];
    assert_prints(former.ward(&set), &["now calls node-101 at"]);
    let file = former.text("ciphertext");
    std::fs::write(&file, ciphertext).unwrap();
    let mut decrypt = std::process::Command::new(WARD);
    decrypt.arg("decrypt").env("WARD_HOME", former.operator());
    let decrypted = decrypt.stdin(std::fs::File::open(file).unwrap()).output();
    assert_prints(decrypted.unwrap(), &["secret"]);
}

#[test]
#[ignore = "ci: real processes"]
fn an_interrupted_restore_is_repeated_as_a_later_generation() {
    let nodes = Nodes::of(1);
    let file = nodes.text("a.wbk");
    let seal = nodes.text("seal");
    let out = nodes.text("out");
    nodes.json(&["backup", "save", &file]);
    let restore = [
        "backup",
        "restore",
        &file,
        "--out",
        &out,
        "--host",
        "127.0.0.1",
    ];
    assert_refused(&nodes.ward(&restore), "OPEN_FAILED", "use --shares");
    let restore = [&restore[..], &["--seal", &seal]].concat();
    let first = nodes.json(&[&restore[..], &["--generation", "5"]].concat());
    assert_eq!(
        (&first["generation"], &first["seal"]),
        (&json!(5), &json!(seal))
    );
    // As after a power cut just before the operator's certificate was stored.
    std::fs::remove_dir_all(nodes.text("out/operator")).unwrap();
    std::fs::write(nodes.text("out/restoring"), "").unwrap();
    assert_eq!(nodes.json(&restore)["generation"], 6);
}

#[test]
#[ignore = "ci: real processes"]
fn scheduled_backups_are_downloaded_and_restored_with_their_increments() {
    let target = tempfile::tempdir().unwrap();
    save_download_and_restore(&format!("folder = \"{}\"", target.path().display()));
}

#[test]
#[ignore = "ci: real processes"]
fn neither_a_shorter_copy_nor_a_removed_backup_counts_as_verified() {
    let mut nodes = Nodes::of(1);
    let target = tempfile::tempdir().unwrap();
    nodes.stop(1);
    let settings = std::fs::read_to_string(nodes.config(1)).unwrap();
    let folder = target.path().display();
    let backup = format!("[backup]\nincrement_seconds = 1\nfolder = \"{folder}\"\n");
    std::fs::write(nodes.config(1), settings + &backup).unwrap();
    nodes.start(1, Path::new(WARD));
    let until_saved = || {
        wait_for("every change to be in a backup", || {
            (nodes.status()?["backups"]["unsaved_changes"] == 0).then_some(())
        });
    };
    until_saved();
    nodes.json(&["key", "create", "in-an-increment"]);
    until_saved();
    let list = || nodes.json(&["backup", "list"]);
    let file = list()[0]["location"].take();
    let copy = nodes.text("copy.wbk");
    let file = file.as_str().unwrap();
    let seal = nodes.text("seal");
    std::fs::copy(file, &copy).unwrap();
    for (path, is_recorded) in [(&*copy, false), (file, true)] {
        let verified = nodes.json(&["backup", "verify", path, "--seal", &seal]);
        assert_eq!(verified["recorded"], is_recorded, "{verified}");
    }
    std::fs::remove_file(file).unwrap();
    wait_for("another backup", || {
        list()[1]["verified"].is_string().then_some(())
    });
    assert!(list()[0]["verified"].is_null());
}

/// `target` is the lines of `[backup]` that name it.
pub(crate) fn save_download_and_restore(target: &str) {
    let mut former = Nodes::of(1);
    let metric = |nodes: &Nodes, name: &str| -> Option<f64> {
        nodes
            .metric(1, &format!("ward_backup_{name}"))?
            .parse()
            .ok()
    };
    let age = wait_for("the metrics", || metric(&former, "verified_age_seconds"));
    assert!(age.is_infinite() && metric(&former, "unsaved_changes") > Some(0.0));
    former.stop(1);
    let config = former.config(1);
    let settings = std::fs::read_to_string(&config).unwrap();
    let backup = format!("[backup]\nincrement_seconds = 1\n{target}\n");
    std::fs::write(&config, settings + &backup).unwrap();
    former.start(1, Path::new(WARD));
    let until_saved = |nodes: &Nodes| {
        wait_for("every change to be in a verified backup", || {
            let status = nodes.status()?["backups"].take();
            (status["verified_through"].is_string() && status["unsaved_changes"] == 0).then_some(())
        });
    };
    until_saved(&former);
    former.json(&["key", "create", "after-the-full-backup"]);
    until_saved(&former);
    assert!(metric(&former, "verified_age_seconds").is_some_and(f64::is_finite));
    let others = ["unsaved_changes", "failing"].map(|name| metric(&former, name));
    assert_eq!(others, [Some(0.0); 2]);
    former.stop(1);
    let copy = former.text("copy");
    let download = [
        "backup",
        "download",
        "--config",
        config.to_str().unwrap(),
        "--out",
        &copy,
    ];
    assert_prints(former.ward(&download), &["ward init --restore"]);
    check_download_of_nothing_fails(&former);

    let mut nodes = Nodes::unfounded();
    nodes.plan(101);
    std::fs::copy(former.text("seal"), nodes.text("seal")).unwrap();
    let home = nodes.text("node-101");
    let operator = nodes.text("operator");
    let restore = [
        "init",
        "--restore",
        &copy,
        "--out",
        &home,
        "--operator-out",
        &operator,
    ];
    assert_eq!(nodes.json(&restore)["generation"], 2);
    nodes.start(101, Path::new(WARD));
    assert_eq!(key_names(&nodes), ["after-the-full-backup"]);
}

#[test]
#[ignore = "ci: real processes"]
fn endpoints_are_set_only_to_nodes_of_the_same_cluster() {
    let nodes = Nodes::of(1);
    let mut other = Nodes::of(1);
    let address_of = |nodes: &Nodes| {
        let address = nodes.status().unwrap()["nodes"][0]["address"].take();
        address.as_str().unwrap().to_owned()
    };
    let own = address_of(&nodes);
    let foreign = address_of(&other);
    let set = |addresses: &[&str]| nodes.ward(&[&["endpoints", "set"], addresses].concat());
    assert_refused(
        &set(&[&foreign]),
        "CERTIFICATE_FOREIGN",
        "nothing was changed",
    );
    other.stop(1);
    assert_refused(&set(&[&foreign]), "UNAVAILABLE", "N=HOST:PORT");
    assert_refused(&set(&[&own, &own]), "INVALID_ARGUMENT", "twice");
    assert_prints(set(&[&format!("7={foreign}")]), &["node-7"]);
    let listed = nodes.json(&["endpoints", "set", &foreign, &own])["endpoints"].take();
    assert_eq!(listed, json!([{"node_id": 1, "api": own}]));
    nodes.json(&["key", "list"]);
}

#[test]
#[ignore = "ci: real processes"]
fn an_archive_without_a_store_is_named_and_a_gateway_gets_endpoints() {
    let stack = Stack::up(&["--nodes", "1"]);
    let status = wait_for("the core's report", || {
        let status = stack.json(&["cluster", "status"]);
        (status["backups"]["archives_without_store"] == json!(["core"])).then_some(status)
    });
    let file = stack.dir().join("a.wbk");
    let saved = stack.ward(&["backup", "save", file.to_str().unwrap()]);
    assert_prints(saved, &["warning: no store holds the archive of core"]);
    let address = status["nodes"][0]["address"].as_str().unwrap();
    let config = stack.dir().join("edge/gateway.toml");
    let set = stack.ward(&[
        "endpoints",
        "set",
        address,
        "--config",
        config.to_str().unwrap(),
    ]);
    assert_prints(set, &["edge/identity now calls node-1"]);
    let set = |config: &str| {
        let config = stack.dir().join(config);
        stack.ward(&[
            "endpoints",
            "set",
            address,
            "--config",
            config.to_str().unwrap(),
        ])
    };
    assert_prints(
        set("collector/collector.toml"),
        &["collector", "now calls node-1"],
    );
    assert_refused(&set("node-1/node.toml"), "INVALID_ARGUMENT", "--data-dir");
}

fn check_download_of_nothing_fails(nodes: &Nodes) {
    let empty = nodes.text("empty");
    let no_backups = nodes.text("empty.toml");
    std::fs::create_dir(&empty).unwrap();
    let settings = std::fs::read_to_string(nodes.config(1)).unwrap();
    let settings = settings.split_once("[backup]").unwrap().0;
    std::fs::write(
        &no_backups,
        format!("{settings}[backup]\nfolder = '{empty}'\n"),
    )
    .unwrap();
    let nothing = nodes.ward(&[
        "backup",
        "download",
        "--config",
        &no_backups,
        "--out",
        &empty,
    ]);
    assert!(String::from_utf8_lossy(&nothing.stderr).contains("nothing was copied"));
    assert!(!nothing.status.success());
}
