//! The console's pages of a generated hospital.

use std::path::Path;
use std::process::Command;

use cluster_harness::scenario::hospital::{Case, Hospital, Size};
use cluster_harness::stack::Plan;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

#[test]
#[ignore = "ci: real processes"]
fn the_first_screen_says_which_device_is_new_which_is_silent_and_why_one_is_refused() {
    let probe =
        "command -v chromium && node -e \"require('playwright-core'); require('axe-core')\"";
    let found = Command::new("sh").args(["-c", probe]).output();
    if !found.is_ok_and(|output| output.status.success()) {
        return skip("the console (chromium; npm install playwright-core axe-core; NODE_PATH)");
    }
    let dir = tempfile::tempdir().expect("a temporary folder");
    let data_dir = dir.path().join("data");
    let images = dir.path().join("images");
    let stack = Plan::new(Path::new(WARD), &data_dir).nodes(1).start();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let size = Size {
        devices: 10,
        days: 365,
        is_history_first: false,
    };
    let hospital = runtime.block_on(Box::pin(Hospital::generate(&data_dir, size)));
    let output = Command::new("node")
        .arg(format!(
            "{ROOT}/ward/tests/processes/console/screenshots.cjs"
        ))
        .args([images.as_os_str(), "--for-documents".as_ref()])
        .env("WARD", WARD)
        .env("WARD_HOME", &data_dir)
        .output()
        .expect("node runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");

    let visible = String::from_utf8_lossy(&output.stdout);
    for (case, text) in [
        (Case::New, "New in the last 7 days"),
        (Case::Silent, "Silent"),
        (
            Case::Refused,
            "from 10.3.0.88, its route permits 10.3.0.80/29",
        ),
    ] {
        let id = hospital.with_case(case)[0];
        let mut groups = visible.lines();
        let is_answered = groups.any(|group| group.contains(text) && group.contains(id));
        assert!(is_answered, "{id}, {text}:\n{visible}");
    }
    drop(runtime);
    stack.stop();
}
