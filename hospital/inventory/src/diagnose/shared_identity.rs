//! Routes that show as pending because several hosts share a gateway's identity (ADR 0105).

use routes::IDENTITY_SHARED;

use super::diagnosis::{Cause, Diagnosis};
use crate::gateway_row::GatewayRow;
use crate::row::Row;

/// Such a route may well be applied: the cluster trusts the report of neither host.
pub(super) fn diagnose(row: &Row, faulty: &[&GatewayRow]) -> Option<Diagnosis> {
    let is_awaited = |id: &String| {
        row.routes.iter().any(|it| it.pending.contains(id))
            || row.reverse_routes.iter().any(|it| it.pending.contains(id))
    };
    let shared = faulty.iter().map(|it| &it.gateway).find(|gateway| {
        is_awaited(&gateway.id) && gateway.faults.iter().any(|it| it == IDENTITY_SHARED)
    })?;

    let id = &shared.id;
    Some(Diagnosis::unknown(
        Cause::RoutePending,
        format!("not known: several hosts have run with the identity of its gateway {id}."),
        format!(
            "Find the copy (ward cluster status), switch it off, and confirm that (ward cluster \
             confirm-gateway-off {id})."
        ),
    ))
}
