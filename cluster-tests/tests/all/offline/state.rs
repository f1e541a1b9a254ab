//! Gateways whose state is outdated, cannot be saved, or belongs to a host that was replaced.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use cluster_harness::peers::hl7::Hl7Client;
use cluster_harness::process::wait;

use super::hospital::{GATEWAYS, Hospital, MONITOR, PUMP};

#[test]
#[ignore = "ci: needs root"]
fn a_gateway_that_boots_from_an_older_copy_lets_no_isolated_device_pass() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    let older_copy = |hospital: &Hospital, gateway| hospital.site.home(&format!("{gateway}-copy"));

    for gateway in GATEWAYS {
        hospital.site.kill(gateway);
        copy(
            &hospital.site.home(gateway).join("state"),
            &older_copy(&hospital, gateway),
        );
        hospital.site.restart(gateway);
    }
    hospital.isolate(PUMP);
    hospital.wait_until_saved("core", ISOLATED);

    // In the second round the order rests on the edge, which must have caught up.
    for outdated in ["edge", "core"] {
        hospital.stop_kms();
        for gateway in GATEWAYS {
            hospital.site.power_off(gateway);
        }

        let state = hospital.site.home(outdated).join("state");
        fs::remove_dir_all(&state).unwrap();
        copy(&older_copy(&hospital, outdated), &state);

        for gateway in GATEWAYS {
            hospital.site.restart(gateway);
        }
        hospital.assert_cut_off(PUMP);

        hospital.start_kms();
        hospital.wait_until_saved(outdated, ISOLATED);
        hospital.wait_until_good("gateways");
    }
}

#[test]
#[ignore = "ci: needs root"]
fn a_gateway_that_cannot_save_an_order_enforces_it_and_does_not_confirm_it() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    set_writable(&hospital.state_file("edge"), false);

    // So only the edge learns of the order.
    hospital.site.cut_off(&["core"]);
    assert_eq!(hospital.isolate_pending(PUMP), GATEWAYS);

    wait::until("the status names the fault", || {
        let status = hospital.json("cluster status").to_string();
        status.contains("STATE_NOT_SAVED").then_some(())
    });
    hospital.assert_cut_off(PUMP);
    assert_eq!(
        hospital.json(&format!("device show {PUMP}"))["complete"],
        false
    );

    hospital.site.reopen();
    hospital.wait_until_complete(PUMP);

    hospital.stop_kms();
    hospital.reboot("edge");
    hospital.wait_until_served(MONITOR);
    hospital.assert_cut_off(PUMP);

    set_writable(&hospital.state_file("edge"), true);
    hospital.start_kms();
    hospital.wait_until_saved("edge", ISOLATED);
    hospital.wait_until_good("gateways");
}

#[test]
#[ignore = "ci: needs root"]
fn a_replaced_host_is_refused_once_it_is_confirmed_as_off() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    hospital.start_edge(NEW_HOST);
    hospital.wait_until_served_by(NEW_HOST, MONITOR);
    hospital.wait_until_served(MONITOR);

    let mut open = Hl7Client::open(hospital.listener("edge", MONITOR)).unwrap();
    let mut exchange = || open.exchange(&hospital.message(MONITOR), wait::DEADLINE);
    exchange().expect("the former host still serves");

    hospital.succeed("cluster confirm-gateway-off edge --yes");
    wait::until("the open connection ends", || exchange().err());
    assert_only_new_host_serves(&hospital);

    // A refusal lasts without the KMS.
    hospital.wait_until_saved("core", "former_incarnations");
    hospital.stop_kms();
    for host in ["core", "edge", NEW_HOST] {
        hospital.reboot(host);
    }
    assert_only_new_host_serves(&hospital);
}

#[track_caller]
fn assert_only_new_host_serves(hospital: &Hospital) {
    hospital.wait_until_served_by(NEW_HOST, MONITOR);
    let sent = hospital.send("edge", MONITOR);
    hospital.wait_until_served_by(NEW_HOST, MONITOR);

    assert!(sent.answer.is_err(), "the former host has answered");
    assert!(!hospital.has_arrived(&sent.message));
}

fn copy(folder: &Path, to: &Path) {
    let status = Command::new("cp").arg("-aT").args([folder, to]).status();

    assert!(status.unwrap().success());
}

/// Of the file and its folder.
fn set_writable(file: &Path, is_writable: bool) {
    let write_bit = if is_writable { 0o200 } else { 0 };

    for (path, mode) in [(file.parent().unwrap(), 0o500), (file, 0o400)] {
        fs::set_permissions(path, Permissions::from_mode(mode | write_bit)).unwrap();
    }
}

const NEW_HOST: &str = "edge@new";

/// In the state file of a gateway that has the order.
const ISOLATED: &str = "level = \"isolate\"";
