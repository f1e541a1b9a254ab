//! The settings of a secret, which are written to `metadata/PATH`, and the fixed ones of a mount.

use kms_client::Client;
use kms_client::model::SecretSettingsChange;
use serde_json::{Value, json};

use super::metadata;
use crate::fields::Fields;
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result, no_content};

/// A write creates the secret if there is none: External Secrets marks it before its first value.
pub(super) async fn configure(client: &Client, name: &str, request: &Request) -> Result {
    let change = requested_change(request.operation, &request.fields)?;
    if request.operation == Operation::Patch {
        metadata::describe(client, name).await?;
    }

    if change != SecretSettingsChange::default() {
        client.configure_secret(name, change).await?;
    }

    // With a misspelt name, the caller would rely on a setting that is off.
    let known = "max_versions cas_required custom_metadata delete_version_after";
    match request.fields.ignored(known) {
        None => no_content(),
        warning => Answer::new("kv", &Value::Null).with_warning(warning).ok(),
    }
}

/// Percona's keyring recognizes KV version 2 by these three fields.
pub(super) fn read_mount() -> Result {
    let data = json!({ "cas_required": false, "delete_version_after": "0s", "max_versions": 0 });
    Answer::new("kv", &data).ok()
}

/// A setting that is missing stays as it is, and one that is `null` is removed.
fn requested_change(operation: Operation, fields: &Fields) -> Result<SecretSettingsChange> {
    // Many clients always send it, as 0.
    if fields
        .seconds("delete_version_after")?
        .is_some_and(|seconds| seconds > 0)
    {
        let remedy = "no version expires; set max_versions, or delete versions yourself";
        return Err(Refusal::unsupported("delete_version_after", remedy));
    }

    let mut change = SecretSettingsChange::default();
    if fields.contains("max_versions") {
        change.max_versions = Some(fields.number("max_versions")?.unwrap_or_default());
    }
    if fields.contains("cas_required") {
        change.cas_required = Some(fields.flag("cas_required")?);
    }

    let Some(entries) = fields.get("custom_metadata") else {
        change.clear_metadata = fields.contains("custom_metadata");
        return Ok(change);
    };
    let is_merged = operation == Operation::Patch;
    change.clear_metadata = !is_merged;

    for (key, value) in entries.as_object().ok_or_else(malformed_metadata)? {
        if is_merged && value.is_null() {
            change.remove_metadata.push(key.clone());
        } else {
            change.set_metadata.insert(key.clone(), as_text(value)?);
        }
    }
    Ok(change)
}

/// Converts as Vault does. Playbooks in YAML often send numbers and booleans.
fn as_text(value: &Value) -> Result<String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        Value::Bool(flag) => Ok(u8::from(*flag).to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => Err(malformed_metadata()),
    }
}

fn malformed_metadata() -> Refusal {
    Refusal::invalid(
        r#"custom_metadata validation failed: send an object of strings, as in {"owner": "lab"}"#,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(operation: Operation, body: Value) -> Result<SecretSettingsChange> {
        requested_change(
            operation,
            &Fields::new(serde_json::from_value(body).unwrap()),
        )
    }

    #[test]
    fn only_the_named_settings_change() {
        let body = json!({"max_versions": "5", "delete_version_after": "0s"});
        let mut expected = SecretSettingsChange::default();
        expected.max_versions = Some(5);

        assert_eq!(parse(Operation::Write, body).unwrap(), expected);
    }

    #[test]
    fn a_write_replaces_custom_metadata_and_a_patch_merges_it() {
        let written = parse(Operation::Write, json!({"custom_metadata": {"floor": 3}})).unwrap();
        assert!(written.clear_metadata);
        assert_eq!(written.set_metadata["floor"], "3");

        let patched = parse(
            Operation::Patch,
            json!({"custom_metadata": {"floor": null}}),
        )
        .unwrap();
        assert!(!patched.clear_metadata);
        assert_eq!(patched.remove_metadata, ["floor"]);
    }

    #[test]
    fn a_setting_that_cannot_be_applied_is_refused() {
        for body in [
            json!({"max_versions": -1}),
            json!({"max_versions": 5, "delete_version_after": "1h"}),
            json!({"custom_metadata": ["floor"]}),
            json!({"custom_metadata": {"floor": null}}),
        ] {
            assert!(parse(Operation::Write, body.clone()).is_err(), "{body}");
        }
    }
}
