//! `data/PATH`: reads, writes and patches the value of a secret.

use std::hash::{DefaultHasher, Hash, Hasher};

use http::StatusCode;
use kms_client::Client;
use kms_client::model::{SECRET_BYTES_MAX, SecretWritten};
use kms_client::reason::Reason;
use serde_json::{Value, json};
use tokio::sync::RwLock;
use tokio::time::{Instant, timeout, timeout_at};

use super::json;
use super::metadata::{self, Version};
use crate::fields::Fields;
use crate::limits::WRITE_WAIT_MAX;
use crate::request::Request;
use crate::response::{Answer, Refusal, Result};

/// Lets a patch exclude this agent's other writes of its secret. Otherwise it would begin again
/// after each of them, with a reading that is audited and counts against a quota.
pub(crate) struct WriteLocks(Vec<RwLock<()>>);

impl WriteLocks {
    pub(crate) fn new() -> Self {
        Self((0..WRITE_LOCKS).map(|_| RwLock::new(())).collect())
    }

    fn of(&self, name: &str) -> &RwLock<()> {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        &self.0[hasher.finish() as usize % WRITE_LOCKS]
    }
}

pub(super) async fn read(client: &Client, name: &str, fields: &Fields) -> Result {
    let requested = fields.number("version")?.filter(|version| *version != 0);
    let found = match requested {
        Some(_) => client.read_secret(name, requested, REASON).await,
        None => client.read_current_secret(name, REASON).await,
    };
    let found = match found {
        Err(error) if error.reason() == Reason::ObjectNotFound => {
            return not_readable(client, name, requested).await;
        }
        found => found.map_err(Refusal::of_read)?,
    };

    let data = json::as_object(found.value.expose());
    let version = Version::readable(found.version, found.written_ms);
    let metadata = version.metadata(&found.custom_metadata);
    let answer = Answer::of_text("kv", format!(r#"{{"data":{data},"metadata":{metadata}}}"#));
    answer.with_warning(fields.ignored("version")).ok()
}

pub(super) async fn write(
    client: &Client,
    locks: &WriteLocks,
    name: &str,
    request: &Request,
) -> Result {
    let data = data_of(request)?;
    let expected = expected_version(&request.fields)?;

    let lock = timeout(WRITE_WAIT_MAX, locks.of(name).read()).await;
    let _shared = lock.map_err(|_| congested())?;

    match store(client, name, data, expected).await? {
        Some(written) => acknowledge(client, &written, request),
        None if expected.is_some() => Err(stale_cas()),
        // Nodes before 0.4.0 do not queue simultaneous writes.
        None => Err(congested()),
    }
}

/// Reads, merges and writes; again if another writer was faster.
pub(super) async fn patch(
    client: &Client,
    locks: &WriteLocks,
    name: &str,
    request: &Request,
) -> Result {
    let changes = data_of(request)?;
    let expected = expected_version(&request.fields)?;
    if expected.is_none() {
        check_cas_is_optional(client, name).await?;
    }

    let deadline = Instant::now() + WRITE_WAIT_MAX;
    let lock = timeout_at(deadline, locks.of(name).write()).await;
    let _exclusive = lock.map_err(|_| congested())?;

    let mut refused_version = None;
    while Instant::now() < deadline {
        let former = client.read_current_secret(name, REASON).await?;
        if expected.is_some_and(|version| version != former.version) {
            return Err(stale_cas());
        }
        // Nodes before 0.4.0 compare with the newest version, even if that is not in use.
        if refused_version == Some(former.version) {
            return Err(Refusal::invalid(
                "a newer version is not in use; nothing was stored. Have an operator confirm or \
                 remove it, or upgrade the nodes",
            ));
        }

        let data = json::merged(&json::as_object(former.value.expose()), changes);
        if let Some(written) = store(client, name, &data, Some(former.version)).await? {
            return acknowledge(client, &written, request);
        }
        refused_version = Some(former.version);
    }
    Err(congested())
}

/// The 404 of a deleted version has its metadata, by which clients tell it from an unknown one.
async fn not_readable(client: &Client, name: &str, requested: Option<u32>) -> Result {
    let secret = metadata::describe_if_permitted(client, name).await?;
    let secret = secret
        .filter(|secret| !secret.removed)
        .ok_or_else(Refusal::not_found)?;

    let number = requested.or(secret.current_version);
    let mut versions = Version::all_of(&secret).into_iter();
    let deleted = versions.find(|version| Some(version.number) == number && !version.is_readable());
    let metadata = deleted
        .ok_or_else(Refusal::not_found)?
        .metadata(&secret.custom_metadata);

    let data = json!({ "data": null, "metadata": metadata });
    Answer::new("", &data).with_status(StatusCode::NOT_FOUND)
}

/// The cluster cannot apply `cas_required` to a patch, which always names the version that it read.
async fn check_cas_is_optional(client: &Client, name: &str) -> Result<()> {
    let secret = metadata::describe_if_permitted(client, name).await?;
    if secret.is_some_and(|secret| secret.cas_required && !secret.removed) {
        return Err(Refusal::invalid(
            "check-and-set parameter required for this call: send the current version as \
             options.cas",
        ));
    }
    Ok(())
}

/// Returns `None` if another writer was faster.
async fn store(
    client: &Client,
    name: &str,
    data: &str,
    expected: Option<u32>,
) -> Result<Option<SecretWritten>> {
    let written = client.add_secret_version(name, data.as_bytes(), expected);
    match written.await {
        Err(error) if error.reason() == Reason::Conflict => Ok(None),
        written => Ok(Some(written?)),
    }
}

fn acknowledge(client: &Client, written: &SecretWritten, request: &Request) -> Result {
    let mut versions = written.secret.versions.iter();
    let stored = versions.find(|stored| stored.version == written.version);
    let written_ms = stored.map_or(0, |stored| stored.written_ms);
    let version = Version::readable(written.version, written_ms);

    Answer::new("kv", &version.metadata(&written.secret.custom_metadata))
        .with_warning(request.fields.ignored("data options version"))
        .with_backup_warning(client)
        .ok()
}

fn data_of(request: &Request) -> Result<&str> {
    let body = std::str::from_utf8(&request.body).unwrap_or_default();
    match json::member(body, "data").filter(|data| data.starts_with('{')) {
        Some(data) if data.len() > SECRET_BYTES_MAX => Err(Refusal::invalid(
            "a secret has at most 48 KiB; nothing was stored. Encrypt larger data with transit",
        )),
        Some(data) => Ok(data),
        None => Err(Refusal::invalid(
            r#"no data provided: send an object, as in {"data": {"password": "…"}}"#,
        )),
    }
}

fn expected_version(fields: &Fields) -> Result<Option<u32>> {
    match fields.get("options") {
        None => Ok(None),
        Some(Value::Object(options)) => Fields::new(options.clone()).number("cas").map_err(|_| {
            Refusal::invalid(format!("{CAS_MISMATCH}: cas is a whole number from 0 on"))
        }),
        Some(_) => Err(Refusal::invalid("options must be an object")),
    }
}

fn stale_cas() -> Refusal {
    Refusal::invalid(format!(
        "{CAS_MISMATCH}: nothing was stored; read the secret again"
    ))
}

fn congested() -> Refusal {
    let message = "other writers were faster each time; nothing was stored, try again";
    Refusal::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

const CAS_MISMATCH: &str = "check-and-set parameter did not match the current version";

/// In the audit record of each reading (ADR 0059).
const REASON: &str = "requested by the application through ward agent";

/// Names share the locks by their hash, so that none needs to be removed.
const WRITE_LOCKS: usize = 256;
