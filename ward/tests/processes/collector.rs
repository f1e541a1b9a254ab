//! `ward collector`, under `ward up` and on its own. What it makes of reports is tested in
//! `cluster-tests/tests/all/collector`.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use rustix::process::{Signal, kill_process};

use testkit::builds;

use crate::harness::{Stack, WARD, free_address, refused, succeeded, wait_for};

#[test]
fn up_starts_a_collector_and_does_without_a_broken_one() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    let status = || {
        let output = stack.ward(&["collector", "status", "--output", "json"]);
        serde_json::from_slice::<serde_json::Value>(&output.stdout).ok()
    };
    let address = wait_for("the collector", status)["address"].clone();
    for gateway in ["edge", "core"] {
        let settings = std::fs::read_to_string(stack.dir().join(gateway).join("gateway.toml"));
        assert!(settings.unwrap().contains(&format!("address = {address}")));
    }
    let again = stack.json(&["collector", "register", address.as_str().unwrap()]);
    assert_eq!(again["changed"], false);
    assert_eq!(
        stack.reason(&["collector", "register", "0.0.0.0:1"]),
        "INVALID_ARGUMENT"
    );

    let killed = stack.pid("collector").unwrap();
    kill_process(killed, Signal::KILL).unwrap();
    wait_for("its restart", || {
        stack.pid("collector").filter(|pid| *pid != killed)
    });
    let created = wait_for("the collector", status)["created_ms"].clone();

    let backup = stack.dir().join("copy.db");
    let store = stack.dir().join("collector/collector.db");
    let save = ["collector", "backup", backup.to_str().unwrap()];
    stack.json(&save);
    assert_eq!(
        stack.reason(&save),
        "INVALID_ARGUMENT",
        "it overwrites nothing"
    );
    for file in [&backup, &store, &store.with_extension("db-wal")] {
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }

    stack.stop();
    std::fs::write(&store, [b'x'; 8192]).unwrap();
    stack.start();
    wait_for("the reason", || {
        stack.messages().contains("restore a backup").then_some(())
    });
    stack.json(&["key", "create", "still-served"]);
    assert_eq!(stack.reason(&["collector", "status"]), "UNAVAILABLE");
    sys::file::write_atomic(&store, &std::fs::read(&backup).unwrap(), 0o600).unwrap();
    wait_for("the restored collector", || {
        stack
            .ward(&["collector", "status"])
            .status
            .success()
            .then_some(())
    });
    assert_eq!(stack.json(&["collector", "status"])["created_ms"], created);
}

#[test]
#[ignore = "ci: real processes"]
fn a_collector_of_its_own_is_ready_once_it_is_registered() {
    let stack = Stack::up(&["--nodes", "1", "--collector", "off"]);
    assert_eq!(stack.pid("collector"), None);
    assert_eq!(stack.reason(&["collector", "status"]), "UNAVAILABLE");
    let home = stack.dir().join("own");
    enroll(&stack, &home, "inventory-1");
    let listen = free_address();
    let ops = free_address();
    let config = home.join("collector.toml");
    let run = [
        "collector",
        "--config",
        config.to_str().unwrap(),
        "--supervised",
    ];
    let check = [&run[..3], &["--check"]].concat();

    std::fs::write(&config, "listen = \"0.0.0.0:0\"\nstore_max_mib = 0\n").unwrap();
    let output = stack.ward(&check);
    assert_eq!(refused(&output), "CHECK_FAILED");
    for problem in ["any_address", "other than 0", "store_max_mib"] {
        assert!(String::from_utf8_lossy(&output.stdout).contains(problem));
    }
    std::fs::write(
        &config,
        format!("listen = \"{listen}\"\n[ops]\nlisten = \"{ops}\"\n"),
    )
    .unwrap();
    succeeded(&check, stack.ward(&check));

    let mut command = stack.verb(&run);
    let mut collector = command
        .stdin(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let ready = |text| page(ops, "/ready").filter(|page| page.contains(text));
    assert!(wait_for("the hint", || ready("ward collector register")).contains(" 503 "));
    assert_eq!(stack.reason(&run), "LOCKED");
    stack.json(&[
        "collector",
        "register",
        &listen.to_string(),
        "--id",
        "inventory-1",
    ]);
    wait_for("readiness", || ready(" 200 "));
    assert_eq!(stack.json(&["collector", "events"]), serde_json::json!([]));
    assert!(
        page(ops, "/metrics")
            .unwrap()
            .contains("ward_collector_devices 0")
    );

    let as_collector =
        |verb: &[&str]| stack.reason(&[&["--data-dir", home.to_str().unwrap()], verb].concat());
    assert_eq!(as_collector(&["device", "enroll", "mon-1"]), "DENIED");
    drop(collector.stdin.take());
    assert!(collector.wait().unwrap().success());
    assert!(
        !home.join("collector.db-wal").exists(),
        "the store is one file"
    );
}

#[test]
#[ignore = "release-check: other versions"]
fn a_folder_of_the_release_gets_a_collector_unless_an_application_has_its_id() {
    let Some(released) = &builds::find(builds::FIRST) else {
        return;
    };
    let mut stack = Stack::new(&["--nodes", "1"]);
    stack.run_by(released);
    stack.start();
    let own = stack.dir().join("own");
    enroll(&stack, &own, "collector");
    stack.stop();
    stack.run_by(Path::new(WARD));
    stack.start();
    assert!(stack.messages().contains("another application has the id"));
    stack.json(&["--data-dir", own.to_str().unwrap(), "cluster", "status"]);
    wait_for("the cluster to raise its format", || {
        let revoked = stack.ward(&["identity", "revoke", "app:collector", "--yes"]);
        revoked.status.success().then_some(())
    });
    stack.stop();
    stack.start();
    wait_for("both gateways to report", || {
        let output = stack.ward(&["collector", "status", "--output", "json"]);
        let status: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
        (status["reporters"].as_array()?.len() == 2).then_some(())
    });
}

fn enroll(stack: &Stack, home: &Path, id: &str) {
    let token = stack.json(&["token", "create", "--role", "app", "--id", id]);
    let field = |name: &str| token[name].as_str().unwrap();
    let mut enroll = vec!["enroll", "--role", "app", "--out", home.to_str().unwrap()];
    enroll.extend(["--endpoint", field("endpoint"), "--token", field("token")]);
    enroll.extend(["--ca-sha256", field("ca_sha256")]);
    stack.json(&enroll);
}

pub(crate) fn page(address: SocketAddr, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
    let mut page = String::new();
    stream.read_to_string(&mut page).ok()?;
    Some(page)
}
