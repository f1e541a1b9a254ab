//! What a node adds to the policies' rules for explicit grants (ADR 0059): the registered collector
//! has none, and a refusal says how one is made.

use std::sync::Arc;

use common::document::DocumentKind;
use common::reason::Reason;
use serde_json::Value;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::policy::{Action, DenialReason, Denied, Principal, PrincipalKind, needs_explicit_grant};
use crate::state::{DocumentKey, RecordPath};

/// Refuses the registered collector what needs an explicit grant.
///
/// # Errors
/// DENIED, or as [`is_collector_excluded`].
pub(crate) fn check_collector(
    node: &NodeContext,
    principal: &Principal,
    action: Action,
) -> Result<(), ApiError> {
    if !is_collector_excluded(node, principal, action)? {
        return Ok(());
    }
    Err(ApiError::from(Denied {
        action,
        policies: Arc::new([]),
        because: DenialReason::Collector,
    }))
}

/// Whether the action needs an explicit grant, and the document `collector/default` names this
/// principal.
///
/// # Errors
/// When the document does not open.
pub(crate) fn is_collector_excluded(
    node: &NodeContext,
    principal: &Principal,
    action: Action,
) -> Result<bool, ApiError> {
    if principal.kind != PrincipalKind::App || !needs_explicit_grant(principal, action) {
        return Ok(false);
    }
    let key = DocumentKey {
        kind: DocumentKind::Collector.to_string(),
        name: "default".to_owned(),
    };
    let found = node.replica.read(|index| index.document(&key).cloned());
    let Some(document) = found.filter(|it| it.exists()) else {
        return Ok(false);
    };
    let path = RecordPath::document(&key);
    let body = node.crypto.open_record(&path, &document.sealed)?;
    let body = serde_json::from_slice::<Value>(body.expose());
    Ok(body.is_ok_and(|body| body["id"].as_str() == Some(&principal.id)))
}

/// The error of a denial. Where only an explicit grant is missing, it names the command for that.
pub(crate) fn with_remedy(principal: &Principal, denied: Denied) -> ApiError {
    let id = &principal.id;
    let action = denied.action;
    if denied.because != DenialReason::NoPolicy || !needs_explicit_grant(principal, action) {
        return denied.into();
    }
    if action == Action::ServeKmip {
        let message = format!(
            "ServeKmip is not allowed: no policy that names it permits this scope. An \
             administrator grants it with `ward kmip grant app:{id}`, which --scope limits"
        );
        return ApiError::new(Reason::Denied, message);
    }
    if action == Action::ReadSecret {
        // An application reads its secret again at each start.
        let (role, duration) = if principal.kind == PrincipalKind::App {
            ("app", "--permanent")
        } else {
            ("operator", "--for 1h")
        };
        let message = format!(
            "ReadSecret is not allowed: no role has it, and no policy that names it permits this \
             reading. An administrator grants it: `ward secret grant {role}:{id} NAME {duration}`"
        );
        return ApiError::new(Reason::Denied, message);
    }
    let command = if action.has_secret_name() {
        format!("ward secret grant app:{id} 'app/{id}/*' --write --permanent")
    } else {
        format!("ward key grant app:{id} --permanent")
    };
    let message = format!(
        "{action} is not allowed: no policy that names only applications and their changes permits \
         it. An administrator grants it for names below app/{id}/: `{command}`"
    );
    ApiError::new(Reason::Denied, message)
}
