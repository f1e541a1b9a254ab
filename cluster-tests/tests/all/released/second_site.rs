//! What the second release stored opens whole: a data directory with routes, roles, documents, a
//! secret, two seals, a destruction, the collector's store and the gateways' files; a backup with
//! increments; and an event log that no collector has received.

use std::fs;
use std::net::TcpStream;

use cluster_harness::peers::hl7::{AckServer, exchange, message};
use cluster_harness::process::ports::{free_address, free_addresses};
use cluster_harness::process::wait;
use cluster_harness::stack::Plan;

use super::release::SECOND;
use super::{WARD, text};

#[test]
fn a_directory_of_the_second_release_shows_all_that_it_stored() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    SECOND.open_site(dir.path()).stop();
}

#[test]
fn a_backup_of_the_second_release_opens_with_its_shares_and_has_its_increments() {
    SECOND.verify_backup();
}

#[test]
fn a_backup_of_the_second_release_is_restored_with_its_increments() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    SECOND.restore_backup(dir.path()).stop();
}

#[test]
fn events_that_the_second_release_logged_are_delivered() {
    SECOND.deliver_events();
}

#[test]
fn routes_that_the_second_release_saved_are_served() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    plan.collector = false;
    // Only routes of the command line enrol their devices.
    let mut first = plan.clone();
    first.route("mon-1", "hl7", free_address());
    first.reverse_route("ct-1", "dicom", free_address());
    first.start().stop();

    let server = AckServer::start();
    let [monitor, reverse, scanner] = free_addresses();
    let routes = text("741cdddd/settings/routes.toml")
        .replace("127.0.0.77:2575", &monitor.to_string())
        .replace("127.0.0.77:6661", &server.address.to_string())
        .replace("127.0.0.77:11113", &reverse.to_string())
        .replace("127.0.0.77:11112", &scanner.to_string());
    fs::write(plan.dir.join("routes.toml"), routes).expect("a file");
    let stack = plan.start();
    exchange(monitor, &message("1", "4711")).expect("an acknowledgement");
    wait::until("the reverse route's listener", || {
        TcpStream::connect(reverse).ok()
    });
    stack.stop();
}
