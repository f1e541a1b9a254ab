//! What is reported of a device at the level `Observe`.

use std::sync::Arc;

use kms_client::model::ContainLevel;
use metrics_exporter_prometheus::PrometheusBuilder;
use protocols::protocol::Protocol;

use super::{at, device, device_table, enter, service};
use crate::admission::Admission;

#[test]
fn neither_a_probe_nor_a_fallback_counts_as_another_flow() {
    let admission = Admission::new(device_table());
    let would_admit = || admission.would_admit(&device(), &service("lab"), Protocol::Dicom);

    let devices = &admission.devices;
    let policies = [PERMIT_TUNNEL.to_owned(), PERMIT_PLAINTEXT.to_owned()];
    devices.set_policies(Arc::new(policies)).unwrap();
    devices.apply(&device(), at(1, ContainLevel::Observe));

    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, || {
        assert!(would_admit());

        let flow = enter(devices, "lab").unwrap();
        assert!(flow.would_admit_plaintext());
        drop(flow.for_plaintext().unwrap());

        devices
            .set_policies(Arc::new([PERMIT_TUNNEL.to_owned()]))
            .unwrap();
        assert!(!flow.would_admit_plaintext());
    });

    let page = recorder.handle().render();
    for event in ["opened", "ended"] {
        let line = format!("ward_observed_flows_total{{event=\"{event}\"}} 1\n");
        assert!(page.contains(&line), "{page}");
    }

    devices.apply(&device(), at(2, ContainLevel::Isolate));
    assert!(!would_admit());
}

const PERMIT_TUNNEL: &str =
    r#"@id("tunnel") permit (principal, action == Ward::Action::"Connect", resource);"#;
const PERMIT_PLAINTEXT: &str = r#"@id("order") permit (principal == Ward::Device::"pump-7",
    action == Ward::Action::"ConnectPlain", resource);"#;
