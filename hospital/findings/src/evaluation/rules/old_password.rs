//! A device whose stored password is older than its `password_max_age`. Every role reads findings
//! and not every role lists secrets, so a finding has no name, owner, date or count of them.

use std::time::Duration;

use common::time::is_future;
use inventory::{Field, Row, password_max_age};
use kms_client::model::Secret;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let overdue = input
        .devices()
        .filter(|row| oldest(input, row) == Some(Age::Overdue));
    let detections =
        overdue.map(|row| detection(row, Severity::Medium, (TITLE, REMEDY), WHY.to_owned()));
    detections.collect()
}

/// How a password compares with its rule, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::evaluation) enum Age {
    Permitted,
    /// No version is confirmed, or it seems to be written in the future.
    Unknown,
    Overdue,
}

/// The worst of a device's passwords; `None` if it has none, or they or its rule cannot be read.
pub(in crate::evaluation) fn oldest(input: &Input<'_>, row: &Row) -> Option<Age> {
    let controls = input.controls;
    let secrets = controls
        .secrets
        .as_ref()
        .filter(|_| controls.has_device_documents)?;
    let age_max = password_max_age(row.declared.get(Field::PasswordMaxAge))?;
    let own = passwords_of(secrets, &row.id);
    own.map(|secret| age_of(secret, age_max, input.now_ms))
        .max()
}

/// The passwords of a device. `secrets` are in the order of their names, as the cluster lists them.
pub fn passwords_of<'a>(secrets: &'a [Secret], id: &str) -> impl Iterator<Item = &'a Secret> {
    let prefix = format!("device/{id}");
    let first = secrets.partition_point(|secret| secret.name < prefix);
    secrets[first..]
        .iter()
        .map_while(move |secret| Some((secret.name.strip_prefix(&prefix)?, secret)))
        .filter(|(rest, _)| is_password(rest))
        .map(|(_, secret)| secret)
}

/// Whether a secret is a password of a device, by what follows the device's id in its name.
fn is_password(rest: &str) -> bool {
    (rest.is_empty() || rest.starts_with('/')) && !rest.to_lowercase().contains("licen")
}

/// A rotation changes nothing on the device, so the version in use counts, and not the newest.
fn age_of(secret: &Secret, age_max: Duration, now_ms: u64) -> Age {
    let in_use = secret
        .versions
        .iter()
        .find(|it| Some(it.version) == secret.version_in_use);
    let Some(version) = in_use.or(secret.versions.first()) else {
        return Age::Unknown;
    };
    if Duration::from_millis(now_ms.saturating_sub(version.written_ms)) > age_max {
        Age::Overdue
    } else if in_use.is_none() || is_future(version.written_ms, now_ms) {
        Age::Unknown
    } else {
        Age::Permitted
    }
}

const TITLE: &str = "a password is overdue for a change";
const WHY: &str = "a stored password is older than the device's maximum password age";
const REMEDY: &str = "Find it with `ward secret list device/ID/`. Run `ward secret rotate`, set \
    the new password on the device, and record that with `ward secret confirm`. \
    `ward device edit ID --password-max-age 2y` changes the rule, which is one year by default.";

#[cfg(test)]
mod tests {
    use super::is_password;

    #[test]
    fn licences_and_the_secrets_of_longer_ids_are_no_passwords_of_a_device() {
        assert!(["", "/admin", "/service/pin"].into_iter().all(is_password));
        assert!(
            !["0/admin", "-b", "/License-key"]
                .into_iter()
                .any(is_password)
        );
    }
}
