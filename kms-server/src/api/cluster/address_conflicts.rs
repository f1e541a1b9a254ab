//! Finds the floating addresses that several gateways of a group have at once, for `status`. VRRP
//! does not pass between their hosts then, so the address would not leave a failed gateway.

use std::collections::HashMap;

use ward_proto::v1::{GatewayFault, GatewayStatus};

/// Adds a fault to each gateway concerned, which tools of all versions show.
pub(super) fn add_faults(gateways: &mut [GatewayStatus], group_of: impl Fn(&str) -> String) {
    // Groups in separate networks may use the same address.
    let mut holders = HashMap::<_, usize>::new();
    for gateway in gateways.iter() {
        for address in present_addresses(gateway) {
            *holders
                .entry((group_of(&gateway.gateway_id), address))
                .or_default() += 1;
        }
    }
    holders.retain(|_, count| *count > 1);

    for gateway in gateways {
        let has_conflict = present_addresses(gateway)
            .any(|address| holders.contains_key(&(group_of(&gateway.gateway_id), address)));
        let condition = gateway.health.as_mut().and_then(|it| it.condition.as_mut());

        if has_conflict && let Some(condition) = condition {
            condition.faults.push(GatewayFault {
                reason: routes::ADDRESS_CONFLICT.to_owned(),
                effect: "at_risk".to_owned(),
                devices: condition.devices,
                // The reports do not say since when.
                for_ms: 0,
            });
        }
    }
}

fn present_addresses(gateway: &GatewayStatus) -> impl Iterator<Item = String> {
    // A gateway that has missed a renewal may be off, and the other one rightly has its address.
    let recent = gateway
        .health
        .iter()
        .filter(|it| it.heard_ms <= it.lease_ms / 2);
    let conditions = recent.filter_map(|health| health.condition.as_ref());

    let reports = conditions.flat_map(|condition| &condition.floating);
    let present = reports.filter(|report| report.absent_ms.is_none());
    present.map(|report| report.address.clone())
}
