//! Starts the next incarnation of an id, and ends former ones (ADR 0044).

use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::{IdentityState, IncarnationRecord, Outcome, Record, RecordId, Refusal, Role};

/// Ends the certificates of a gateway's former hosts, some time after it has joined again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndReplacedHosts {
    pub gateway_id: String,
    /// The last incarnation that ends. The current one never does.
    pub through: u32,
}

impl EndReplacedHosts {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut known = context.index.incarnation(Role::Gateway, &self.gateway_id);
        if known.ended < self.through && self.through < known.current {
            known.ended = self.through;
            context.counters.identity_epoch += 1;
            let id = RecordId::Incarnation(Role::Gateway, self.gateway_id.clone());
            context.writes.put(id, Record::Incarnation(known));
        }
        Ok(Outcome::Stored)
    }
}

/// Whether every member knows these records.
pub(super) fn are_counted(context: &ApplyContext<'_>) -> bool {
    context.index.format_version() >= INCARNATIONS_SINCE
}

/// Starts the next incarnation of an id. `ends` says whether certificates of the former ones are
/// refused from now on.
pub(super) fn begin_next(context: &mut ApplyContext<'_>, role: Role, id: &str, ends: bool) {
    if !are_counted(context) {
        return;
    }
    let known = context.index.incarnation(role, id);
    let next = IncarnationRecord {
        current: known.current.saturating_add(1),
        ended: if ends { known.current } else { known.ended },
        readmission: None,
    };
    let id = RecordId::Incarnation(role, id.to_owned());
    context.writes.put(id, Record::Incarnation(next));
}

/// Starts the next incarnation of a device: none of the keys that gateways have for it is accepted
/// any more.
pub(super) fn begin_next_of_device(context: &mut ApplyContext<'_>, device_id: &str) {
    if let Some(identity) = context.index.identity(Role::Device, device_id) {
        let mut identity = identity.clone();
        identity.state = IdentityState::Active;
        identity.keys.clear();
        let id = RecordId::Identity(Role::Device, device_id.to_owned());
        context.writes.put(id, Record::Identity(identity));
    }
    context.counters.identity_epoch += 1;
    begin_next(context, Role::Device, device_id, true);
}

/// The format of the state that brought these records.
pub(super) const INCARNATIONS_SINCE: u32 = 6;
