//! What root writes into the folder of a service's user, and what `--check` reports about it.

use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;
use std::process::Command;

use crate::harness::WARD;

const USER: u32 = 64_201;

#[test]
#[ignore = "ci: real processes"]
fn root_creates_and_checks_files_as_the_user_of_the_service() {
    if !rustix::process::geteuid().is_root() {
        return testkit::skip("owners after sudo (needs root)");
    }
    // TMPDIR may be closed to other users.
    let dir = tempfile::tempdir_in("/tmp").unwrap();
    chown(dir.path(), Some(USER), Some(USER)).unwrap();
    let assert_prints = |line: &str, expected: &str| {
        let mut ward = Command::new(WARD);
        ward.args(line.split(' ')).current_dir(dir.path());
        let output = ward.output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains(expected), "{line}: {output:?}");
    };

    assert_prints("init --host 127.0.0.1 --out node --seal a/root", "node-1");
    assert_prints("--data-dir node endpoints edit 1=127.0.0.1:1", "now calls");
    assert_owned(dir.path());

    let node = "node --config node/node.toml --check";
    assert_prints(node, "ok    root seal");
    assert_prints(node, "warn  unit: ");
    chown(dir.path().join("a/root"), Some(0), None).unwrap();
    assert_prints(node, "fail  root seal: 64201 cannot read");

    let console = "--data-dir node console --check";
    let agent = "--data-dir node agent --listen 127.0.0.1:0 --token-file token --check";
    for (owner, expected) in [(USER, "ok    certificate"), (0, "chown -hR 64201")] {
        chown(dir.path().join("node/operator/key.pem"), Some(owner), None).unwrap();
        assert_prints(console, expected);
        assert_prints(agent, expected);
    }
    assert!(!dir.path().join("token").exists());
}

fn assert_owned(path: &Path) {
    assert_eq!(path.metadata().unwrap().uid(), USER, "{path:?}");
    for entry in path.read_dir().into_iter().flatten() {
        assert_owned(&entry.unwrap().path());
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_private_home_folder_of_the_caller_hides_no_data_directory() {
    if !rustix::process::geteuid().is_root() {
        return testkit::skip("a command after sudo (needs root)");
    }
    let home = tempfile::tempdir_in("/tmp").unwrap();
    std::fs::set_permissions(home.path(), PermissionsExt::from_mode(0o700)).unwrap();

    let as_user = [format!("--reuid={USER}"), format!("--regid={USER}")];
    let mut ward = Command::new("setpriv");
    ward.args(as_user)
        .args(["--clear-groups", WARD, "key", "list"]);
    let output = ward.env_remove("WARD_HOME").current_dir(&home).output();

    let printed = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(printed.contains("NO_CLUSTER"), "{printed}");
}
