//! Gateways whose identity several hosts share, for `status`.
//!
//! A report of such a gateway may come from any of its hosts, so it is no evidence that the host
//! with the devices works.

use common::text::first_of;
use ward_proto::health::NAMES_SHOWN;
use ward_proto::v1::{GatewayFault, GatewayStatus, SecurityWarning};

use crate::state::{GatewayRuns, Index};

/// Adds a fault to each gateway concerned, which tools of all versions show.
pub(super) fn add_faults(index: &Index, gateways: &mut [GatewayStatus]) {
    for gateway in gateways {
        if !index.gateway_runs(&gateway.gateway_id).is_cloned() {
            continue;
        }
        // Without a condition it is not shown as healthy either.
        let Some(condition) = gateway.health.as_mut().and_then(|it| it.condition.as_mut()) else {
            continue;
        };

        condition.faults.push(GatewayFault {
            reason: routes::IDENTITY_SHARED.to_owned(),
            effect: "at_risk".to_owned(),
            devices: condition.devices,
            // The state does not say since when.
            for_ms: 0,
        });
    }
}

/// Names the gateways concerned, and where their hosts are.
pub(super) fn warning(index: &Index) -> Option<SecurityWarning> {
    let cloned = index.gateways().filter_map(|gateway| {
        let id = &gateway.gateway_id;
        let known = index.gateway_runs(id);
        known.is_cloned().then(|| describe(id, known))
    });
    let cloned: Vec<String> = cloned.collect();
    if cloned.is_empty() {
        return None;
    }

    Some(SecurityWarning {
        id: "identity-shared".to_owned(),
        text: format!(
            "Several hosts have run with the identity of one gateway, and one can hide the \
             failure of another: {}.",
            first_of(&cloned, NAMES_SHOWN)
        ),
        remedy: "Switch off all but the host that serves the devices, then run `ward cluster \
                 confirm-gateway-off ID`. If nobody knows of a copy, the key may be stolen: \
                 enrol the gateway again."
            .to_owned(),
        unknown: false,
    })
}

fn describe(gateway_id: &str, known: &GatewayRuns) -> String {
    let addresses = known.runs.iter().filter_map(|run| run.address);
    let addresses: Vec<String> = addresses.map(|address| address.to_string()).collect();

    format!(
        "{gateway_id} ({} hosts, last seen at {})",
        known.hosts,
        addresses.join(" and ")
    )
}
