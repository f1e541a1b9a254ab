//! The warnings of `status` about the time without the KMS: which critical devices would be cut
//! off, and which hosts could serve for ever (ADR 0108).

use common::text::{counted, first_of};
use ward_proto::health::NAMES_SHOWN;
use ward_proto::v1::{GatewayStatus, SecurityWarning};

use crate::api::criticality;
use crate::api::request::RequestContext;
use crate::lockout::review::warning;
use crate::policy::Action;
use crate::state::{ContainmentRecord, DeviceRecord, DeviceState, Index};

pub(super) fn warnings(call: &RequestContext, gateways: &[GatewayStatus]) -> Vec<SecurityWarning> {
    let mut warnings = Vec::from_iter(critical_devices_with_a_limit(call));

    call.node.replica.read(|index| {
        if !index.containments().all(ContainmentRecord::has_limit) {
            warnings.extend(older_gateways(gateways));
            warnings.extend(former_hosts(index));
        }
    });
    warnings
}

fn critical_devices_with_a_limit(call: &RequestContext) -> Option<SecurityWarning> {
    let node = &call.node;
    let mut devices: Vec<DeviceRecord> = node.replica.read(|index| {
        let active = index
            .devices("")
            .filter(|it| it.state == DeviceState::Active);
        let limited = active.filter(|it| index.containment(&it.device_id).has_limit());
        limited.cloned().collect()
    });
    devices.retain(|device| criticality::of(node, device).is_critical());
    if devices.is_empty() {
        return None;
    }

    let mut text = format!(
        "Without the KMS, an offline allowance or a gateway's reboot cuts off {} of life support \
         or unknown criticality",
        counted(devices.len() as u64, "device")
    );
    if call.authorize_on_cluster(Action::ListDevices).is_ok() {
        let ids: Vec<_> = devices.iter().map(|it| it.device_id.as_str()).collect();
        text += &format!(": {}", first_of(&ids, NAMES_SHOWN));
    }

    let remedy = "`ward cluster offline-allowance` lists all; add `none` to lift the default. For \
                  a device's own: `ward device edit ID --offline-allowance none`.";
    Some(warning("offline-allowance", text + ".", remedy))
}

fn older_gateways(gateways: &[GatewayStatus]) -> Option<SecurityWarning> {
    let older = gateways.iter().filter(|gateway| is_older(gateway));
    let ids: Vec<_> = older.map(|it| it.gateway_id.as_str()).collect();
    if ids.is_empty() {
        return None;
    }

    let text = format!(
        "Without the KMS, gateways before 0.5.0 serve devices only until their host reboots or a \
         certificate expires, also devices without an offline allowance: {}.",
        first_of(&ids, NAMES_SHOWN)
    );
    let remedy = "Upgrade Ward on their hosts, and run `ward gateway upgrade` there.";
    Some(warning("gateway-needs-kms", text, remedy))
}

/// Releases before 0.4.0 report no version. A gateway that no node has heard is not judged.
fn is_older(gateway: &GatewayStatus) -> bool {
    let Some(health) = &gateway.health else {
        return false;
    };
    let program = health.condition.as_ref().and_then(|it| it.program.as_ref());
    program.is_none_or(|it| it.version.is_empty() || it.version.starts_with("0.4."))
}

fn former_hosts(index: &Index) -> Option<SecurityWarning> {
    let former = index.former_gateways();
    let awaited = former.filter(|host| index.stated_off_by(host).is_none());
    let ids: Vec<_> = awaited.map(|host| host.gateway_id.as_str()).collect();
    if ids.is_empty() {
        return None;
    }

    let text = format!(
        "The former hosts of these revoked or replaced gateways may still run, and can keep \
         containment orders pending without a limit: {}.",
        first_of(&ids, NAMES_SHOWN)
    );
    let remedy = "Once such a host is off, run `ward cluster confirm-gateway-off ID`.";
    Some(warning("former-host", text, remedy))
}
