//! `ward console` in Chromium. Each test starts `ward up` and runs a script of this folder, which
//! plays the devices, the people and the login provider.

pub(crate) mod api;

use std::process::Command;

use crate::harness::{Stack, WARD, free_address, skip};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/processes/console");

fn run(script: &str) {
    let probe = "['playwright-core', 'axe-core', 'oidc-provider'].map(it => require.resolve(it))";
    let tools: [&[&str]; 3] = [
        &["node", "-e", probe],
        &["chromium", "--version"],
        &["openssl", "version"],
    ];
    let works = |tool: &&[&str]| {
        let output = Command::new(tool[0]).args(&tool[1..]).output();
        output.is_ok_and(|output| output.status.success())
    };
    if !tools.iter().all(works) {
        skip(
            "the console (chromium, openssl; npm: playwright-core axe-core oidc-provider; NODE_PATH)",
        );
        return;
    }
    let stack = Stack::up(&["--nodes", "1"]);
    stack.wait_for_collector();
    let addresses = [(); 5].map(|()| free_address().to_string());
    let output = Command::new("node")
        .arg(format!("{SCRIPTS}/{script}"))
        .env("WARD", WARD)
        .env("WARD_HOME", stack.dir())
        .env("FREE_ADDRESSES", addresses.join(" "))
        .output()
        .unwrap();
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    assert!(output.status.success(), "{printed}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_person_finds_edits_and_contains_a_device_in_the_browser() {
    run("pages.cjs");
}

#[test]
#[ignore = "ci: real processes"]
fn only_the_browser_that_used_the_token_is_served_and_only_as_its_identity() {
    run("sessions.cjs");
}

#[test]
#[ignore = "ci: real processes"]
fn people_log_in_at_the_provider_and_change_only_under_their_own_certificates() {
    run("login.cjs");
}

#[test]
#[ignore = "ci: real processes"]
fn a_person_decides_about_findings_by_click_and_reads_the_report() {
    run("findings.cjs");
}

#[test]
#[ignore = "ci: real processes"]
fn a_person_hands_findings_on_and_answers_questions_without_the_tool() {
    run("queue.cjs");
}

#[test]
#[ignore = "ci: real processes"]
fn a_link_opens_a_console_on_the_network_as_its_operator_once() {
    run("links.cjs");
}
