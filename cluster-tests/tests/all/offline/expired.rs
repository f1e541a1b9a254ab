//! A core accepts the expired certificate of a device without an offline limit, unless its right
//! has ended in another way.

use cluster_harness::process::wait;
use net::identity::IdentityDir;

use super::WEEK;
use super::hospital::{ANALYSER, Hospital, MONITOR, PUMP};

#[test]
#[ignore = "ci: needs root"]
fn the_expired_certificate_of_a_revoked_or_moved_device_is_refused() {
    let Some(mut hospital) = Hospital::start() else {
        return;
    };
    let spare = "[[core]]\nid = 'core'\naddress = '127.0.0.1:9'\n\
                 [bounds]\nlisten = ['10.20.0.0/24']\nports = ['2575-2999']\n";
    hospital.site.start_gateway("spare", "edge", spare);
    for device in [MONITOR, PUMP, ANALYSER] {
        hospital.wait_until_saved("edge", device);
    }

    // The edge learns of neither, as if it were stolen. The core confirms the later one only when
    // it has saved both.
    hospital.site.power_off("edge");
    hospital.succeed(&format!("device move {ANALYSER} --gateway spare"));
    hospital.succeed(&format!("device revoke {PUMP} --yes --wait=60"));

    hospital.stop_kms();
    hospital.site.power_off("core");
    hospital.site.advance_clocks(WEEK);
    for gateway in ["core", "edge"] {
        hospital.site.restart(gateway);
    }

    for device in [MONITOR, PUMP, ANALYSER] {
        let identity = IdentityDir::new(hospital.site.device_identity("edge", device));
        let certificate = wait::until("its certificate", || identity.key_holder());
        assert!(certificate.is_expired(hospital.site.now_ms()), "{device}");
    }
    hospital.assert_cut_off(PUMP);
    hospital.assert_cut_off(ANALYSER);
}
