//! Checks and bounds the texts that gateways send.

use std::net::IpAddr;

use collector_api::fact;
use collector_api::limits::TEXT_BYTES_MAX;
use collector_api::v1::{ConversationId, Fact};
use common::ids::{is_id, is_service_name};

use crate::limits::LABEL_BYTES_MAX;

/// A text of at most 256 bytes without control characters.
pub(super) fn text(text: &str) -> String {
    bounded(text, TEXT_BYTES_MAX)
}

/// The same for a reason, a version or a kind of message, which are shorter.
pub(super) fn label(text: &str) -> String {
    bounded(text, LABEL_BYTES_MAX)
}

/// Whether its service and protocol are names. Its device is checked against the cluster's.
pub(super) fn is_conversation(id: &ConversationId) -> bool {
    is_service_name(&id.service) && is_id(&id.protocol, LABEL_BYTES_MAX)
}

/// The fact as it is stored; `None` if it is empty or malformed.
pub(super) fn fact(Fact { name, value }: Fact) -> Option<Fact> {
    let value = match name.as_str() {
        fact::ADDRESS => address(&value)?,
        fact::MAC => mac(&value)?,
        fact::HL7_EUI64 => is_hex(&value, 16).then(|| value.to_ascii_uppercase())?,
        _ => text(value.trim()),
    };
    (is_id(&name, LABEL_BYTES_MAX) && !value.is_empty()).then_some(Fact { name, value })
}

/// An IP address in its canonical form.
pub(super) fn address(text: &str) -> Option<String> {
    Some(text.parse::<IpAddr>().ok()?.to_canonical().to_string())
}

/// A MAC address in lower case with colons.
pub(super) fn mac(text: &str) -> Option<String> {
    let is_mac = text.len() == 17 && text.split(':').all(|part| is_hex(part, 2));
    is_mac.then(|| text.to_ascii_lowercase())
}

pub(super) fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn bounded(text: &str, bytes_max: usize) -> String {
    let text = &text[..text.floor_char_boundary(bytes_max)];
    text.replace(char::is_control, "?")
}
