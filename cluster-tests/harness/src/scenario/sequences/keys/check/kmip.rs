//! Reads the storage array's keys back. Each function returns what is affected.

use serde_json::json;

use crate::process::tool::elements;
use crate::scenario::sequences::keys::model::Model;
use crate::scenario::sequences::keys::world::World;

/// Those that Get does not return as they were, or that their name does not lead to.
pub(super) fn lost_keys(world: &World, model: &Model) -> Vec<String> {
    let mut line = String::new();
    for (id, key) in model.kms.kmip.live() {
        line += &format!(" get {id} locate {}", key.name.as_deref().unwrap_or("none"));
    }
    if line.is_empty() {
        return Vec::new();
    }

    let results = world.array_request(&line);
    let mut lost = Vec::new();
    for ((id, key), [got, located]) in model.kms.kmip.live().zip(results.as_chunks().0) {
        let value = got["value"].as_str();
        let has_value = value.is_some() && key.value.as_deref().is_none_or(|it| value == Some(it));

        if !has_value || (key.name.is_some() && located["ids"] != json!([id])) {
            lost.push(format!("{id} ({}, {located})", got["refused"]));
        }
    }
    lost
}

/// The destroyed ones that no operator could bring back.
pub(super) fn erased_keys(world: &World, model: &Model) -> Vec<String> {
    let mut destroyed = Vec::from_iter(model.kms.kmip.destroyed().cloned());
    if !destroyed.is_empty() {
        let listed = world.kmip_objects();
        destroyed.retain(|id| elements(&listed).iter().all(|object| object["id"] != *id));
    }
    destroyed
}

/// Without a node, the listener must close the connection.
pub(super) fn answers(world: &World, model: &Model) -> Vec<String> {
    let Some((id, _)) = model.kms.kmip.live().next() else {
        return Vec::new();
    };

    let results = world.array_request(&format!("get {id}"));
    let answered = results.iter().filter(|result| result["closed"].is_null());
    answered
        .map(|it| format!("{id} ({})", it["refused"]))
        .collect()
}
