//! Deletes versions and secrets, and brings versions back. The cluster decides who may undo what.

use kms_client::Client;
use kms_client::model::Secret;
use kms_client::reason::Reason;
use serde_json::Value;

use super::metadata;
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result, no_content};

pub(super) async fn delete_current(client: &Client, name: &str) -> Result {
    unless_missing(client.delete_secret_versions(name, &[]).await)?;
    no_content()
}

pub(super) async fn delete(client: &Client, name: &str, request: &Request) -> Result {
    let named = named_versions(request)?;
    unless_missing(client.delete_secret_versions(name, &named).await)?;
    no_content()
}

/// Vault is silent about a version that stays unreadable. Here an operator may still save it, for a
/// limited time, so the answer has a warning.
pub(super) async fn undelete(client: &Client, name: &str, request: &Request) -> Result {
    let named = named_versions(request)?;
    let changed = unless_missing(client.undelete_secret(name, &named).await)?;
    let is_complete = |secret: &Secret| named.iter().all(|number| is_readable(secret, *number));
    if changed.as_ref().is_some_and(is_complete) {
        return no_content();
    }

    // Only a description has the hidden versions, and those of a removed secret.
    let described = metadata::describe_if_permitted(client, name).await?;
    let lacks_one = |secret: Secret| named.iter().any(|number| is_deleted(&secret, *number));
    if !described.or(changed).is_some_and(lacks_one) {
        return no_content();
    }

    let warning = format!(
        "not every version was brought back: only an operator undoes destroy or the deletion of a \
         whole secret, within seven days, with `ward secret undelete {name} --version N`"
    );
    Answer::new("kv", &Value::Null)
        .with_warning(Some(warning))
        .ok()
}

pub(super) async fn destroy(client: &Client, name: &str, request: &Request) -> Result {
    let named = named_versions(request)?;
    match client.destroy_secret_versions(name, &named).await {
        Err(error) if error.reason() == Reason::VersionNewer => {
            destroy_at_older_nodes(client, name, &named).await
        }
        destroyed => unless_missing(destroyed).and_then(|_| no_content()),
    }
}

pub(super) async fn remove(client: &Client, name: &str) -> Result {
    unless_missing(client.delete_secret(name, None).await)?;
    no_content()
}

/// Nodes before 0.4.0 take one version at a time, and never the one in use.
async fn destroy_at_older_nodes(client: &Client, name: &str, named: &[u32]) -> Result {
    let Some(secret) = unless_missing(client.describe_secret(name).await)? else {
        return no_content();
    };
    if secret
        .current_version
        .is_some_and(|current| named.contains(&current))
    {
        return Err(Refusal::invalid(
            "the current version can be destroyed once every node is upgraded; until then, write \
             a newer one first. Nothing was destroyed",
        ));
    }

    for stored in secret.versions {
        if named.contains(&stored.version) {
            unless_missing(client.delete_secret(name, Some(stored.version)).await)?;
        }
    }
    no_content()
}

/// Never empty, since the cluster would then choose the versions.
fn named_versions(request: &Request) -> Result<Vec<u32>> {
    request.require(Operation::Write)?;
    let named = request.fields.numbers("versions")?;
    if named.is_empty() {
        return Err(Refusal::invalid("no version number provided"));
    }
    Ok(named)
}

fn is_readable(secret: &Secret, number: u32) -> bool {
    secret.versions.iter().any(|it| it.version == number)
}

/// Whether the secret has had this version, which is now hidden or erased.
fn is_deleted(secret: &Secret, number: u32) -> bool {
    let hidden = secret.hidden_versions.iter().map(|it| it.version.version);
    let highest = hidden.chain(secret.current_version).max().unwrap_or(0);

    (1..=highest).contains(&number) && !is_readable(secret, number)
}

/// Deleting what does not exist is no error in Vault.
fn unless_missing<T>(result: kms_client::Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.reason() == Reason::ObjectNotFound => Ok(None),
        result => Ok(Some(result?)),
    }
}
