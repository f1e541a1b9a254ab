//! Starts the next incarnation of an id (ADR 0044).

use crate::context::ApplyContext;
use crate::{IdentityState, IncarnationRecord, Record, RecordId, Role};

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
