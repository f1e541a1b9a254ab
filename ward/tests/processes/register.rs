//! The register of what must stay: holds by case, a shorter retention, and former archives.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use common::time::{DAY_MS, rfc3339_or_unknown};
use serde_json::{Value, json};

use crate::archive::{listed, message, send_messages};
use crate::archive_completeness::warnings;
use crate::harness::{Stack, WARD, files_below, free_address, wait_for};
use crate::policies::entered;
use crate::released::Process;
use crate::servers::Server;
use crate::typing::{assert_prints, assert_refused};
use crate::wall_clock::{Offset, WallClock};

/// A site whose monitor has sent one message.
pub(crate) struct Site {
    pub(crate) stack: Stack,
    pub(crate) monitor: SocketAddr,
    _server: Server,
}

impl Site {
    pub(crate) fn start(clock: Option<WallClock>) -> Self {
        let server = Server::hl7();
        let monitor = free_address();
        let route = format!("mon-1:hl7@{monitor}={}", server.address);
        let mut stack = Stack::new(&["--nodes", "1", "--route", &route]);
        if let Some(clock) = clock {
            stack.set_clock(clock.fixed_at_start());
        }
        stack.start();

        send_messages(monitor, &[message(1)]);
        wait_for("both objects", || (listed(&stack).len() == 2).then_some(()));
        Self {
            stack,
            monitor,
            _server: server,
        }
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.stack.dir().join(name).to_str().unwrap().to_owned()
    }

    pub(crate) fn register(&self) -> Value {
        self.stack.json(&["archive", "register"])
    }

    fn edit_settings(&self, edit: impl FnOnce(String) -> String) {
        let path = self.path("core/gateway.toml");
        std::fs::write(&path, edit(std::fs::read_to_string(&path).unwrap())).unwrap();
    }

    /// Runs `ward archive` in the core's folder, without an identity.
    fn locally(&self, verb: &str, reason: &str) -> std::process::Output {
        let [nobody, archive] = ["nobody", "core/archive"].map(|name| self.path(name));
        let options = ["--data-dir", &nobody, "--archive-dir", &archive];
        self.stack.ward(
            &[
                &options[..],
                &["archive", verb, "mon-1", "--reason", reason],
            ]
            .concat(),
        )
    }

    fn restart_with(&mut self, edit: impl FnOnce(String) -> String) {
        self.stack.stop();
        self.edit_settings(edit);
        self.stack.start();
    }

    pub(crate) fn wait_for_census(&self) {
        wait_for("the census", || {
            let census = self.stack.json(&["key", "census", "device/mon-1"]);
            (census["keys"][0]["versions"][0]["data_keys"].as_u64()? > 0).then_some(())
        });
    }

    fn wait_for_status(&self, text: &str, is_there: bool) {
        wait_for(text, || {
            let status = assert_prints(self.stack.ward(&["cluster", "status"]), &[]);
            (status.contains(text) == is_there).then_some(())
        });
    }

    /// Waits until register and folder have these cases.
    fn wait_for_cases(&self, expected: &[&str]) {
        wait_for("the cases", || {
            let has_them = |mut answer: Value| {
                let holds = answer["holds"].take();
                let mut cases: Vec<_> = holds
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|it| it["reason"].as_str().unwrap())
                    .collect();
                cases.sort_unstable();
                cases == expected
            };
            (has_them(self.register()) && has_them(self.stack.json(&["archive", "stats"])))
                .then_some(())
        });
    }

    fn restart_on_day(&mut self, day: u64) {
        self.stack.stop();
        self.stack
            .clock()
            .set(Offset::Ahead(Duration::from_hours(day * 24)));
        self.stack.start();
        self.stack.json(&["cluster", "confirm-time"]);
    }

    /// Moves the archive to `former`, and starts with an empty one. Returns the name of the former.
    fn replace_archive(&mut self) -> String {
        self.wait_for_census();
        self.stack.stop();
        std::fs::rename(self.path("core/archive"), self.path("former")).unwrap();
        self.stack.json(&[
            "store",
            "accept",
            "archive",
            "--config",
            &self.path("core/gateway.toml"),
        ]);
        self.stack.start();

        self.wait_for_archive("former")
    }

    pub(crate) fn wait_for_archive(&self, state: &str) -> String {
        wait_for(state, || {
            let archives = self.register()["archives"].take();
            let found = archives
                .as_array()?
                .iter()
                .find(|it| it["state"] == state)?;
            Some(found["name"].as_str()?.to_owned())
        })
    }

    pub(crate) fn adopt(&mut self, folder: &str) {
        let table = format!("\n[[archive.adopt]]\ndir = {:?}\n", self.path(folder));
        self.restart_with(|text| text + &table);
    }

    /// What `ward gateway VERB` prints for the core.
    fn gateway(&self, verb: &str) -> String {
        let config = self.path("core/gateway.toml");
        let output = self.stack.ward(&["gateway", verb, "--config", &config]);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    /// Waits until `--check` of one area passes or fails, and prints this text.
    pub(crate) fn wait_for_check(&self, area: &str, passes: bool, text: &str) {
        wait_for(&format!("{area} to pass ({passes}) with {text:?}"), || {
            let check = ["cluster", "status", "--check", "--only", area];
            let output = self.stack.ward(&check);
            let has_text = String::from_utf8_lossy(&output.stdout).contains(text);
            (has_text && output.status.success() == passes).then_some(())
        });
    }

    fn destroy_first_version(&self, more: &[&str]) -> std::process::Output {
        let destroy = ["key", "destroy", "device/mon-1", "--version", "1"];
        self.stack.ward(&[&destroy[..], more].concat())
    }

    fn destruction(&self) -> Value {
        self.stack.json(&["key", "destruction", "device/mon-1"])[0].take()
    }
}

#[test]
#[ignore = "ci: real processes"]
fn cases_are_held_and_released_one_by_one_with_or_without_an_identity() {
    let site = Site::start(None);
    site.stack
        .json(&["archive", "hold", "mon-1", "--reason", "a"]);
    // A case that is ordered again is listed once, and one release ends it.
    for case in ["a", "b", "b", "c"] {
        assert_prints(site.locally("hold", case), &["nothing of mon-1"]);
    }
    site.wait_for_cases(&["a", "b", "c"]);
    assert_refused(
        &site.locally("release", "closed"),
        "INVALID_ARGUMENT",
        "\"b\"",
    );

    assert_prints(site.locally("release", "a"), &["still held for b and c"]);
    site.wait_for_cases(&["b", "c"]);

    // An operator on another host has no folder.
    let bob = entered(&site.stack, "operator", "bob");
    let as_bob = |verb, case| {
        let bob = bob.to_str().unwrap();
        site.stack.ward(&[
            "--data-dir",
            bob,
            "archive",
            verb,
            "mon-1",
            "--reason",
            case,
        ])
    };
    assert_prints(as_bob("release", "b"), &["still held for c"]);
    assert_refused(&as_bob("release", "b"), "INVALID_ARGUMENT", "\"c\"");
    assert_prints(as_bob("hold", "d"), &["nothing of mon-1"]);
    site.wait_for_cases(&["c", "d"]);

    assert_prints(as_bob("release", "c"), &["the case \"c\" has ended"]);
    assert_prints(as_bob("release", "other"), &["the case \"d\" has ended"]);
}

/// The rule for destruction that `ward harden` has stored since 0.3.0.
const TWO_PEOPLE: &str = r#"
@id("two-people")
forbid (principal, action == Ward::Action::"DeleteBackup", resource) unless { context.approved };
"#;

#[test]
#[ignore = "ci: real processes"]
fn where_deleting_takes_two_people_so_does_a_release() {
    let site = Site::start(None);
    let bob = entered(&site.stack, "operator", "bob");
    let as_bob = |verb: &[&str]| {
        site.stack
            .ward(&[&["--data-dir", bob.to_str().unwrap()], verb].concat())
    };
    std::fs::write(site.path("two.cedar"), TWO_PEOPLE).unwrap();
    site.stack.json(&["policy", "put", &site.path("two.cedar")]);
    site.stack
        .json(&["archive", "hold", "mon-1", "--reason", "a"]);

    assert_prints(site.locally("release", "a"), &[]);
    site.wait_for_cases(&["a"]);

    let release = ["archive", "release", "mon-1", "--reason", "closed"];
    assert_refused(&as_bob(&release), "APPROVAL_REQUIRED", "ward approve");
    let waiting = site.stack.json(&["approval", "list"]);
    site.stack
        .json(&["approve", waiting[0]["id"].as_str().unwrap(), "--yes"]);
    assert_prints(as_bob(&release), &[]);
    site.wait_for_cases(&[]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_shorter_retention_is_announced_and_waits_until_an_operator_insists() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut site = Site::start(Some(clock));
    site.replace_archive();
    site.adopt("former");
    site.wait_for_archive("adopted");
    send_messages(site.monitor, &[message(2)]);
    wait_for("both objects", || {
        (listed(&site.stack).len() == 2).then_some(())
    });
    site.restart_on_day(40);

    site.edit_settings(|text| text.replace("\n[archive]\n", "\n[archive]\nkeep_days = 30\n"));
    let announced = "deletes 4 records (mon-1: 4) from";
    let diff = site.stack.ward(&[
        "gateway",
        "diff",
        "--config",
        &site.path("core/gateway.toml"),
    ]);
    assert!(
        String::from_utf8_lossy(&diff.stderr).contains(announced),
        "{diff:?}"
    );

    site.restart_on_day(41);
    site.wait_for_status(announced, true);
    site.wait_for_check("ledgers", false, announced);
    site.wait_for_check("quorum", true, "");
    assert_eq!(listed(&site.stack).len(), 2);

    site.stack.json(&["archive", "apply-retention", "core"]);
    wait_for("the deletion", || {
        (site.stack.json(&["archive", "stats"])["deleted"]["objects"] == 2).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn a_former_archive_retains_its_version_until_it_is_adopted_and_rewrapped() {
    let Some(clock) = WallClock::find() else {
        return;
    };
    let mut site = Site::start(Some(clock));
    let object = listed(&site.stack)[0]["object_id"]
        .as_str()
        .unwrap()
        .to_owned();
    let former = site.replace_archive();
    assert_prints(site.stack.ward(&["cluster", "status"]), &[&former]);

    let rewrap = ["key", "rewrap", "device/mon-1", "--watch"];
    site.stack.json(&["key", "rotate", "device/mon-1"]);
    assert_eq!(site.stack.ward(&rewrap).status.code(), Some(1));
    assert_prints(
        site.destroy_first_version(&["--in", "7d", "--force"]),
        &[&former],
    );

    site.restart_on_day(8);
    wait_for("the postponement", || {
        let postponed = site.stack.json(&["cluster", "status"])["postponed"].to_string();
        postponed.contains(&former).then_some(())
    });
    assert_prints(site.destroy_first_version(&["--cancel"]), &[]);
    site.stack
        .json(&["key", "enable", "device/mon-1", "--version", "1"]);

    let adopt = format!("\n[[archive.adopt]]\ndir = {:?}\n", site.path("former"));
    site.edit_settings(|text| text + &adopt);
    site.restart_on_day(8);
    assert_eq!(site.wait_for_archive("adopted"), former);
    send_messages(site.monitor, &[message(2)]);
    assert_eq!(site.stack.json(&rewrap)["not_reached"], json!([]));

    assert_prints(site.destroy_first_version(&["--in", "7d", "--force"]), &[]);
    site.restart_on_day(16);
    wait_for("the destruction", || {
        (site.destruction()["stage"] != "scheduled").then_some(())
    });
    let get = [
        "--archive-dir",
        &site.path("former"),
        "archive",
        "get",
        &object,
    ];
    assert_prints(site.stack.ward(&get), &["MSH|"]);
    check_period_of_adopted(&site);
}

/// Readers need it for the time of its writer, whatever its adopter has reported since.
fn check_period_of_adopted(site: &Site) {
    let list = format!("archive list --archive-dir {}", site.path("core/archive"));
    assert!(warnings(&site.stack, &list).contains("the adopted archive"));

    let later = rfc3339_or_unknown(sys::clock::wall_ms() + 2 * DAY_MS);
    let printed = warnings(&site.stack, &format!("{list} --from {later}"));
    assert!(!printed.contains("adopted"), "{printed}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_loss_must_be_named_and_passes_no_hold() {
    let mut site = Site::start(None);
    site.stack
        .json(&["archive", "hold", "mon-1", "--reason", "a"]);
    let former = site.replace_archive();
    site.wait_for_cases(&["a"]);
    site.wait_for_status("core now writes its folder", true);
    assert_prints(
        site.stack.ward(&["archive", "register"]),
        &["gives up only what the folder lacks"],
    );
    site.stack.json(&["key", "rotate", "device/mon-1"]);

    let census = site.stack.json(&["key", "census", "device/mon-1"]);
    let counts = &census["keys"][0]["versions"][0];
    assert!(counts["gateways"].to_string().contains(&former), "{census}");
    let lose =
        |count: &str| site.destroy_first_version(&["--in", "7d", "--force", "--lose", count]);
    assert_refused(&lose("999"), "CONFLICT", "--lose");

    let only_the_hold = || {
        let postponed = site.destruction()["postponed"].take();
        (postponed[0].as_str()?.contains("legal hold") && postponed[1].is_null()).then_some(())
    };
    wait_for("the count of the new archive", || {
        let census = site.stack.json(&["key", "census", "device/mon-1"]);
        let count = census["keys"][0]["versions"][0]["data_keys"].to_string();
        let is_whole = census["archives"]
            .as_array()?
            .iter()
            .all(|it| it["known"] == true);
        (is_whole && lose(&count).status.success()).then_some(())
    });
    assert!(only_the_hold().is_some(), "{}", site.destruction());

    assert_prints(site.destroy_first_version(&["--cancel"]), &[]);
    assert_prints(
        site.destroy_first_version(&["--in", "7d", "--force"]),
        &[&former],
    );
    let declare = |name| {
        site.stack
            .ward(&["archive", "declare-lost", name, "--reason", "burnt"])
    };
    assert_refused(&declare("core"), "CONFLICT", "writes this archive");
    assert_prints(declare(&former), &["declared lost"]);
    assert!(only_the_hold().is_some(), "{}", site.destruction());
    assert!(site.stack.json(&["cluster", "status"])["former_archives"].is_null());
}

#[test]
#[ignore = "ci: real processes"]
fn the_status_names_a_shorter_retention_that_deletes_nothing_yet() {
    let mut site = Site::start(None);
    wait_for("the first schedule", || {
        site.register()["archives"][0]["retention"]
            .as_object()
            .map(drop)
    });

    site.restart_with(|text| text.replace("\n[archive]\n", "\n[archive]\nkeep_days = 365\n"));
    site.wait_for_status(
        "a shorter retention waits in core: for ever, and 365 days",
        true,
    );
    site.wait_for_check("ledgers", true, "365 days from");
}

#[test]
#[ignore = "ci: real processes"]
fn the_archive_of_a_core_that_stops_archiving_is_former() {
    let mut site = Site::start(None);
    site.wait_for_census();
    site.stack.stop();
    site.edit_settings(|text| text.replace("mode = \"on\"", "mode = \"off\""));
    let [_node, _core] = [("node-1", "node"), ("core", "gateway")]
        .map(|(id, verb)| Process::start(&site.stack, id, verb, WARD.as_ref()));

    let former = site.wait_for_archive("former");
    site.wait_for_status(&former, true);
    site.wait_for_census();
    site.stack
        .json(&["archive", "declare-lost", &former, "--reason", "wiped"]);
}

#[test]
#[ignore = "ci: real processes"]
fn lost_files_of_an_adopted_archive_are_named_until_their_loss_is_accepted() {
    let mut site = Site::start(None);
    let former = site.replace_archive();
    let files = files_below(site.path("former").as_ref());
    for side_car in files
        .iter()
        .filter(|it| it.extension() == Some("keys".as_ref()))
    {
        std::fs::remove_file(side_car).unwrap();
    }

    site.adopt("former");
    site.wait_for_status("ARCHIVE_DAMAGED", true);
    let config = site.path("core/gateway.toml");
    let status = site.stack.ward(&["gateway", "status", "--config", &config]);
    assert!(
        String::from_utf8_lossy(&status.stdout).contains("in the adopted folder"),
        "{status:?}"
    );

    let table = "[[archive.adopt]]\n";
    site.restart_with(|text| text.replace(table, &format!("{table}accept_loss = true\n")));
    wait_for("a census without damage", || {
        let archives = site.stack.json(&["key", "census"])["archives"].take();
        let adopted = archives
            .as_array()?
            .iter()
            .find(|it| it["gateway"] == *former)?;
        (adopted["damaged_side_cars"] == 0).then_some(())
    });
    site.wait_for_status("ARCHIVE_DAMAGED", false);
}

#[test]
#[ignore = "ci: real processes"]
fn the_time_that_a_lost_core_had_not_copied_is_named_and_becomes_a_gap() {
    let mut site = Site::start(None);
    let [copy, adopted] = ["copy", "adopted"].map(|name| site.path(name));
    let store = format!("\n[archive.store]\nfolder = {copy:?}\nreserve_gib = 0\n");
    std::fs::create_dir(&copy).unwrap();
    site.restart_with(|text| text + &store);

    let read = |site: &Site, dir: &str, verb: &str| {
        let output = site.stack.ward(&["--archive-dir", dir, "archive", verb]);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let wait_until_read = |site: &Site, dir: &str, verb: &str, text: &str| {
        wait_for(text, || read(site, dir, verb).contains(text).then_some(()));
    };
    wait_until_read(&site, &copy, "list", "mon-1");
    send_messages(site.monitor, &[message(2)]);

    site.edit_settings(|text| text.replace(&store, ""));
    site.replace_archive();
    assert!(read(&site, &copy, "list").contains("may never have been copied"));

    copy_folder(&copy, &adopted);
    let adopt = format!(
        "\n[[archive.adopt]]\ndir = {adopted:?}\naccept_loss = true\n\
         store = {{folder = {copy:?}, reserve_gib = 0}}\n"
    );
    site.restart_with(|text| text + &adopt);
    wait_until_read(&site, &adopted, "gaps", "unclean-stop");

    site.restart_with(|text| text);
    site.wait_for_check("ledgers", true, "");
    let gaps = read(&site, &adopted, "gaps");
    assert_eq!(gaps.matches("unclean-stop").count(), 1, "{gaps}");
}

#[test]
#[ignore = "ci: real processes"]
fn an_adoption_that_fails_is_a_fault_for_as_long_as_it_does() {
    let mut site = Site::start(None);
    site.replace_archive();
    site.adopt("former");
    site.wait_for_archive("adopted");
    let [former, away] = ["former", "away"].map(|name| site.path(name));
    let wait_for_fault = |site: &Site, sentence| {
        site.wait_for_check("ledgers", false, "ADOPTION_FAILED");
        wait_for(sentence, || {
            site.gateway("status").contains(sentence).then_some(())
        });
    };

    std::fs::rename(&former, &away).unwrap();
    wait_for_fault(&site, "its ledger has vanished");
    std::fs::rename(&away, &former).unwrap();
    site.wait_for_check("ledgers", true, "");

    site.restart_with(|text| text.replace(&former, &away));
    wait_for_fault(&site, "it has no ledger");
    assert!(site.gateway("--check").contains("so it is not adopted"));

    site.stack.stop();
    copy_folder(&site.path("core/archive"), &away);
    site.stack.start();
    wait_for_fault(&site, "core still writes this archive");
}

/// Replaces the folder `to`.
pub(crate) fn copy_folder(from: &str, to: &str) {
    drop(std::fs::remove_dir_all(to));
    let copied = Command::new("cp").args(["-a", from, to]).status();
    assert!(copied.unwrap().success());
}

#[test]
#[ignore = "ci: real processes"]
fn a_period_for_an_unknown_device_is_named_until_its_id_is_corrected() {
    let mut site = Site::start(None);
    site.restart_with(|text| {
        text.replace("\n[archive]\n", "\n[archive]\nkeep_days = 30\n")
            + "\n[[archive.device]]\nid = \"mon1\"\nkeep_days = 3650\n"
    });
    let named = "\"mon1\": no such device; did you mean mon-1?";
    site.wait_for_status(named, true);
    site.wait_for_check("ledgers", false, named);
    site.wait_for_check("quorum", true, "");
    assert_prints(site.stack.ward(&["archive", "register"]), &[named]);

    for verb in ["--check", "diff"] {
        let printed = site.gateway(verb);
        assert!(printed.contains("did you mean mon-1?"), "{verb}: {printed}");
    }

    // The device that was meant now retains its records for longer, which risks none.
    site.restart_with(|text| text.replace("keep_days = 30\n", "keep_days = 7300\n"));
    site.wait_for_check("ledgers", true, named);
    site.wait_for_status(named, true);

    site.restart_with(|text| text.replace("\"mon1\"", "\"mon-1\""));
    site.wait_for_status("no such device", false);

    site.stack.json(&["device", "retire", "mon-1"]);
    assert_eq!(site.register()["archives"][0]["notes"], json!([]));
    site.wait_for_status("no such device", false);
}

#[test]
#[ignore = "ci: real processes"]
fn each_command_that_makes_archived_records_unreadable_warns() {
    let site = Site::start(None);
    site.wait_for_census();
    site.stack.json(&["key", "rotate", "device/mon-1"]);

    for (command, expected) in [
        ("edit device/mon-1 --minimum-decrypt 2", true),
        ("edit device/mon-1 --minimum-decrypt 1", false),
        ("disable device/mon-1 --version 1", true),
        ("destroy device/mon-1 --version 1 --in 7d --force", true),
    ] {
        let arguments: Vec<_> = ["key"].into_iter().chain(command.split(' ')).collect();
        let output = site.stack.ward(&arguments);
        let warns = String::from_utf8_lossy(&output.stderr).contains("unreadable at once");
        assert!(output.status.success(), "{command}: {output:?}");
        assert_eq!(warns, expected, "{command}: {output:?}");
    }
}
