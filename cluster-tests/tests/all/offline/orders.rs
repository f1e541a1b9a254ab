//! When an order is complete, while gateways are dead.

use super::hospital::{ANALYSER, GATEWAYS, Hospital, PUMP};

#[test]
#[ignore = "ci: needs root"]
fn either_end_of_the_tunnel_completes_an_order_and_enforces_it_alone() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };

    for (dead, device) in [("edge", PUMP), ("core", ANALYSER)] {
        hospital.site.power_off(dead);
        hospital.isolate(device);

        // The dead gateway returns, and cannot learn of the order.
        hospital.stop_kms();
        for gateway in GATEWAYS {
            hospital.reboot(gateway);
        }
        hospital.assert_cut_off(device);

        hospital.start_kms();
        hospital.wait_until_good("gateways");
    }
}

#[test]
#[ignore = "ci: needs root"]
fn an_order_stays_pending_while_both_ends_are_dead() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };

    for gateway in GATEWAYS {
        hospital.site.power_off(gateway);
    }
    assert_eq!(hospital.isolate_pending(PUMP), GATEWAYS);

    hospital.site.restart("core");
    hospital.wait_until_complete(PUMP);
}

#[test]
#[ignore = "ci: needs root"]
fn an_order_waits_for_a_dead_edge_that_may_send_plain_text() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    hospital.allow_plain_text();

    hospital.site.kill("edge");
    hospital.isolate(PUMP);
    assert_eq!(hospital.isolate_pending(ANALYSER), ["edge"]);

    hospital.site.restart("edge");
    hospital.wait_until_complete(ANALYSER);
    hospital.assert_cut_off(ANALYSER);
}
