//! The attributes of a MISP event, also those of its objects.

use serde_json::Value;

use super::{add, date_ms, flag};
use crate::formats::json::{items, raw, text};
use crate::indicator::{Indicator, IndicatorFile, IndicatorState, Observable};
use crate::limits::{ID_CHARS_MAX, INDICATOR_CHARS_MAX};
use crate::model::ParseError;

/// PyMISP writes an event without the `Event` around it.
pub(super) fn event_in(part: &Value) -> Option<&Value> {
    let is_bare = part["Attribute"].is_array() || part["Object"].is_array();
    let wrapped = part.get("Event").filter(|event| event.is_object());
    wrapped.or(is_bare.then_some(part))
}

pub(super) fn read(event: &Value, file: &mut IndicatorFile) -> Result<(), ParseError> {
    let title = text(&event["info"], INDICATOR_CHARS_MAX);
    let event_ms = timestamp_ms(event).or_else(|| date_ms(&event["date"]));
    for parent in std::iter::once(event).chain(items(&event["Object"])) {
        for attribute in items(&parent["Attribute"]) {
            let withdrawal = withdrawal(attribute, parent);
            let value = value(raw(&attribute["type"]), raw(&attribute["value"]));
            // Comments and links are attributes too, and no indicators.
            if withdrawal.is_some() && matches!(value, Observable::Unusable(..)) {
                continue;
            }
            let modified_ms = timestamp_ms(attribute).or(event_ms).unwrap_or(0);
            let seen_ms = date_ms(&attribute["last_seen"]).max(date_ms(&attribute["first_seen"]));
            let indicator = Indicator {
                id: text(&attribute["uuid"], ID_CHARS_MAX),
                title: title.clone(),
                modified_ms,
                dated_ms: modified_ms.max(seen_ms.unwrap_or(0)),
                withdrawal,
                ..Indicator::default()
            };
            add(file, indicator, vec![value])?;
        }
    }
    file.updated_ms = file.updated_ms.max(event_ms.unwrap_or(0));
    Ok(())
}

fn withdrawal(attribute: &Value, parent: &Value) -> Option<IndicatorState> {
    if [attribute, parent]
        .iter()
        .any(|it| flag(&it["deleted"]) == Some(true))
    {
        return Some(IndicatorState::Revoked);
    }
    (flag(&attribute["to_ids"]) == Some(false)).then_some(IndicatorState::NotForDetection)
}

/// A composite type, such as `domain|ip`, has a value with two parts.
fn value(type_name: &str, written: &str) -> Observable {
    let mut parts = type_name.rsplit('|').zip(written.rsplit('|'));
    let usable = parts.find_map(|(name, part)| match name {
        "ip" | "ip-src" | "ip-dst" => Some(Observable::address(part)),
        "sha256" => Some(Observable::sha256(part)),
        _ => None,
    });
    usable.unwrap_or_else(|| Observable::other(type_name, written))
}

/// MISP writes seconds, mostly as a text.
fn timestamp_ms(item: &Value) -> Option<u64> {
    let written = &item["timestamp"];
    let seconds = written.as_u64().or_else(|| raw(written).parse().ok());
    let in_seconds = seconds.and_then(|seconds| seconds.checked_mul(1_000));
    in_seconds.or_else(|| date_ms(written))
}
