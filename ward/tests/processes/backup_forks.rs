//! Several clusters and one folder of backups: forks and practice restores.

use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};

use crate::backup_site::{Site, key_names, start, start_later, until_postponed, until_saved};
use crate::harness::{WARD, files_below, wait_for};
use crate::nodes::Nodes;
use crate::typing::{PseudoTerminal, assert_prints, assert_refused, new_shares, with_lines};
use crate::wall_clock::WallClock;

/// The resources of the changes that a restore with `--output json` has undone.
fn undone(output: &Output) -> Vec<Value> {
    assert!(output.status.success(), "{output:?}");
    let restored: Value = serde_json::from_slice(&output.stdout).unwrap();
    let changes = restored["undone"]["changes"].as_array().unwrap().iter();
    changes.map(|it| it["resource"].clone()).collect()
}

/// Both clusters have the key `common`, and one of their own. The one for a test has written last.
fn forked_site() -> Site {
    let mut site = Site::start();
    site.add_key(&site.real, "common");

    let mut test = site.spare_host(101);
    assert_prints(site.restore(&test, 101, ""), &["generation 2"]);
    site.schedule(&test.config(101));
    start(&mut test, 101);
    until_saved(&test);

    site.add_key(&site.real, "real");
    site.real.stop(1);
    site.add_key(&test, "test");
    test.stop(101);
    site
}

#[test]
#[ignore = "ci: real processes"]
fn a_fork_is_restored_only_by_choice_and_the_other_branch_is_named() {
    let site = forked_site();
    let mut host = site.spare_host(201);

    for options in ["", "--allow-older", "--practice"] {
        let refused = site.restore(&host, 201, options);
        assert_refused(&refused, "CONFLICT", "generation 1 has backups from");
        assert_refused(&refused, "CONFLICT", "--from-generation");
    }
    let unknown = site.restore(&host, 201, "--from-generation 7");
    assert_refused(&unknown, "INVALID_ARGUMENT", "generation 7");

    let other = site.spare_host(PRACTICE_NODE);
    let options = "--practice --from-generation 2 --output json";
    assert_eq!(
        undone(&site.restore(&other, PRACTICE_NODE, options)),
        ["real"]
    );

    let restored = site.restore(&host, 201, "--from-generation 1 --output json");
    assert_eq!(undone(&restored), ["test"]);
    let account = std::fs::read_to_string(host.text("node-201/undone.txt")).unwrap();
    assert!(
        account.contains("lacks changes of generation 2"),
        "{account}"
    );

    site.schedule(&host.config(201));
    start(&mut host, 201);
    assert_eq!(key_names(&host), ["common", "real"]);

    // That choice holds for later restores.
    until_saved(&host);
    host.stop(201);
    let next = site.spare_host(301);
    assert_prints(site.restore(&next, 301, ""), &["generation 4", "2 keys"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_person_at_a_terminal_is_asked_for_the_branch() {
    let site = forked_site();
    let host = site.spare_host(201);

    for (typed, code, expected) in [
        ("\n", 1, "nothing was restored"),
        ("1\n", 0, "lacks changes of generation 2"),
    ] {
        let line = site.restore_line(&host, 201, "");
        let Some(mut terminal) = PseudoTerminal::run(&host, &line) else {
            return;
        };
        terminal.until("generation 2 has backups from");
        terminal.until("have used: ");
        terminal.send(typed);

        let printed = terminal.finish(code);
        assert!(printed.contains(expected), "{printed}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_practice_cluster_leaves_the_share_alone_and_cancels_a_destruction() {
    let mut site = Site::start();
    site.real.json(&["key", "add", "k"]);
    let ciphertext = with_lines(&site.real, &["encrypt", "--key", "k"], &["report"]).stdout;
    site.real
        .json(&["key", "destroy", "k", "--in", "7d", "--force"]);
    let collector = crate::harness::free_address().to_string();
    site.real.json(&["collector", "register", &collector]);
    until_saved(&site.real);
    site.real.stop(1);
    let before = site.files();

    let mut host = site.spare_host(PRACTICE_NODE);
    assert_prints(
        site.restore(&host, PRACTICE_NODE, "--practice"),
        &[
            "practice cluster",
            "1 pending destruction",
            "  k, scheduled by",
        ],
    );
    start(&mut host, PRACTICE_NODE);
    check_releases_nothing_in_a_folder(&host);
    check_calls_no_collector(&host);
    assert_prints(
        host.ward(&["cluster", "status"]),
        &["is a practice cluster"],
    );
    assert_eq!(host.json(&["backup", "list"]), json!([]));

    host.json(&["key", "destroy", "k", "--cancel"]);
    host.json(&["key", "enable", "k"]);
    let file = host.text("ciphertext");
    std::fs::write(&file, ciphertext).unwrap();
    let mut decrypt = std::process::Command::new(WARD);
    decrypt.arg("decrypt").env("WARD_HOME", host.operator());
    let decrypted = decrypt.stdin(std::fs::File::open(file).unwrap()).output();
    assert_prints(decrypted.unwrap(), &["report"]);

    let joined = host.enroll();
    let saved = host.text("saved.wbk");
    host.json(&["backup", "save", &saved]);
    host.stop(PRACTICE_NODE);
    check_releases_nothing_in_a_folder(&host);
    for number in [PRACTICE_NODE, joined] {
        let config = host.config(number);
        site.schedule(&config);
        let printed = host.refused(number, Path::new(WARD));
        assert!(printed.contains("remove [backup]"), "{printed}");

        let config = config.to_str().unwrap();
        for command in [&["store", "accept", "backups"][..], &["node", "--check"]] {
            let output = host.ward(&[command, &["--config", config]].concat());
            let printed = [output.stdout, output.stderr].concat();
            assert!(!output.status.success());
            assert!(String::from_utf8_lossy(&printed).contains("practice cluster"));
        }
    }
    assert!(site.files() == before);

    // Its backup is not taken for the newest, also if somebody puts it there.
    std::fs::copy(saved, site.share.path().join("saved.wbk")).unwrap();
    let real = site.spare_host(101);
    let restored = site.restore(&real, 101, "");
    assert_prints(restored, &["generation 2 ", "1 pending destruction"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_fork_begins_at_the_restore_and_not_at_its_first_backup() {
    let mut site = Site::start();
    let mut test = site.spare_host(101);
    assert_prints(site.restore(&test, 101, ""), &["generation 2"]);
    site.add_key(&site.real, "real");
    site.real.stop(1);

    start(&mut test, 101);
    for name in ["a", "b", "c"] {
        test.json(&["key", "add", name]);
    }
    test.stop(101);
    site.schedule(&test.config(101));
    start(&mut test, 101);
    until_saved(&test);
    test.stop(101);

    let host = site.spare_host(201);
    assert_refused(&site.restore(&host, 201, ""), "CONFLICT", "side by side");
}

#[test]
#[ignore = "ci: real processes"]
fn a_cluster_that_ran_on_without_a_change_is_a_branch() {
    let mut site = Site::start();
    let mut test = site.spare_host(101);
    assert_prints(site.restore(&test, 101, ""), &["generation 2"]);
    site.schedule(&test.config(101));
    start(&mut test, 101);
    site.add_key(&test, "test");
    test.stop(101);

    wait_for("the mark of the real cluster", || {
        let is_mark = |path: &PathBuf| path.to_string_lossy().ends_with("generation-1-beside-2");
        files_below(site.share.path())
            .iter()
            .any(is_mark)
            .then_some(())
    });
    site.real.kill(1);

    let host = site.spare_host(201);
    let refused = site.restore(&host, 201, "");
    assert_refused(&refused, "CONFLICT", "still ran after generation 2");

    let config = site.real.config(1);
    let copy = host.text("copy");
    host.json(&[
        "backup",
        "download",
        "--config",
        config.to_str().unwrap(),
        "--out",
        &copy,
    ]);
    let line = site
        .restore_line(&host, 201, "")
        .replace(site.folder(), &copy);
    let refused = host.ward(&Vec::from_iter(line.split_whitespace()));
    assert_refused(&refused, "CONFLICT", "still ran after generation 2");

    let restored = site.restore(&host, 201, "--from-generation 1 --output json");
    assert_eq!(undone(&restored), ["test"]);
}

#[test]
#[ignore = "ci: real processes"]
fn the_backups_of_an_earlier_generation_expire_only_without_a_fork() {
    for is_fork in [true, false] {
        let Some(clock) = WallClock::find() else {
            return;
        };
        let mut site = Site::start();
        if !is_fork {
            site.real.kill(1);
        }
        let mut later = site.spare_host(101);
        assert_prints(site.restore(&later, 101, ""), &["generation 2"]);
        if is_fork {
            site.add_key(&site.real, "real");
            site.real.kill(1);
        }
        let mut earlier = files_below(site.share.path());
        earlier.retain(|path| {
            path.extension()
                .is_some_and(|it| it == "wbk" || it == "wbi")
        });

        site.schedule(&later.config(101));
        let settings = std::fs::read_to_string(later.config(101)).unwrap();
        std::fs::write(later.config(101), settings + "retention_days = 1\n").unwrap();
        start(&mut later, 101);
        until_saved(&later);
        later.stop(101);
        start_later(&mut later, 101, clock, 2);

        if is_fork {
            until_postponed(&later, "the expiry of backups", "side by side");
            assert!(earlier.iter().all(|path| path.exists()));
        } else {
            wait_for("the expiry", || {
                earlier.iter().all(|path| !path.exists()).then_some(())
            });
        }
    }
}

#[test]
fn the_status_warns_until_a_backup_opens_without_the_nodes() {
    let nodes = Nodes::of(1);
    let warning = || {
        let status = nodes.status().unwrap();
        let mut all = status["warnings"].as_array().unwrap().iter();
        let found = all.find(|it| it["id"] == "no-backup-opens")?;
        found["remedy"].as_str().map(str::to_owned)
    };

    nodes.json(&["backup", "save", &nodes.text("a.wbk")]);
    assert!(warning().unwrap().contains("seal add shares"));

    new_shares(&nodes, &["add"]);
    assert!(warning().unwrap().contains("backup save"));

    nodes.json(&["backup", "save", &nodes.text("b.wbk")]);
    assert_eq!(warning(), None);
}

#[test]
#[ignore = "ci: real processes"]
fn the_check_passes_while_a_change_waits_for_the_next_increment() {
    let mut site = Site::start();
    site.real.stop(1);
    let settings = std::fs::read_to_string(site.real.config(1)).unwrap();
    let slower = settings.replace("increment_seconds = 1", "increment_seconds = 30");
    std::fs::write(site.real.config(1), slower).unwrap();
    start(&mut site.real, 1);

    let check = ["cluster", "status", "--check", "--only", "backups"];
    let mut number = 0;
    let mut make_change = || {
        number += 1;
        let id = format!("app-{number}");
        site.real.enroll_app(&id, 1, Path::new(WARD));
    };
    let has_unsaved_change = |status: &Value| status["backups"]["unsaved_changes"] != 0;

    // Before its first round, a leader has no evidence that an increment will follow. Without an
    // unsaved change the check passes then too, so it would not show that this round has ended.
    wait_for("the first round", || {
        make_change();
        let output = site
            .real
            .ward(&[&["--output", "json"], &check[..]].concat());
        let status = serde_json::from_slice(&output.stdout).ok()?;
        (output.status.success() && has_unsaved_change(&status)).then_some(())
    });

    // From now on each check must pass. An increment may come between the change and the check.
    wait_for("a check with an unsaved change", || {
        make_change();
        has_unsaved_change(&site.real.json(&check)).then_some(())
    });
}

/// The first node of a practice cluster.
const PRACTICE_NODE: u64 = 900_001;

fn check_calls_no_collector(practice: &Nodes) {
    for command in [
        ["device", "list"],
        ["finding", "list"],
        ["collector", "events"],
    ] {
        let output = practice.ward(&command);
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(
            notes.contains("a practice cluster has no collector"),
            "{notes}"
        );
        assert_eq!(output.status.success(), command[0] == "device", "{notes}");
    }
}

fn check_releases_nothing_in_a_folder(practice: &Nodes) {
    let folder = practice.text("archive");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(format!("{folder}/lock"), "").unwrap();

    let release = ["archive", "release", "mon-1", "--reason", "drill"];
    let output = practice.ward(&[&["--archive-dir", &folder], &release[..]].concat());
    assert_refused(&output, "INVALID_ARGUMENT", "of a practice cluster");
}
