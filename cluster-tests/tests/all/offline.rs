//! Gateways serve devices on their last known state while the KMS is away (ADR 0108).

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

mod expired;
mod hospital;
mod local_orders;
mod orders;
mod state;
mod traffic;

use std::time::Duration;

use cluster_harness::network::namespaces::Network;
use cluster_harness::process::wait;
use net::identity::IdentityDir;
use serde_json::Value;

use self::hospital::{ANALYSER, GATEWAYS, Hospital, KIOSK, MONITOR, PUMP};
use self::traffic::{Connections, HOST, Routes, SCANNER};

const WEEK: Duration = Duration::from_hours(7 * 24);

#[test]
#[ignore = "ci: needs root"]
fn devices_are_served_for_14_days_and_across_two_reboots_without_the_kms() {
    if !Network::is_possible() {
        return testkit::skip("routes of the cluster (root and iproute2)");
    }

    let network = Network::new(&[("hospital", &HOST.to_string())]);
    network.within("hospital", run_long_outage);
}

fn run_long_outage() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    let routes = Routes::add(&hospital);
    hospital.isolate(PUMP);
    hospital.allow_plain_text();
    let mut open = routes.reconnect(&hospital);

    hospital.stop_kms();
    routes.assert_served(&hospital, &mut open);
    hospital.wait_until_served(KIOSK);

    outlast_the_allowance(&mut hospital);
    reboot_during_plain_text(&mut hospital);
    open = routes.reconnect(&hospital);
    assert_only_permitted_pass(&hospital, &routes, &mut open);

    hospital.site.advance_clocks(WEEK);
    assert_eq!(valid_certificates(&hospital), 0);
    assert_only_permitted_pass(&hospital, &routes, &mut open);

    // The core's clock is before the beginning of all certificates.
    for (gateway, error_days) in [("edge", 5), ("core", -20)] {
        hospital.site.set_clock_error(gateway, error_days);
        assert_only_permitted_pass(&hospital, &routes, &mut open);

        hospital.reboot(gateway);
        open = routes.reconnect(&hospital);
        assert_only_permitted_pass(&hospital, &routes, &mut open);
    }

    hospital.site.advance_clocks(WEEK);
    assert_only_permitted_pass(&hospital, &routes, &mut open);

    // Only a new process sees the week on its boot clock.
    for gateway in GATEWAYS {
        hospital.site.replace(gateway);
    }
    open = routes.reconnect(&hospital);
    assert_only_permitted_pass(&hospital, &routes, &mut open);

    recover_without_an_operator(&mut hospital, &routes, &mut open);
}

/// Two hours pass, and the gateways restart on the same boot.
fn outlast_the_allowance(hospital: &mut Hospital) {
    hospital.site.advance_clocks(Duration::from_hours(2));
    for gateway in GATEWAYS {
        hospital.site.replace(gateway);
    }

    if hospital.site.has_boot_clocks() {
        hospital.assert_cut_off(KIOSK);
    }
}

/// Both hosts reboot, long before the order for plain text ends by any clock.
fn reboot_during_plain_text(hospital: &mut Hospital) {
    hospital.site.power_off("core");
    wait::until("the analyser sends plain text", || {
        let sent = hospital.send("edge", ANALYSER);
        hospital
            .has_arrived_in_plain_text(&sent.message)
            .then_some(())
    });

    hospital.reboot("edge");
    let sent = hospital.send("edge", ANALYSER);
    assert!(sent.answer.is_err(), "the analyser has got an answer");

    hospital.site.restart("core");
    hospital.wait_until_served(ANALYSER);
    assert!(!hospital.has_arrived_in_plain_text(&sent.message));
}

#[track_caller]
fn assert_only_permitted_pass(hospital: &Hospital, routes: &Routes, open: &mut Connections) {
    routes.assert_served(hospital, open);

    hospital.assert_cut_off(PUMP);
    hospital.assert_cut_off(KIOSK);
}

fn recover_without_an_operator(hospital: &mut Hospital, routes: &Routes, open: &mut Connections) {
    let without_kms = open.send_hl7(hospital).unwrap();

    hospital.start_kms();
    wait::until("all certificates are renewed", || {
        open.send_hl7(hospital).expect("the connection goes on");
        (valid_certificates(hospital) == IDENTITIES).then_some(())
    });
    hospital.wait_until_good("gateways,routes,ledgers");

    routes.assert_served(hospital, open);
    hospital.wait_until_served(KIOSK);
    hospital.assert_cut_off(PUMP);

    let with_kms = open.send_hl7(hospital).unwrap();
    for message in [without_kms, with_kms] {
        wait::until("the message is archived", || {
            (archived(hospital, &message)? == message).then_some(())
        });
    }
}

/// How many of the gateways and the devices without an order have one that has not expired.
fn valid_certificates(hospital: &Hospital) -> usize {
    let site = &hospital.site;
    let gateways = GATEWAYS.map(|gateway| site.home(gateway));
    let devices = [MONITOR, KIOSK, SCANNER].map(|device| site.device_identity("edge", device));

    let folders = gateways.into_iter().chain(devices);
    let certificates = folders.filter_map(|folder| IdentityDir::new(folder).key_holder());
    certificates
        .filter(|certificate| !certificate.is_expired(site.now_ms()))
        .count()
}

/// The bytes of the archive's object with the message's sending application.
fn archived(hospital: &Hospital, message: &[u8]) -> Option<Vec<u8>> {
    let application = str::from_utf8(message).unwrap().split('|').nth(2).unwrap();
    let archive = format!("--archive-dir {} archive", hospital.archive());

    let list = hospital.run(&format!(
        "--output json {archive} list --direction to-service"
    ));
    let mut objects = serde_json::Deserializer::from_slice(&list.stdout).into_iter::<Value>();
    let object = objects.find_map(|object| {
        object
            .ok()
            .filter(|it| it["sending_application"] == application)
    })?;

    let id = object["object_id"].as_str().unwrap();
    Some(hospital.run(&format!("{archive} get {id}")).stdout)
}

/// Those that [`valid_certificates`] reads.
const IDENTITIES: usize = 5;
