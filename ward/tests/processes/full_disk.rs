//! A file system that is really full: what cannot be stored is refused with a remedy, devices are
//! still served, and everything works again once there is space.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::{Signal, kill_process};
use serde_json::Value;
use sys::disk::Space;

use crate::archive::{listed, send_messages};
use crate::console::api::Console;
use crate::harness::{Stack, files_below, free_address, refused, skip, succeeded, wait_for};
use crate::readiness::{address, until_printed, until_served};
use crate::routes::{json_of, run};
use crate::servers::{Server, mllp};

/// A file system of its own, small and in memory; unmounted when dropped.
pub(crate) struct SmallDisk(PathBuf);

impl SmallDisk {
    /// None where it cannot be mounted; the test is then skipped.
    pub(crate) fn mount(at: PathBuf) -> Option<Self> {
        std::fs::create_dir_all(&at).unwrap();
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=64m,nr_inodes=2000", "ward-test"]);
        if mount.arg(&at).status().is_ok_and(|status| status.success()) {
            return Some(Self(at));
        }
        skip("a full disk (only root can mount one)");
        None
    }

    /// Writes a file until nothing more fits.
    pub(crate) fn fill(&self) -> PathBuf {
        let path = self.0.join("filler");
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(&path)
            .unwrap();
        for chunk in [vec![0; 64 * 1024], vec![0; 64]] {
            let error = loop {
                if let Err(error) = file.write_all(&chunk) {
                    break error;
                }
            };
            assert_eq!(error.kind(), ErrorKind::StorageFull);
        }
        path
    }

    fn space(&self) -> Space {
        Space::of(&self.0).unwrap()
    }

    /// Writes a file that leaves so many bytes free.
    fn leave(&self, free_bytes: u64) -> PathBuf {
        let path = self.0.join("filler");
        let bytes = usize::try_from(self.space().free_bytes - free_bytes).unwrap();
        std::fs::write(&path, vec![0; bytes]).unwrap();
        path
    }

    /// Creates empty files until no inode is left, and returns their folder.
    pub(crate) fn use_all_inodes(&self) -> PathBuf {
        let dir = self.0.join("empty-files");
        std::fs::create_dir(&dir).unwrap();
        let full = (0..).find_map(|number: u32| File::create(dir.join(number.to_string())).err());
        assert_eq!(full.unwrap().kind(), ErrorKind::StorageFull);
        dir
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a stack that still runs when a test fails keeps what it has open.
        let unmounted = Command::new("umount").arg("--lazy").arg(&self.0).status();
        assert!(unmounted.unwrap().success() || std::thread::panicking());
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_full_disk_stops_writes_and_no_device() {
    let server = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", server.address);
    // A collector would release its reserve, and the disk would no longer be full.
    let mut stack = Stack::new(&["--route", &route, "--collector", "off"]);
    let Some(disk) = SmallDisk::mount(stack.dir()) else {
        return;
    };
    stack.start();
    stack.json(&["key", "create", "before"]);
    let nodes = || ["node-1", "node-2", "node-3"].map(|name| stack.pid(name));
    let before = nodes();
    let filler = disk.fill();

    let refusal = stack.ward(&["key", "create", "meanwhile"]);
    let stderr = String::from_utf8_lossy(&refusal.stderr).into_owned();
    assert_eq!(refused(&refusal), "STORAGE_FULL");
    assert!(stderr.contains("free some space"), "{stderr}");
    // A last page of the audit log may still have room for records.
    let encrypt = ["encrypt", "--key", "before"];
    wait_for("an audit log that is full", || {
        let output = stack.ward_with(&encrypt, b"x");
        let full = !output.status.success();
        assert!(!full || output.stdout.is_empty(), "nothing unrecorded");
        full.then(|| assert_eq!(refused(&output), "AUDIT_UNAVAILABLE"))
    });
    // Archived later, or in a gap: which of them depends on how soon there is room again.
    let message = mllp(&format!("MSH|^~\\&|MON|{}\r", "x".repeat(3_000)));
    send_messages(monitor, &vec![message.clone(); 300]);

    std::fs::remove_file(filler).unwrap();
    wait_for("a key to be made again", || {
        let made = stack.ward(&["key", "create", "after"]);
        made.status.success().then_some(())
    });
    assert_eq!(nodes(), before, "no node ended for want of room");
    let sealed = succeeded(&encrypt, stack.ward_with(&encrypt, b"x"));
    let decrypt = ["decrypt"];
    assert_eq!(
        succeeded(&decrypt, stack.ward_with(&decrypt, &sealed)),
        b"x"
    );
    send_messages(monitor, &vec![message.clone(); 10]);
    let sent = 310 * message.len() as u64;
    wait_for("all bytes in objects or in gaps", || {
        let archived = archived_bytes(&stack);
        let lost = lost(&stack);
        (archived + lost == sent).then(|| assert!(archived >= 10 * message.len() as u64))
    });
    stack.stop();
    stack.start();
    stack.json(&["archive", "verify"]);
    wait_for("sound logs", || {
        let verified = stack.ward(&["audit", "verify"]);
        verified.status.success().then_some(())
    });
    assert_eq!(
        stack.reason(&["key", "describe", "meanwhile"]),
        "KEY_NOT_FOUND"
    );
    stack.stop();
    drop(disk);
    assert!(is_empty(&stack.dir()), "everything was on the small disk");
}

/// One node and its gateways on a small disk, with the device `mon-1` at `monitor`.
fn small_stack(server: &Server, monitor: SocketAddr, more: &[&str]) -> Option<(Stack, SmallDisk)> {
    let route = format!("mon-1:hl7@{monitor}={}", server.address);
    let mut stack = Stack::new(&[&["--nodes", "1", "--route", &route], more].concat());
    let disk = SmallDisk::mount(stack.dir())?;
    stack.start();
    Some((stack, disk))
}

#[test]
#[ignore = "ci: real processes"]
fn a_filling_disk_is_announced_and_the_archive_leaves_space_for_the_node() {
    let server = Server::hl7();
    let monitor = free_address();
    let Some((mut stack, disk)) = small_stack(&server, monitor, &[]) else {
        return;
    };
    stack.wait_for_collector();

    let filler = disk.leave(8 << 20);
    until_all_warn(&stack);

    let message = mllp(&format!("MSH|^~\\&|MON|{}\r", "x".repeat(100_000)));
    send_messages(monitor, &vec![message.clone(); 90]);
    until_printed(&stack, "cluster status", "ARCHIVE_STALLED");
    json_of(&stack, "key create meanwhile");

    std::fs::remove_file(filler).unwrap();
    wait_for("all that has waited to be archived", || {
        (archived_bytes(&stack) == 90 * message.len() as u64).then_some(())
    });
    wait_for("the warnings to end", || {
        let findings = run(&stack, "finding list").stdout;
        let is_good = json_of(&stack, "cluster status")["disk_status"]["state"] == "good";
        (is_good && !String::from_utf8_lossy(&findings).contains("a disk")).then_some(())
    });
    stack.stop();
}

/// Waits until statuses, findings, metrics and console name the low disk of each process.
fn until_all_warn(stack: &Stack) {
    let config = stack.dir().join("core/gateway.toml");
    let gateway_status = format!("gateway status --config {}", config.display());
    for (line, disk) in [
        ("cluster status", "node-1: data"),
        ("cluster status", "core: archive"),
        (&gateway_status, "warning: state"),
        ("collector status", "collector's data"),
        ("finding list", "node:1: a"),
        ("finding list", "gateway:core: a"),
        ("finding list", "ward:collector: a"),
    ] {
        until_printed(stack, line, &format!("{disk} disk is "));
    }

    for (file, setting, folder) in [
        ("node-1/node.toml", ["listen", "ops"], "data"),
        ("core/gateway.toml", ["ops", "listen"], "archive"),
        ("collector/collector.toml", ["ops", "listen"], "data"),
    ] {
        let low = format!("\nward_disk_low{{folder=\"{folder}\"}} 1");
        until_served(address(stack, file, setting), "/metrics", &[&low]);
    }

    let console = Console::open(stack);
    wait_for("the console to warn of four processes", || {
        let system = console.get("/api/system");
        let lines = system["disks"].as_array()?.iter();
        let warnings = lines.filter(|line| line["state"] == "warning" || line["state"] == "bad");
        (warnings.count() == 4).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn orders_are_saved_and_audited_while_another_program_takes_every_byte_and_inode() {
    let server = Server::hl7();
    let Some((mut stack, disk)) = small_stack(&server, free_address(), &["--collector", "off"])
    else {
        return;
    };
    json_of(&stack, "key create stolen");
    // A process reports a disk after it has allocated the reserve.
    wait_for("all disks to be measured", || {
        (json_of(&stack, "cluster status")["disk_status"]["state"] == "good").then_some(())
    });

    let filler = disk.fill();
    restart_core(&stack);
    let empty_files = disk.use_all_inodes();
    for (line, action) in [
        ("device contain mon-1 --level isolate --yes", "\"Contain"),
        ("key disable stolen", "\"DisableKey"),
    ] {
        wait_for("an audit log that is full", || {
            disk.fill();
            let encrypted = stack.ward_with(&["encrypt", "--key", "stolen"], b"x");
            (!encrypted.status.success()).then_some(())
        });
        json_of(&stack, line);

        let log = files_below(&stack.dir().join("node-1/audit"));
        assert!(log.iter().any(|file| contains(file, action)), "{line}");
    }
    for gateway in ["core", "edge"] {
        let saved = stack.dir().join(gateway).join("containment.toml");
        wait_for("the saved order", || {
            contains(&saved, "isolate").then_some(())
        });
    }

    std::fs::remove_file(filler).unwrap();
    std::fs::remove_dir_all(empty_files).unwrap();
    wait_for("an intact log and a whole reserve", || {
        let reserve = stack.dir().join("node-1/.reserve").metadata().ok()?;
        (run(&stack, "audit verify").status.success() && reserve.len() == 2 << 20).then_some(())
    });
    stack.stop();
}

/// Kills the core, and waits until `ward up` has started one that answers.
fn restart_core(stack: &Stack) {
    let former = stack.pid("core").unwrap();
    kill_process(former, Signal::KILL).unwrap();
    wait_for("another core", || {
        stack.pid("core").filter(|pid| *pid != former)
    });

    let pages = address(stack, "core/gateway.toml", ["ops", "listen"]);
    until_served(pages, "/live", &["live"]);
}

fn contains(file: &Path, text: &str) -> bool {
    std::fs::read_to_string(file).is_ok_and(|content| content.contains(text))
}

/// Bytes to the service that are in objects.
fn archived_bytes(stack: &Stack) -> u64 {
    let objects = listed(stack).into_iter();
    let mine = objects.filter(|object| object["direction"] == "to-service");
    mine.map(|object| object["bytes"].as_u64().unwrap()).sum()
}

/// Bytes to the service that are in recorded gaps.
fn lost(stack: &Stack) -> u64 {
    let verb = ["--output", "json", "archive", "gaps"];
    let stdout = String::from_utf8(succeeded(&verb, stack.ward(&verb))).unwrap();
    let gaps = stdout
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    let bytes = |gap: Value| {
        let range = &gap["to_service"];
        let ends = range["to"].as_u64().zip(range["from"].as_u64());
        ends.map_or(0, |(to, from)| to - from)
    };
    gaps.map(bytes).sum()
}

fn is_empty(dir: &Path) -> bool {
    std::fs::read_dir(dir).unwrap().next().is_none()
}
