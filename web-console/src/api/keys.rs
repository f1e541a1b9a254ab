//! The names and ages of keys and seals, and the rotation of a key. The cluster audits these reads,
//! so the page does not poll them.

use common::error::Error;
use common::reason::Reason;
use kms_client::model::{Key, KeyState, Seal};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::page::{Rows, own_actor, record_view};
use crate::exchange::{self, Request, Response};
use crate::limits::CLUSTER_STATUS_WAIT;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct ListedKey {
    name: String,
    version: u32,
    /// When that version was made.
    created_ms: u64,
    is_enabled: bool,
    /// The next rotation by period, or 0.
    due_ms: u64,
    is_overdue: bool,
}

#[derive(Deserialize)]
struct RotationRequest {
    /// The key's name.
    id: String,
    change: Rotation,
}

#[derive(Deserialize)]
struct Rotation {
    /// The primary version that the person has seen.
    version: u32,
}

/// The keys whose names begin with `search`, the one with the oldest primary version first.
pub(super) async fn list(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let actor = state.actor(session)?;
    let prefix = request.parameter("search");
    let keys = Box::pin(actor.client.list_keys(prefix.trim()));
    let mut keys = timeout(CLUSTER_STATUS_WAIT, keys).await.map_err(|_| {
        let message = "the keys were not listed in time; type how the name of a key begins";
        Error::new(Reason::Deadline, message)
    })??;
    keys.sort_by_cached_key(primary_created_ms);
    let now_ms = sys::clock::wall_ms();
    let offset = request.number("offset");
    let limit = request.number("limit");
    let rows = Rows::of(&keys, offset, limit, |key| ListedKey {
        name: key.name.clone(),
        version: key.primary_version.0,
        created_ms: primary_created_ms(key),
        is_enabled: key.state == KeyState::Enabled,
        due_ms: key.rotation.map_or(0, |it| it.due_ms),
        is_overdue: key.is_rotation_overdue(now_ms),
    });
    exchange::json(&json!({"keys": rows, "may_rotate": actor.privileges.may_rotate()}))
}

pub(super) async fn seals(state: &State, session: &Session) -> Result<Response, Error> {
    let actor = own_actor(state, session)?;
    let listed = timeout(CLUSTER_STATUS_WAIT, Box::pin(actor.client.list_seals())).await;
    let slow = || Error::new(Reason::Deadline, "the cluster is slow to answer");
    let listed = listed.map_err(|_| slow())??;
    let row = |seal: &Seal| {
        json!({
            "name": seal.name,
            "kind": seal.kind.as_str(),
            "proved_ms": seal.proved_ms.unwrap_or(0),
            "is_pending": seal.pending,
        })
    };
    exchange::json(&Value::from_iter(listed.seals.iter().map(row)))
}

/// Of two people who rotate the version that both have seen, the second is refused.
pub(super) async fn rotate(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let RotationRequest { id, change } = request.json()?;
    let client = state.actor(session)?.client.with_own_warnings();
    let key = Box::pin(client.describe_key(id.as_str())).await?;
    if key.primary_version.0 != change.version {
        let message = "this key was rotated meanwhile, and is not rotated again";
        return Err(Error::new(Reason::Conflict, message));
    }
    let rotated = Box::pin(client.rotate_key(key.id, Some(key.primary_version))).await?;
    let warnings = Vec::from_iter(client.take_backup_warning().map(|it| it.to_string()));
    exchange::json(&json!({"version": rotated.primary_version.0, "warnings": warnings}))
}

fn primary_created_ms(key: &Key) -> u64 {
    let mut versions = key.versions.iter();
    let primary = versions.find(|it| it.version == key.primary_version);
    primary.map_or(0, |it| it.created_ms)
}
