//! Routes and services between their stored form and the types of `common`.

use std::collections::BTreeMap;

use prost::Message;
use routes::{EntryName, Route, Service};
use ward_proto::v1;

use crate::api::error::ApiError;
use crate::state::{Index, RouteKey, is_id};

#[derive(Default)]
pub(crate) struct Entries {
    /// By device and service.
    pub(crate) routes: BTreeMap<RouteKey, Route>,
    /// By name.
    pub(crate) services: BTreeMap<String, Service>,
}

impl Entries {
    /// Those of a state.
    ///
    /// # Errors
    /// INTERNAL for a record that cannot be decoded.
    pub(crate) fn of(index: &Index) -> Result<Self, ApiError> {
        let mut entries = Self::default();
        for (key, entry) in index.route_entries(RouteKey::service("")) {
            if key.is_service() {
                let service = decode::<v1::Service>(&entry.message)?.into();
                entries.services.insert(key.service.clone(), service);
            } else {
                let route = decode::<v1::Route>(&entry.message)?.try_into();
                entries
                    .routes
                    .insert(key.clone(), route.map_err(|_| malformed())?);
            }
        }
        Ok(entries)
    }
}

/// The message of a stored entry.
///
/// # Errors
/// INTERNAL when it cannot be decoded.
pub(crate) fn decode<M: Message + Default>(message: &[u8]) -> Result<M, ApiError> {
    M::decode(message).map_err(|_| malformed())
}

pub(crate) fn key_of(name: &EntryName) -> RouteKey {
    let v1::EntryName { device_id, service } = name.into();
    RouteKey { device_id, service }
}

/// The key of an entry that a caller names, if the name is well formed.
pub(crate) fn checked_key(v1::EntryName { device_id, service }: v1::EntryName) -> Option<RouteKey> {
    let is_name = is_id(&service) && (device_id.is_empty() || is_id(&device_id));
    is_name.then_some(RouteKey { device_id, service })
}

pub(crate) fn name_of(key: &RouteKey) -> v1::EntryName {
    let RouteKey { device_id, service } = key.clone();
    v1::EntryName { device_id, service }
}

/// The audit log's text of a changed entry: a line with `-` for what it was and one with `+` for
/// what it is, each with JSON. An empty message stands for no entry.
pub(crate) fn describe_change(key: &RouteKey, before: &[u8], after: &[u8]) -> String {
    let line = |(sign, message): (char, &[u8])| {
        let (kind, json) = if key.is_service() {
            let service = Service::from(v1::Service::decode(message).ok()?);
            ("service", serde_json::to_string(&service))
        } else {
            let route = Route::try_from(v1::Route::decode(message).ok()?).ok()?;
            ("route", serde_json::to_string(&route))
        };
        Some(format!("{sign} {kind} {}\n", json.ok()?))
    };
    let sides = [('-', before), ('+', after)].into_iter();
    let sides = sides.filter(|(_, message)| !message.is_empty());
    sides.filter_map(line).collect()
}

fn malformed() -> ApiError {
    ApiError::internal("a stored route or service is malformed")
}
