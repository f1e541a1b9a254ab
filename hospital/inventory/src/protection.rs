//! How the traffic of a conversation is protected.

use collector_api::password::Mechanism;
use collector_api::v1;

use crate::limits::FTP_DATA_MS;
use crate::row::{Protection, RowRoute};

/// `all` are the conversations of the same device.
pub(crate) fn of(
    conversation: &v1::Conversation,
    all: &[v1::Conversation],
    routes: &[RowRoute],
) -> Protection {
    let has_tls = |version: &str| version.starts_with("TLS") || version.starts_with("SSL");
    // A route of the protocol `tls` forwards whatever the device sends, also plain text.
    let is_passed_through = conversation
        .id
        .as_ref()
        .is_some_and(|id| id.protocol == "tls");
    let device_has_tls = has_tls(&conversation.device_tls);
    if is_passed_through && device_has_tls {
        Protection::EndToEnd
    } else if conversation.plaintext_fallback {
        Protection::Plaintext
    } else if is_ftp(conversation) && !has_data_routes(conversation, all, routes) {
        Protection::PastWard
    } else if device_has_tls && has_tls(&conversation.server_tls) {
        Protection::EndToEnd
    } else {
        Protection::AllButLastMetre
    }
}

/// Released gateways report only its password.
fn is_ftp(conversation: &v1::Conversation) -> bool {
    conversation.message_kinds.iter().any(|kind| kind == "FTP")
        || conversation
            .passwords
            .iter()
            .any(|used| used.mechanism() == Some(Mechanism::Ftp))
}

/// Whether the services that are named as its data ports are routed, and had traffic with it.
fn has_data_routes(
    control: &v1::Conversation,
    all: &[v1::Conversation],
    routes: &[RowRoute],
) -> bool {
    let prefix = format!("{}-data", service(control));
    all.iter().any(|other| {
        let is_removed = other
            .answers
            .as_ref()
            .is_some_and(|answers| answers.cluster_route)
            && routes.iter().all(|route| route.service != service(other));
        !is_removed
            && service(other).starts_with(&prefix)
            && other.last_seen_ms + FTP_DATA_MS >= control.last_seen_ms
    })
}

fn service(conversation: &v1::Conversation) -> &str {
    conversation.id.as_ref().map_or("", |id| &id.service)
}
