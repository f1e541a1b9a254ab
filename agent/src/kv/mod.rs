//! Vault's KV version 2 over Ward's secrets. A version's value is the JSON text of its `data`.

mod json;

use std::collections::BTreeSet;

use http::StatusCode;
use kms_client::internal::time;
use kms_client::model::{SECRET_BYTES_MAX, Secret};
use kms_client::reason::Reason;
use kms_client::{Client, Error};
use serde_json::{Map, Value, json};

use crate::fields::Fields;
use crate::limits::{NAME_BYTES_MAX, PATCH_ATTEMPTS_MAX};
use crate::mounts::is_name;
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result, no_content};

pub(crate) async fn respond(client: &Client, prefix: &str, path: &str, request: Request) -> Result {
    let (endpoint, path) = path.split_once('/').unwrap_or((path, ""));
    let name = format!("{prefix}{path}");
    let is_valid = is_name(&name) && name.len() <= NAME_BYTES_MAX;
    match (endpoint, request.operation) {
        ("metadata", Operation::List) => list(client, &name).await,
        ("data" | "metadata", Operation::Read) if !is_valid => Err(Refusal::not_found()),
        ("data", Operation::Write) if !is_valid => Err(Refusal::invalid(format!(
            "a secret's name has at most {} letters, digits and `/ - . _`, with a letter or \
                 digit at its beginning and after each `/`",
            NAME_BYTES_MAX.saturating_sub(prefix.len())
        ))),
        ("data", Operation::Read) => read(client, &name, &request.fields).await,
        ("data", Operation::Write) => write(client, &name, &request).await,
        ("data", Operation::Patch) => patch(client, &name, &request).await,
        ("metadata", Operation::Read) => metadata(client, &name).await,
        ("metadata", Operation::Delete) => {
            unless_missing(client.delete_secret(&name, None).await).and_then(|()| no_content())
        }
        ("destroy", _) => destroy(client, &name, &request).await,
        ("config", Operation::Read) => {
            let data =
                json!({ "cas_required": false, "delete_version_after": "0s", "max_versions": 0 });
            Answer::new("kv", &data).ok()
        }
        ("data", Operation::Delete) | ("delete" | "undelete", _) => Err(Refusal::unsupported(
            "a deletion that can be undone",
            "destroy/PATH destroys old versions, and DELETE metadata/PATH the whole secret",
        )),
        ("metadata" | "config", _) => Err(Refusal::unsupported(
            &format!("writing {endpoint}"),
            "a secret has no settings, and its versions stay until you destroy them",
        )),
        ("subkeys" | "detailed-metadata", _) => {
            Err(Refusal::unsupported(endpoint, "read data/PATH instead"))
        }
        _ => Err(Refusal::unknown_path(
            "this is KV version 2: read and write data/PATH, and list metadata/PATH",
        )),
    }
}

async fn read(client: &Client, name: &str, fields: &Fields) -> Result {
    let version = fields.number("version")?.filter(|version| *version != 0);
    let found = client.read_secret(name, version, REASON).await;
    let found = found.map_err(Refusal::of_read)?;
    let data = json::as_object(found.value.expose());
    let metadata = version_metadata(found.version, found.written_ms);
    let answer = Answer::of_text("kv", format!(r#"{{"data":{data},"metadata":{metadata}}}"#));
    answer.with_warning(fields.ignored("version")).ok()
}

async fn write(client: &Client, name: &str, request: &Request) -> Result {
    let data = data_of(request)?;
    let expected = expected_version(&request.fields)?;
    written(store(client, name, data, expected).await, request)
}

/// Reads, merges and writes; without `cas` again if another writer was faster.
async fn patch(client: &Client, name: &str, request: &Request) -> Result {
    let changes = data_of(request)?;
    let expected = expected_version(&request.fields)?;
    let mut attempts = 0;
    loop {
        let former = client.read_secret(name, None, REASON).await?;
        let data = json::merged(&json::as_object(former.value.expose()), changes);
        let stored = match expected {
            Some(version) if version != former.version => Err(another_version()),
            Some(_) | None => store(client, name, &data, Some(former.version)).await,
        };
        attempts += 1;
        let is_conflict = |error: &Error| error.reason() == Reason::Conflict;
        let may_repeat = expected.is_none() && attempts < PATCH_ATTEMPTS_MAX;
        if !(may_repeat && stored.as_ref().is_err_and(is_conflict)) {
            return written(stored, request);
        }
    }
}

/// Returns the metadata of the new version.
async fn store(
    client: &Client,
    name: &str,
    data: &str,
    expected: Option<u32>,
) -> kms_client::Result<Value> {
    let written = client.add_secret_version(name, data.as_bytes(), expected);
    let written = written.await?;
    let mut versions = written.secret.versions.iter();
    let version = versions.find(|it| it.version == written.version);
    let written_ms = version.map_or(0, |version| version.written_ms);
    Ok(version_metadata(written.version, written_ms))
}

fn written(stored: kms_client::Result<Value>, request: &Request) -> Result {
    let metadata = match stored {
        Err(error) if error.reason() == Reason::Conflict => {
            if expected_version(&request.fields)?.is_some() {
                return Err(Refusal::invalid(another_version().message()));
            }
            let message = "other writers were faster each time; nothing was stored, try again";
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, message));
        }
        // Name and size were checked, so it is the number of versions.
        Err(error) if error.reason() == Reason::InvalidArgument => {
            let message = format!("{}, with destroy/PATH", error.message());
            return Err(Refusal::invalid(message));
        }
        stored => stored?,
    };
    let warning = request.fields.ignored("data options version");
    Answer::new("kv", &metadata).with_warning(warning).ok()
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

/// Lists the secrets and folders directly below `folder`.
async fn list(client: &Client, folder: &str) -> Result {
    let folder = format!("{}/", folder.trim_end_matches('/'));
    let secrets = client.list_secrets(&folder).await?;
    let below = secrets
        .iter()
        .filter_map(|it| it.name.strip_prefix(&folder));
    let keys = BTreeSet::from_iter(below.filter_map(|name| name.split_inclusive('/').next()));
    if keys.is_empty() {
        return Err(Refusal::not_found());
    }
    Answer::new("kv", &json!({ "keys": keys })).ok()
}

async fn metadata(client: &Client, name: &str) -> Result {
    let described = client.describe_secret(name).await;
    let Secret { versions, .. } = described.map_err(Refusal::of_read)?;
    let (Some(oldest), Some(newest)) = (versions.first(), versions.last()) else {
        return Err(Refusal::not_found());
    };
    let mut listed = Map::new();
    for version in &versions {
        let created = time::rfc3339_or_unknown(version.written_ms);
        let metadata = json!({ "created_time": created, "deletion_time": "", "destroyed": false });
        listed.insert(version.version.to_string(), metadata);
    }
    let data = json!({
        "cas_required": false, "created_time": time::rfc3339_or_unknown(oldest.written_ms),
        "current_version": newest.version, "custom_metadata": null, "delete_version_after": "0s",
        "max_versions": 0, "oldest_version": if oldest.version > 1 { oldest.version } else { 0 },
        "updated_time": time::rfc3339_or_unknown(newest.written_ms), "versions": listed,
    });
    Answer::new("kv", &data).ok()
}

async fn destroy(client: &Client, name: &str, request: &Request) -> Result {
    request.require(Operation::Write)?;
    let named = request.fields.numbers("versions")?;
    if named.is_empty() {
        return Err(Refusal::invalid("no version number provided"));
    }
    let versions = unless_missing(client.describe_secret(name).await.map(|it| it.versions))?;
    let versions = Vec::from_iter(versions.iter().map(|it| it.version));
    // Readers would get the version before it, as if that were current.
    if versions.last().is_some_and(|newest| named.contains(newest)) {
        return Err(Refusal::unsupported(
            "destroying the newest version",
            "write a newer one first, or DELETE metadata/PATH; nothing was destroyed",
        ));
    }
    for version in versions.into_iter().filter(|it| named.contains(it)) {
        unless_missing(client.delete_secret(name, Some(version)).await)?;
    }
    no_content()
}

/// Deleting what does not exist is no error in Vault.
fn unless_missing<T: Default>(result: kms_client::Result<T>) -> Result<T> {
    match result {
        Err(error) if error.reason() == Reason::ObjectNotFound => Ok(T::default()),
        result => Ok(result?),
    }
}

fn version_metadata(version: u32, written_ms: u64) -> Value {
    json!({
        "created_time": time::rfc3339_or_unknown(written_ms), "custom_metadata": null,
        "deletion_time": "", "destroyed": false, "version": version,
    })
}

fn another_version() -> Error {
    let message = format!("{CAS_MISMATCH}: nothing was stored; read the secret again");
    Error::new(Reason::Conflict, message)
}

const CAS_MISMATCH: &str = "check-and-set parameter did not match the current version";

/// In the audit record of each reading (ADR 0059).
const REASON: &str = "requested by the application through ward agent";
