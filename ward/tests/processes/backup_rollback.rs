//! Nodes that were put back to an older copy, and nodes that cannot rule that out.

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::backup_site::{Site, key_names, start, start_later, until_postponed, until_saved};
use crate::harness::{WARD, files_below, wait_for};
use crate::nodes::Nodes;
use crate::typing::{assert_prints, assert_refused};
use crate::wall_clock::WallClock;

impl Site {
    fn unmount(&self) {
        std::fs::rename(self.share.path(), self.real.text("unmounted")).unwrap();
    }

    fn mount(&self) {
        std::fs::rename(self.real.text("unmounted"), self.share.path()).unwrap();
    }

    fn accept_empty_share(&self) {
        std::fs::create_dir(self.share.path()).unwrap();
        let config = self.real.config(1);
        let config = config.to_str().unwrap();
        self.real
            .json(&["store", "accept", "backups", "--config", config]);
    }

    fn assert_refuses(&self, line: &str, reason: &str, text: &str) {
        let output = self.real.ward(&Vec::from_iter(line.split(' ')));
        assert_refused(&output, reason, text);
    }

    fn run(&self, lines: &[&str]) {
        for line in lines {
            self.real.json(&Vec::from_iter(line.split(' ')));
        }
    }

    /// The key `k` and the secret `s` end in seven days.
    fn schedule_deletions(&self) {
        self.run(&[
            "key add k",
            "key destroy k --in 7d --force",
            "secret add s --generate",
            "secret remove s",
        ]);
    }

    /// Waits until both of those deletions are postponed, and the destruction for this cause alone.
    fn until_deletions_wait(&self, why: &str) {
        until_postponed(&self.real, "the destruction of k", why);
        until_postponed(&self.real, "versions of secrets", why);

        wait_for("the only obstacle", || {
            let destruction = self.real.json(&["key", "destruction", "k"])[0].take();
            assert_eq!(destruction["stage"], "scheduled");
            let obstacles = destruction["postponed"].as_array()?;
            (obstacles.len() == 1 && obstacles[0].as_str()?.contains(why)).then_some(())
        });
    }

    /// Makes changes that only the share retains. The node is stopped afterwards.
    fn lose(&mut self, changes: &[&str]) {
        self.real.stop(1);
        let snapshot = Snapshot::of(&self.real, 1);

        start(&mut self.real, 1);
        self.run(changes);
        until_saved(&self.real);
        self.real.stop(1);
        snapshot.put_back();
    }
}

/// The files of a stopped node.
struct Snapshot {
    home: PathBuf,
    files: Vec<(PathBuf, Vec<u8>)>,
}

impl Snapshot {
    fn of(nodes: &Nodes, number: u64) -> Self {
        let home = PathBuf::from(nodes.text(&format!("node-{number}")));
        let copy = |path: PathBuf| (path.clone(), std::fs::read(path).unwrap());
        let regular = files_below(&home).into_iter().filter(|it| it.is_file());
        let files = regular.map(copy).collect();
        Self { home, files }
    }

    fn put_back(self) {
        for path in files_below(&self.home) {
            std::fs::remove_file(path).unwrap();
        }
        for (path, bytes) in self.files {
            sys::file::write_atomic(&path, &bytes, 0o600).unwrap();
        }
    }
}

fn until_rollback_is_reported(nodes: &Nodes) {
    wait_for("backups to fail", || {
        let status = nodes.status()?;
        let failure = status["backups"]["failure"].as_str()?;
        failure.contains("put back to an older copy").then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_that_was_put_back_stops_writing_to_the_backups_that_have_its_lost_keys() {
    let mut site = Site::start();
    site.real.stop(1);
    let snapshot = Snapshot::of(&site.real, 1);

    start(&mut site.real, 1);
    site.add_key(&site.real, "lost");
    site.real.stop(1);
    snapshot.put_back();

    // The second start has more changes than the backups.
    for names in [["a", "b"], ["c", "d"]] {
        start(&mut site.real, 1);
        until_rollback_is_reported(&site.real);
        for name in names {
            site.real.json(&["key", "add", name]);
        }
        site.real.stop(1);
    }

    let mut host = site.spare_host(101);
    assert_prints(site.restore(&host, 101, ""), &["generation 2"]);
    start(&mut host, 101);
    assert_eq!(key_names(&host), ["lost"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_rollback_is_found_after_more_changes_than_were_lost() {
    let mut site = Site::start();
    site.lose(&["key add lost"]);
    site.unmount();

    for name in ["a", "b"] {
        start(&mut site.real, 1);
        site.real.json(&["key", "add", name]);
        let by_hand = site.real.text(&format!("{name}.backup"));
        site.real.json(&["backup", "save", &by_hand]);
        site.real.stop(1);
    }

    site.mount();
    start(&mut site.real, 1);
    until_rollback_is_reported(&site.real);

    // Once it has the highest index, a restore of the folder would take this one.
    site.run(&["key add c", "key add d", "key add e"]);
    site.run(&[&format!("backup save {}/by-hand.wbk", site.folder())]);
    site.real.stop(1);
    let refused = site.restore(&site.spare_host(101), 101, "");
    assert_refused(&refused, "CONFLICT", "after its nodes were put back");
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_that_has_lost_only_audit_records_says_so() {
    let mut site = Site::start();
    site.real.stop(1);
    let snapshot = Snapshot::of(&site.real, 1);

    let share = site.share.path().to_owned();
    let parts = || {
        let files = files_below(&share).into_iter();
        let is_part = |path: &PathBuf| path.extension().is_some_and(|it| it == "jsonl");
        files.filter(is_part).count()
    };
    let before = parts();
    start(&mut site.real, 1);

    // The first may have only what the snapshot has too.
    wait_for("two further parts", || {
        site.run(&["key list"]);
        (parts() >= before + 2).then_some(())
    });
    site.real.stop(1);
    snapshot.put_back();

    site.real.start(1, Path::new(WARD));
    wait_for("the node's fault", || {
        let output = site.real.ward(&["cluster", "status"]);
        let status = String::from_utf8_lossy(&output.stdout);
        status.contains("this node's log lacks").then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_rollback_of_three_nodes_stops_every_later_leader_and_every_copy_of_an_audit_log() {
    let mut site = Site::of(3);
    let all = [1, 2, 3];
    let ward = Path::new(WARD);
    let snapshots = all.map(|number| {
        site.real.kill(number);
        Snapshot::of(&site.real, number)
    });

    for number in all {
        site.real.start(number, ward);
    }
    site.real.until_healthy(3, 1);
    site.add_key(&site.real, "lost");
    for (number, snapshot) in all.into_iter().zip(snapshots) {
        site.real.kill(number);
        snapshot.put_back();
    }
    let files = site.files();

    // The third node starts when the cluster has more changes than the backups.
    site.real.start(1, ward);
    site.real.start(2, ward);
    until_rollback_is_reported(&site.real);
    for name in ["a", "b", "c"] {
        site.real.json(&["key", "add", name]);
    }
    site.real.start(3, ward);
    site.real.until_healthy(3, 1);

    for number in all {
        wait_for("a refused copy of the audit log", || {
            let log = site.real.log(number);
            log.contains("put back to an older copy").then_some(())
        });
    }
    site.real.json(&["cluster", "transfer", "--to", "3"]);
    until_rollback_is_reported(&site.real);

    let is_copy = |path: &Path| {
        path.extension()
            .is_some_and(|it| it == "jsonl" || it == "wbi")
    };
    let mut written = site.files();
    written.retain(|file| is_copy(&file.0) && !files.contains(file));
    assert!(written.is_empty(), "{}", written[0].0.display());
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_that_was_put_back_destroys_and_rotates_nothing() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut site = Site::start();
    site.schedule_deletions();
    site.run(&["key add other"]);
    site.lose(&[
        "key destroy k --cancel",
        "secret undelete s",
        "key rotate other",
    ]);

    start_later(&mut site.real, 1, clock, 8);
    site.until_deletions_wait("put back");

    let rotated = site.real.ward(&["key", "rotate", "other"]);
    assert_refused(&rotated, "CONFLICT", "put back");
    site.real.json(&["key", "destroy", "k", "--cancel"]);
    site.real.json(&["secret", "undelete", "s"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_that_was_put_back_deletes_nothing_before_its_share_is_mounted() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut site = Site::start();
    site.schedule_deletions();
    site.run(&["key add by-period --rotate-every 1d"]);
    site.lose(&[
        "key destroy k --cancel",
        "key enable k",
        "secret undelete s",
        "key rotate by-period",
    ]);

    site.unmount();
    start_later(&mut site.real, 1, clock, 8);
    site.until_deletions_wait(TARGET_UNREAD);
    site.assert_refuses("secret erase s --yes", "UNAVAILABLE", TARGET_UNREAD);

    site.mount();
    site.until_deletions_wait("put back");
    site.assert_refuses("secret erase s --yes", "CONFLICT", "put back");
    let key = site.real.json(&["key", "show", "by-period"]);
    assert_eq!(key["primary_version"], 1);
    site.run(&["key destroy k --cancel", "secret undelete s"]);
}

#[test]
#[ignore = "ci: real processes"]
fn only_deletions_wait_for_a_share_until_it_is_mounted_replaced_or_unused() {
    let unschedule = |site: &mut Site| {
        site.real.stop(1);
        let settings = std::fs::read_to_string(site.real.config(1)).unwrap();
        let (without_backups, _) = settings.split_once("[backup]").unwrap();
        std::fs::write(site.real.config(1), without_backups).unwrap();
        start(&mut site.real, 1);
    };
    let remedies: [fn(&mut Site); 3] = [
        |site| site.mount(),
        |site| site.accept_empty_share(),
        unschedule,
    ];

    for remedy in remedies {
        let Some(clock) = WallClock::find() else {
            return;
        };
        let mut site = Site::start();
        site.schedule_deletions();
        site.real.stop(1);

        site.unmount();
        start_later(&mut site.real, 1, clock, 8);
        site.until_deletions_wait(TARGET_UNREAD);
        site.run(&["key add new", "key rotate new", "device add pump-1"]);

        remedy(&mut site);
        wait_for("the destruction and the erasure", || {
            let stage = site.real.json(&["key", "destruction", "k"])[0]["stage"].take();
            let deleted = site.real.json(&["secret", "list", "--deleted"]);
            (stage != "scheduled" && deleted == json!([])).then_some(())
        });
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_that_was_put_back_reuses_no_number_of_a_version() {
    let mut site = Site::start();
    site.run(&[
        "key add k",
        "key add signing --type ed25519",
        "secret add s --generate",
        "device add pump-1",
        "device revoke pump-1",
    ]);
    let versions = [
        ("device add pump-1 --anew", "under another id"),
        ("secret rotate s", "outside Ward"),
        ("secret add new --generate", "outside Ward"),
        ("key rotate k", "disable a stolen key"),
        ("key rotate signing", "disable a stolen key"),
    ];
    site.lose(&versions.map(|(line, _)| line));

    start(&mut site.real, 1);
    until_rollback_is_reported(&site.real);
    for (line, advice) in versions {
        site.assert_refuses(line, "CONFLICT", "put back");
        site.assert_refuses(line, "CONFLICT", advice);
    }

    // What devices and people need meanwhile.
    site.run(&[
        "device add pump-2",
        "key disable k",
        "key add other",
        "secret show s",
        "token add bob --role administrator",
    ]);

    site.unmount();
    site.accept_empty_share();
    until_saved(&site.real);
    site.run(&["device add pump-1 --anew", "secret rotate s"]);
}

const TARGET_UNREAD: &str = "has not read the target of backups";
