//! Gateways: announced, and deleted once they can no longer forward.

use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::limits::ADDRESS_BYTES_MAX;
use crate::{
    FORMAT_NO_LIMIT, GatewayRecord, GatewayRole, IdentityState, Outcome, Record, RecordId, Refusal,
    RevokedGateway, Role,
};

/// A gateway's announcement; its id is its certificate's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnounceGateway {
    pub gateway_id: String,
    pub role: GatewayRole,
    /// Where its tunnel listener is (core), or empty.
    pub address: String,
    pub pid: u32,
}

impl AnnounceGateway {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.address.len() > ADDRESS_BYTES_MAX {
            return Err(Refusal::TooLarge);
        }
        let identity = context.index.identity(Role::Gateway, &self.gateway_id);
        match identity.map(|identity| identity.state) {
            Some(IdentityState::Active) => {}
            Some(IdentityState::Revoked) => return Err(Refusal::IdentityRevoked),
            None => return Err(Refusal::IdentityNotFound),
        }
        // The side carries permissions: a gateway must not give itself those of the other.
        let former = context.index.gateway_role(&self.gateway_id);
        if former.is_some_and(|former| former != self.role) {
            return Err(Refusal::GatewaySideFixed);
        }
        let index = context.index;
        let id = &self.gateway_id;
        if self.role == GatewayRole::Core && (index.group_of(id).is_some() || index.is_group(id)) {
            return Err(Refusal::CoreInGroup);
        }
        context.writes.put(
            RecordId::Gateway(self.gateway_id.clone()),
            Record::Gateway(GatewayRecord {
                gateway_id: self.gateway_id.clone(),
                role: self.role,
                address: self.address.clone(),
                pid: self.pid,
                announced_ms: context.now_ms,
            }),
        );
        Ok(Outcome::GatewayAnnounced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Counters, IdentityRecord, Index, Writes};

    fn announce(index: &Index, role: GatewayRole) -> Result<Outcome, Refusal> {
        let command = AnnounceGateway {
            gateway_id: "edge".to_owned(),
            role,
            address: String::new(),
            pid: 1,
        };
        let counters = Counters::default();
        let writes = Writes::default();
        let mut context = ApplyContext {
            cluster_id: envelope::id::ClusterId::from_bytes([1; 16]),
            index,
            now_ms: 1,
            leader_time_ms: 1,
            caller: None,
            approver: None,
            counters,
            writes,
        };
        command.apply(&mut context)
    }

    #[test]
    fn a_gateway_cannot_change_its_role() {
        let mut index = Index::default();
        let identity = IdentityRecord {
            role: Role::Gateway,
            id: "edge".to_owned(),
            state: IdentityState::Active,
            keys: Vec::new(),
        };
        let id = RecordId::Identity(Role::Gateway, "edge".to_owned());
        index.put(id, Some(Record::Identity(identity)));
        assert_eq!(
            announce(&index, GatewayRole::Core),
            Ok(Outcome::GatewayAnnounced)
        );

        let announced = GatewayRecord {
            gateway_id: "edge".to_owned(),
            role: GatewayRole::Edge,
            address: String::new(),
            pid: 1,
            announced_ms: 1,
        };
        index.put(
            RecordId::Gateway("edge".to_owned()),
            Some(Record::Gateway(announced)),
        );
        assert_eq!(
            announce(&index, GatewayRole::Edge),
            Ok(Outcome::GatewayAnnounced)
        );
        assert_eq!(
            announce(&index, GatewayRole::Core),
            Err(Refusal::GatewaySideFixed)
        );
    }
}

/// A former gateway's leases and allowances have run out by the leader's clock, or its host is off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgetGateway {
    pub gateway_id: String,
    /// Of its record; an older one deletes nothing.
    pub epoch: u64,
}

impl ForgetGateway {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let id = RecordId::FormerGateway(self.gateway_id.clone());
        if former_epoch(context, &self.gateway_id) == Some(self.epoch) {
            context.writes.remove(id);
            // The epochs of this id begin again. Nodes of an older format cannot read the removal.
            let statement = RecordId::HostOff(self.gateway_id.clone());
            let role = RecordId::FormerRole(self.gateway_id.clone());
            for id in [statement, role] {
                if context.index.get(&id).is_some() {
                    context.writes.remove(id);
                }
            }
        }
        Ok(Outcome::GatewayForgotten)
    }
}

/// Records that the gateway gets no more leases, and may use its last one until it expires.
pub(super) fn revoked_record(context: &mut ApplyContext<'_>, gateway_id: &str) {
    // All its hosts are former ones now. Nodes of an older format cannot read the removal.
    let runs = RecordId::GatewayRuns(gateway_id.to_owned());
    if context.index.get(&runs).is_some() {
        context.writes.remove(runs);
    }

    record_former_role(context, gateway_id);
    let epoch = former_epoch(context, gateway_id).map_or(1, |former| former + 1);
    context.writes.put(
        RecordId::FormerGateway(gateway_id.to_owned()),
        Record::FormerGateway(RevokedGateway {
            gateway_id: gateway_id.to_owned(),
            epoch,
        }),
    );
}

/// A revocation removes the announcement, and the id may come back in the other role.
fn record_former_role(context: &mut ApplyContext<'_>, gateway_id: &str) {
    let index = context.index;
    if index.format_version() < FORMAT_NO_LIMIT {
        return;
    }

    let role = index.tunnel_end(gateway_id);
    let id = RecordId::FormerRole(gateway_id.to_owned());
    if index.awaited_host(gateway_id).is_none() {
        context.writes.put(id, Record::FormerRole(role));
    } else if index.former_role(gateway_id) != Some(role) {
        context.writes.remove(id);
    }
}

fn former_epoch(context: &ApplyContext<'_>, gateway_id: &str) -> Option<u64> {
    let mut known = context.index.former_gateways();
    known
        .find(|former| former.gateway_id == gateway_id)
        .map(|former| former.epoch)
}
