//! `ward key rotate --older-than`: rotates every key whose primary version has reached an age.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use common::reason::Reason as KmsReason;
use common::text::{counted, grouped};
use futures::{StreamExt, stream};
use kms_client::Client;
use kms_client::model::{DeviceState, Key, KeyState, KeyType};
use serde::Serialize;

use super::list::age;
use crate::backup_wait;
use crate::duration::{self, approximate};
use crate::error::Failure;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// Which key to rotate.
#[derive(Args, Debug)]
pub(crate) struct RotateArguments {
    /// Its name, or an alias; a device's key is `device/ID`.
    #[arg(value_name = "NAME", required_unless_present = "older_than",
          conflicts_with_all = ["older_than", "prefix", "dry_run"])]
    pub(super) name: Option<String>,
    /// Only if this version is the primary now, so that two operators do not rotate twice.
    #[arg(long, value_name = "N", conflicts_with = "older_than",
          value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) expected_primary: Option<u32>,
    /// Rotate every key whose primary version is older than this: 12h, 90d, 2y. Disabled keys and
    /// those of revoked or retired devices are skipped.
    ///
    /// Signing keys are rotated too. If a rotation fails, the exit status is 1, and the same
    /// command rotates the rest.
    #[arg(long, value_name = "TIME", value_parser = duration::span)]
    pub(super) older_than: Option<Duration>,
    /// With --older-than: only keys whose names begin with this.
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// With --older-than: show which keys would be rotated, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Rotates the old keys, and prints what became of each. Fails when any rotation did.
pub(super) async fn rotate(
    client: &Client,
    format: Format,
    older_than: Duration,
    arguments: &RotateArguments,
) -> Result<(), Failure> {
    let prefix = arguments.prefix.as_deref().unwrap_or_default();
    let mut keys = client.list_keys(prefix).await?;
    let now_ms = sys::clock::wall_ms();
    keys.retain(|key| age(key, now_ms) > older_than);
    let job = Job {
        client,
        dry_run: arguments.dry_run,
        of_revoked_devices: keys_of_revoked_devices(client).await,
        is_stopped: Cell::new(false),
    };
    let rotations = stream::iter(&keys).map(async |key| (key, job.rotate(key).await));
    let outcomes: Vec<_> = rotations.buffered(AT_ONCE_MAX).collect().await;
    let views = outcomes.iter().map(|(key, it)| it.view(key, now_ms));
    if outcomes
        .iter()
        .any(|(_, it)| matches!(it, Outcome::Rotated))
    {
        backup_wait::wait_or_warn(client).await;
    }
    print(format, &views.collect::<Vec<_>>())?;

    let mut failures = outcomes.iter().filter_map(|(key, outcome)| match outcome {
        Outcome::Failed(failure) => Some(failure.clone().of(&key.name)),
        Outcome::Due | Outcome::Rotated | Outcome::Skipped(_) => None,
    });
    if let Some(first) = failures.next() {
        let failed = counted(failures.count() as u64 + 1, "rotation");
        let failure = first.of(format!("{failed} failed, the first"));
        return Err(failure.and("the same command rotates the keys that are left"));
    }
    if arguments.dry_run {
        print_note("nothing was changed: repeat it without --dry-run");
    }
    Ok(())
}

/// Without permission to list devices, these keys are rotated like others.
async fn keys_of_revoked_devices(client: &Client) -> BTreeSet<String> {
    let devices = client.list_devices().await.unwrap_or_default();
    let revoked = devices.iter().filter(|it| it.state == DeviceState::Revoked);
    revoked.map(|it| format!("device/{}", it.id)).collect()
}

struct Job<'a> {
    client: &'a Client,
    dry_run: bool,
    of_revoked_devices: BTreeSet<String>,
    /// Set by a failure that every further key would meet too.
    is_stopped: Cell<bool>,
}

enum Outcome {
    Due,
    Rotated,
    Skipped(&'static str),
    Failed(Failure),
}

impl Job<'_> {
    async fn rotate(&self, key: &Key) -> Outcome {
        if self.of_revoked_devices.contains(&key.name) {
            return Outcome::Skipped("its device is revoked or retired");
        }
        if key.state == KeyState::Disabled {
            return Outcome::Skipped("it is disabled");
        }
        if self.dry_run {
            return Outcome::Due;
        }
        if self.is_stopped.get() {
            return Outcome::Skipped("not tried after a failure");
        }
        let rotation = self.client.rotate_key(key.id, Some(key.primary_version));
        let Err(error) = rotation.await else {
            return Outcome::Rotated;
        };
        let reason = error.reason();
        if reason == KmsReason::Conflict {
            return Outcome::Skipped("somebody else has just changed it");
        }
        if reason.may_pass() || reason == KmsReason::ApprovalRequired {
            self.is_stopped.set(true);
        }
        Outcome::Failed(error.into())
    }
}

impl Outcome {
    fn view<'a>(&self, key: &'a Key, now_ms: u64) -> OutcomeView<'a> {
        let signs = [KeyType::Ed25519, KeyType::EcdsaP256].contains(&key.key_type);
        let public_key = if signs {
            "whoever verifies its signatures elsewhere needs the new public key"
        } else {
            ""
        };
        let (result, note) = match self {
            Self::Due => ("due", public_key.to_owned()),
            Self::Rotated => ("rotated", public_key.to_owned()),
            Self::Skipped(why) => ("skipped", (*why).to_owned()),
            Self::Failed(failure) => ("failed", failure.to_string()),
        };
        OutcomeView {
            name: &key.name,
            age_s: age(key, now_ms).as_secs(),
            result,
            note,
        }
    }
}

/// What became of a key, as shown.
#[derive(Serialize)]
struct OutcomeView<'a> {
    name: &'a str,
    /// That of the primary version, before the rotation.
    age_s: u64,
    result: &'static str,
    note: String,
}

impl Output for Vec<OutcomeView<'_>> {
    fn text(&self) -> String {
        if self.is_empty() {
            return "no key is that old\n".to_owned();
        }
        let mut table = Table::new(&["NAME", "AGE", "RESULT", "NOTE"]);
        let mut counts = Vec::new();
        // What needs attention comes last, where a terminal still shows it.
        for result in ["due", "rotated", "skipped", "failed"] {
            let views = || self.iter().filter(|view| view.result == result);
            for view in views() {
                let age = approximate(Duration::from_secs(view.age_s));
                table.row([view.name.into(), age, result.into(), view.note.clone()]);
            }
            if let count @ 1.. = views().count() {
                counts.push(format!("{} {result}", grouped(count as u64)));
            }
        }
        let keys = counted(self.len() as u64, "old key");
        format!("{}{keys}: {}\n", table.text(), counts.join(", "))
    }
}

/// Rotations under way at a time: enough to share the syncs of the log.
const AT_ONCE_MAX: usize = 32;
