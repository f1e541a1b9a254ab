//! Who could not start again with what its identity folder has, for `status`.
//!
//! Such a process notices nothing while its connections stay open, so the node judges it.

use std::collections::HashMap;

use common::text::{counted, first_of};
use ward_proto::health::NAMES_SHOWN;
use ward_proto::v1::{GatewayFault, GatewayStatus, SecurityWarning};

use crate::api::context::NodeContext;
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::{PendingIdentity, RenewalProgress, Role};

/// Adds a fault to each gateway concerned, which tools of all versions show.
pub(super) fn add_faults(node: &NodeContext, gateways: &mut [GatewayStatus]) {
    let mut own_faults = HashMap::new();
    let mut unstored_devices = HashMap::<String, u32>::new();
    for (identity, fault) in faults(node) {
        if identity.role == Role::Gateway {
            own_faults.insert(identity.id, fault);
        } else if let Some(gateway) = gateway_of_device(node, &identity) {
            *unstored_devices.entry(gateway).or_default() += 1;
        }
    }

    for gateway in gateways {
        let id = &gateway.gateway_id;
        let Some(condition) = gateway.health.as_mut().and_then(|it| it.condition.as_mut()) else {
            continue;
        };

        let own = own_faults.get(id).map(|fault| (*fault, condition.devices));
        let of_devices = unstored_devices.get(id).map(|count| (&NOT_STORED, *count));
        if let Some((fault, devices)) = own.or(of_devices) {
            condition.faults.push(GatewayFault {
                reason: fault.reason.to_owned(),
                effect: "at_risk".to_owned(),
                devices,
                // The state does not say since when.
                for_ms: 0,
            });
        }
    }
}

/// A warning for each fault that any identity has; most have no line in the status.
pub(super) fn warnings(call: &RequestContext) -> Vec<SecurityWarning> {
    let faults = faults(&call.node);

    let warning = |fault: &Fault| {
        let concerned = faults.iter().filter(|(_, found)| *found == fault);
        let names = concerned.map(|(it, _)| format!("{}/{}", it.role, it.id));
        let names: Vec<_> = names.collect();
        if names.is_empty() {
            return None;
        }

        let who = if call.authorize_on_cluster(Action::ReadIdentities).is_ok() {
            first_of(&names, NAMES_SHOWN)
        } else {
            counted(names.len() as u64, "certificate holder")
        };
        Some(SecurityWarning {
            id: fault.warning.to_owned(),
            text: format!("{}: {who}.", fault.text),
            remedy: fault.remedy.to_owned(),
            unknown: false,
        })
    };
    [RETIRED, NOT_STORED].iter().filter_map(warning).collect()
}

fn faults(node: &NodeContext) -> Vec<(PendingIdentity, &'static Fault)> {
    let now_ms = node.replica.agreed_ms();
    let pending = node.replica.read(|index| index.pending_identities(now_ms));

    let with_fault = pending.into_iter().filter_map(|identity| {
        if identity.progress == RenewalProgress::NotStored {
            return Some((identity, &NOT_STORED));
        }

        // A gateway that connects replaces the certificates of its devices.
        let is_locked_out = identity.must_enroll && identity.role != Role::Device;
        is_locked_out.then_some((identity, &RETIRED))
    });
    with_fault.collect()
}

fn gateway_of_device(node: &NodeContext, identity: &PendingIdentity) -> Option<String> {
    node.replica.read(|index| {
        let held = index.holder(&identity.id, &identity.spki_sha256)?;
        Some(held.gateway_id.clone())
    })
}

#[derive(PartialEq, Eq)]
struct Fault {
    /// Its code among the faults of a gateway.
    reason: &'static str,
    /// Its id among the warnings.
    warning: &'static str,
    text: &'static str,
    remedy: &'static str,
}

const RETIRED: Fault = Fault {
    reason: routes::CERTIFICATE_RETIRED,
    warning: "certificate-retired",
    text: "The last known certificate of these is of a retired authority, and opens no new \
           connection",
    remedy: "Restart neither them nor a node while they can still renew over an open connection. \
             Enrol the others again, or revoke them: see `ward ca status`.",
};

const NOT_STORED: Fault = Fault {
    reason: routes::CERTIFICATE_NOT_STORED,
    warning: "certificate-not-stored",
    text: "These could not store their renewed certificate, and would start with a former one",
    remedy: "Make the identity folder writable, or free its disk, before the process restarts.",
};
