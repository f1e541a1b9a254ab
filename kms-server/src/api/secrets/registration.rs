//! Finds out whether an application is registered as the collector, which reads no secret.

use common::document::DocumentKind;
use serde_json::Value;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::policy::{Principal, PrincipalKind};
use crate::state::{DocumentKey, RecordPath};

/// Whether the document `collector/default` names this principal.
///
/// # Errors
/// When the document does not open.
pub(crate) fn is_registered_collector(
    node: &NodeContext,
    principal: &Principal,
) -> Result<bool, ApiError> {
    if principal.kind != PrincipalKind::App {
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
