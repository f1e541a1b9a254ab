//! What a certificate has beside the identity, from the state: the host names of a node, the
//! incarnation of a gateway or device.

use net::identity::{Incarnation, SpiffeId};

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::ca::{Marks, ServerNames};
use crate::state::{Index, Role, SpkiHash};

/// For a program that has just joined with this public key; `api_address` is a node's. None if the
/// identity has another key by now: the certificate would name the incarnation of that one.
pub(super) fn of_joined(
    node: &NodeContext,
    id: &SpiffeId,
    spki_sha256: &SpkiHash,
    api_address: &str,
) -> Option<Marks> {
    let role: Role = id.role().into();
    node.replica.read(|index| {
        let is_current = index.accepts(role, id.id(), spki_sha256) == Some(true);
        is_current.then(|| Marks {
            names: names(id, api_address),
            lineage: own(index, id),
        })
    })
}

/// For an identity that renews its certificate, or a device whose gateway requests one.
pub(super) fn of_renewed(node: &NodeContext, id: &SpiffeId, caller: &Caller) -> Marks {
    let status = node.replica.status();
    let mut members = status.members.iter();
    let member = members.find(|it| it.node_id.to_string() == id.id());
    let api_address = member.map_or("", |it| it.member.addresses.api.as_str());
    node.replica.read(|index| {
        let mut lineage = own(index, id);
        if Role::from(id.role()) == Role::Device {
            lineage.extend(holder(index, id, caller));
        }
        Marks {
            names: names(id, api_address),
            lineage,
        }
    })
}

fn names(id: &SpiffeId, api_address: &str) -> ServerNames {
    match id.role().into() {
        Role::Node => ServerNames::of_node(id, api_address),
        Role::Gateway | Role::Device | Role::App | Role::Operator => ServerNames::default(),
    }
}

/// Gateways check the incarnations of these two roles; nodes check identities in the state.
fn own(index: &Index, id: &SpiffeId) -> Vec<Incarnation> {
    let role: Role = id.role().into();
    match role {
        Role::Gateway | Role::Device => vec![Incarnation {
            role: id.role(),
            id: id.id().to_owned(),
            number: index.incarnation(role, id.id()).current,
        }],
        Role::Node | Role::App | Role::Operator => Vec::new(),
    }
}

/// The gateway that holds a device's key: it makes the request, or the device does with that key.
fn holder(index: &Index, device: &SpiffeId, caller: &Caller) -> Option<Incarnation> {
    let (id, number) = match caller.role {
        Role::Gateway => {
            let id = caller.id.id().to_owned();
            let number = index.incarnation(Role::Gateway, &id).current;
            (id, number)
        }
        Role::Device => {
            let held = index.holder(device.id(), &caller.spki_sha256)?;
            (held.gateway_id.clone(), held.incarnation)
        }
        Role::Node | Role::App | Role::Operator => return None,
    };
    Some(Incarnation {
        role: net::identity::Role::Gateway,
        id,
        number,
    })
}
