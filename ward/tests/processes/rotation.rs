//! Keys that the cluster rotates by period, under clocks that are moved, and one that is wrong.

use std::path::Path;
use std::time::Duration;

use rustix::process::{Signal, kill_process};
use serde_json::Value;

use crate::harness::{Stack, WARD, files_below, wait_for};
use crate::nodes::Nodes;
use crate::wall_clock::{Offset, WallClock};

const HOUR: Duration = Duration::from_secs(60 * 60);

fn leader(stack: &Stack) -> Option<u64> {
    let status = stack.ward(&["--output", "json", "cluster", "status"]);
    let status: Value = serde_json::from_slice(&status.stdout).ok()?;
    status["leader"].as_u64()
}

fn primary(stack: &Stack, key: &str) -> u64 {
    let described = stack.json(&["key", "describe", key]);
    described["primary_version"].as_u64().unwrap()
}

fn wait_for_version(stack: &Stack, key: &str, version: u64) {
    wait_for(key, || {
        let described = stack.ward(&["--output", "json", "key", "describe", key]);
        let described: Value = serde_json::from_slice(&described.stdout).ok()?;
        (described["primary_version"] == version).then_some(())
    });
}

/// Enables a key that is then due: its rotation shows that the leader has checked for due keys.
fn wait_for_rotation_check(stack: &Stack, key: &str) {
    let before = primary(stack, key);
    stack.json(&["key", "enable", key]);
    wait_for_version(stack, key, before + 1);
}

/// How many periodic rotations the audit logs contain.
fn recorded(stack: &Stack) -> usize {
    let logs = files_below(&stack.dir()).into_iter().filter(|file| {
        let extension = file.extension();
        extension.is_some_and(|it| it == "jsonl")
    });
    let lines = logs.map(|log| std::fs::read_to_string(log).unwrap());
    // An attempt that has failed is recorded too, without a version.
    let is_rotation = |line: &&str| line.contains("by=period") && line.contains("\"key_version\"");
    let count = |text: String| text.lines().filter(is_rotation).count();
    lines.map(count).sum()
}

#[test]
#[ignore = "ci: real processes"]
fn keys_are_rotated_once_a_period_also_when_the_leader_is_killed() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut stack = Stack::new(&["--nodes", "3"]);
    stack.set_clock(clock);
    stack.start();
    let names: Vec<_> = (1..=5).map(|n| format!("k{n}")).collect();
    for name in &names {
        let made = stack.json(&["key", "create", name, "--rotate-every", "1h"]);
        assert_eq!(made["rotation"]["every_s"], 3_600);
        assert_eq!(made["rotation"]["last"], Value::Null);
        assert_eq!(made["rotation"]["overdue"], false);
    }
    for name in ["off-1", "off-2"] {
        stack.json(&[
            "key",
            "create",
            name,
            "--type",
            "ed25519",
            "--rotate-every",
            "1h",
        ]);
        stack.json(&["key", "disable", name]);
    }
    stack.json(&["key", "create", "slow", "--rotate-every", "90d"]);
    stack.json(&["key", "create", "never", "--rotate-every", "1h"]);
    let never = stack.json(&["key", "set-rotation", "never", "--never"]);
    assert_eq!(never["rotation"], Value::Null);

    stack.clock().set(Offset::Ahead(2 * HOUR));
    for name in &names {
        wait_for_version(&stack, name, 2);
    }
    wait_for_rotation_check(&stack, "off-1");
    let text = stack.ward(&["key", "describe", "k1"]);
    let text = String::from_utf8(text.stdout).unwrap();
    assert!(text.contains("rotation         every 1h, next "), "{text}");
    assert!(!text.contains("last never"), "{text}");
    let off = stack.ward(&["key", "describe", "off-2"]);
    let off = String::from_utf8(off.stdout).unwrap();
    assert!(off.contains("waits until the key is enabled"), "{off}");
    wait_for("six audit records", || {
        (recorded(&stack) >= 6).then_some(())
    });
    assert_eq!(recorded(&stack), 6);

    // The next period begins while there is no leader.
    let former = leader(&stack).unwrap();
    stack.clock().set(Offset::Ahead(4 * HOUR));
    wait_for("the first one", || {
        let rotated = |name: &String| primary(&stack, name) == 3;
        names.iter().any(rotated).then_some(())
    });
    let pid = stack.pid(&format!("node-{former}")).unwrap();
    kill_process(pid, Signal::KILL).unwrap();
    for name in &names {
        wait_for_version(&stack, name, 3);
    }
    wait_for_rotation_check(&stack, "off-2");
    for name in &names {
        assert_eq!(primary(&stack, name), 3, "{name}");
    }
    for (name, versions) in [("off-1", 3), ("off-2", 2), ("slow", 1), ("never", 1)] {
        assert_eq!(primary(&stack, name), versions, "{name}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn one_clock_that_is_wrong_rotates_nothing_before_its_time() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut stack = Stack::new(&["--nodes", "3"]);
    stack.set_clock(clock.fixed_at_start());
    stack.start();
    for name in ["due-1", "due-2"] {
        stack.json(&["key", "create", name, "--rotate-every", "1h"]);
        stack.json(&["key", "disable", name]);
    }
    stack.json(&["key", "create", "not-due", "--rotate-every", "6h"]);
    // Two clocks are right; the third is ahead, but not enough to cause a leadership transfer.
    for (name, hours) in [("node-1", 2), ("node-2", 2), ("node-3", 7)] {
        let log = stack.dir().join(format!("log/{name}.log"));
        let starts = || {
            let text = std::fs::read_to_string(&log).unwrap();
            text.matches("the node is ready").count()
        };
        let before = starts();
        stack.clock().set(Offset::Ahead(hours * HOUR));
        kill_process(stack.pid(name).unwrap(), Signal::KILL).unwrap();
        // It has read its clock by then.
        wait_for(name, || (starts() > before).then_some(()));
    }
    wait_for("the node that is ahead to lead", || {
        let moved = stack.ward(&["cluster", "transfer", "--to", "3"]);
        (moved.status.success() && leader(&stack) == Some(3)).then_some(())
    });
    wait_for_rotation_check(&stack, "due-1");
    wait_for_rotation_check(&stack, "due-2");
    assert_eq!(leader(&stack), Some(3));
    assert_eq!(primary(&stack, "not-due"), 1);
    // Periods begin at the majority's time, two hours ahead, and end before the one of six hours.
    stack.json(&["key", "create", "made-now", "--rotate-every", "1h"]);
    let next = |key: &str| {
        let described = stack.json(&["key", "describe", key]);
        described["rotation"]["next"].as_str().unwrap().to_owned()
    };
    let later = next("not-due");
    for key in ["due-1", "due-2", "made-now"] {
        assert!(next(key) < later, "{key} {} {later}", next(key));
    }
}

#[test]
#[ignore = "ci: real processes"]
fn without_the_backup_target_a_rotation_warns_and_one_by_period_is_postponed() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut nodes = Nodes::of(1);
    nodes.json(&["key", "create", "by-period", "--rotate-every", "1h"]);
    nodes.json(&["key", "create", "by-hand"]);
    let config = nodes.config(1);
    let [target, away] = ["nas", "away"].map(|it| nodes.text(it));
    std::fs::create_dir(&target).unwrap();
    let backup = format!("\n[backup]\nfolder = \"{target}\"\n");
    std::fs::write(&config, std::fs::read_to_string(&config).unwrap() + &backup).unwrap();
    nodes.stop(1);
    nodes.clock = Some(clock);
    nodes.start(1, Path::new(WARD));
    let primary = || nodes.json(&["key", "describe", "by-period"])["primary_version"].take();
    let status = || String::from_utf8(nodes.ward(&["cluster", "status"]).stdout).unwrap();
    wait_for("a backup", || {
        status().contains(" 0 changes in no backup").then_some(())
    });

    std::fs::rename(&target, &away).unwrap();
    nodes.clock.as_ref().unwrap().set(Offset::Ahead(2 * HOUR));
    wait_for("the warning in the log", || {
        nodes
            .log(1)
            .contains("rotation by period is postponed")
            .then_some(())
    });
    let rotated = nodes.ward(&["key", "rotate", "by-hand"]);
    assert!(rotated.status.success());
    assert!(String::from_utf8_lossy(&rotated.stderr).contains("no backup has it yet"));
    assert!(status().contains("no backup has the newest version of by-hand\n"));
    for command in [["key", "create", "new"], ["device", "enroll", "pump-1"]] {
        let made = nodes.ward(&command);
        let notes = String::from_utf8_lossy(&made.stderr);
        assert!(made.status.success(), "{notes}");
        assert_eq!(notes.matches("no backup has it yet").count(), 1, "{notes}");
    }
    let made = nodes.json(&["key", "create", "other"]);
    assert_eq!(made["backup_warning"]["cause"], "target_failing");
    let job = nodes.json(&["key", "rewrap", "by-hand"]);
    assert_eq!(job["not_reached"][0]["kind"], "applications");
    assert_eq!(primary(), 1);
    std::fs::rename(&away, &target).unwrap();
    wait_for("the rotation", || (primary() == 2).then_some(()));

    // The next version is dated before the newest backup, which lacks it all the same.
    wait_for("its backup", || {
        status().contains(" 0 changes in no backup").then_some(())
    });
    std::fs::rename(&target, &away).unwrap();
    nodes.clock.as_ref().unwrap().set(Offset::Behind(2 * HOUR));
    wait_for("the correction of the time", || {
        nodes.log(1).contains("is set back").then_some(())
    });
    assert!(nodes.ward(&["key", "rotate", "by-hand"]).status.success());
    assert!(status().contains("no backup has the newest version of by-hand\n"));

    // By this host's clock, a policy that such a cluster dates has ended already.
    let file = nodes.text("pause.cedar");
    let text = r#"@id("pause") forbid (principal, action == Ward::Action::"Connect", resource);"#;
    std::fs::write(&file, text).unwrap();
    let put = nodes.ward(&["policy", "put", &file, "--for", "1h"]);
    let notes = String::from_utf8_lossy(&put.stderr);
    assert!(notes.contains("or is not in force at all"), "{notes}");
}
