//! `ward key set-rotation`, and periods where keys are made.

use std::time::Duration;

use clap::{ArgGroup, Args};
use kms_client::Client;
use kms_client::model::{Key, KeyState, NewKey};

use crate::duration;
use crate::error::{Failure, Reason};
use crate::time::local;

/// How often which key is rotated.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("how").args(["every", "never"]).required(true))]
pub(crate) struct RotationArguments {
    /// The key's name, or an alias; a device's key is `device/ID`.
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// Rotate it after this time: 12h, 90d, 2y; one hour to ten years.
    ///
    /// A rotation by hand restarts the period. `ward key show` has the next time.
    #[arg(long, value_name = "TIME", value_parser = period)]
    pub(crate) every: Option<Duration>,
    /// Do not rotate it periodically.
    #[arg(long)]
    pub(crate) never: bool,
}

/// Reads a period: a number of hours, days, or years of 365 days.
pub(crate) fn period(text: &str) -> Result<Duration, &'static str> {
    duration::read(text, "hdy", LONGEST)
        .ok_or("write a number and h, d or y, such as 90d; from 1h to 10y")
}

/// Writes a period as it is typed.
pub(crate) fn typed(period: Duration) -> String {
    duration::written(period, "dh")
}

/// What the cluster takes at most.
const LONGEST: Duration = Duration::from_hours(10 * 365 * 24);

pub(super) async fn set(client: &Client, arguments: RotationArguments) -> Result<Key, Failure> {
    Ok(client
        .set_key_rotation(arguments.name, arguments.every)
        .await?)
}

/// Makes a key that is rotated by period. Two writes, each of which is permitted by itself.
pub(super) async fn create(
    client: &Client,
    key: NewKey,
    every: Option<Duration>,
) -> Result<Key, Failure> {
    let made = client.create_key(key).await?;
    if every.is_none() {
        return Ok(made);
    }
    let set = client.set_key_rotation(made.id, every).await;
    set.map_err(|error| {
        let sentence = format!(
            "the key was made, but it has no rotation period yet: {}; when that is fixed, use \
             `ward key edit NAME --rotate-every TIME`",
            error.message()
        );
        Failure::new(Reason::parse(error.reason().as_str()), sentence)
    })
}

/// One line of a key's description; empty without a period.
pub(super) fn text(key: &Key, now_ms: u64) -> String {
    let Some(rotation) = key.rotation else {
        return String::new();
    };
    let next = local(rotation.due_ms);
    let when = match (key.state, key.is_rotation_overdue(now_ms)) {
        (KeyState::Disabled, _) => "waits until the key is enabled".to_owned(),
        (KeyState::Enabled, true) => format!("overdue since {next}"),
        (KeyState::Enabled, false) => format!("next {next}"),
    };
    let last = key.last_rotation_ms().map(local);
    format!(
        "rotation         every {}, {when}, last {}\n",
        typed(rotation.period),
        last.as_deref().unwrap_or("never")
    )
}

#[cfg(test)]
mod tests {
    use common::signature::KeyType;
    use envelope::id::{KeyId, KeyVersion};
    use kms_client::model::{KeyRotation, KeyVersionInfo, Labels};

    use super::*;

    fn key(primary: u32, state: KeyState) -> Key {
        let version = |version| KeyVersionInfo {
            version: KeyVersion(version),
            state: KeyState::Enabled,
            created_ms: u64::from(version) * 1_000,
        };
        Key {
            id: KeyId::from_bytes([1; 16]),
            name: "k".to_owned(),
            key_type: KeyType::default(),
            state,
            primary_version: KeyVersion(primary),
            minimum_encrypt: KeyVersion(1),
            minimum_decrypt: KeyVersion(1),
            labels: Labels::new(),
            aliases: Vec::new(),
            imported: false,
            rotation: Some(KeyRotation {
                period: Duration::from_secs(3_600),
                due_ms: 9_000,
            }),
            versions: (1..=primary).map(version).collect(),
            revision: 1,
            epoch: 0,
        }
    }

    #[test]
    fn the_next_and_the_last_rotation_are_shown() {
        let enabled = KeyState::Enabled;
        let disabled = KeyState::Disabled;
        let due = local(9_000);
        let last = local(2_000);
        assert_eq!(
            text(&key(1, enabled), 8_999),
            format!("rotation         every 1h, next {due}, last never\n")
        );
        assert_eq!(
            text(&key(2, enabled), 9_000),
            format!("rotation         every 1h, overdue since {due}, last {last}\n")
        );
        assert_eq!(
            text(&key(1, disabled), 9_000),
            "rotation         every 1h, waits until the key is enabled, last never\n"
        );
        let by_hand = Key {
            rotation: None,
            ..key(2, enabled)
        };
        assert_eq!(text(&by_hand, 0), "");
    }

    #[test]
    fn the_age_of_a_key_is_that_of_its_primary_version() {
        let age = |now_ms| crate::commands::keys::list::age(&key(3, KeyState::Enabled), now_ms);
        assert_eq!([age(10_000).as_secs(), age(0).as_secs()], [7, 0]);
    }

    #[test]
    fn periods_are_hours_days_and_years() {
        for (typed_as, hours, shown) in [
            ("1h", 1, "1h"),
            ("36h", 36, "36h"),
            ("48h", 48, "2d"),
            ("90d", 90 * 24, "90d"),
            ("1y", 365 * 24, "365d"),
            ("10y", 10 * 365 * 24, "3650d"),
        ] {
            let read = period(typed_as).unwrap();
            assert_eq!(read.as_secs(), hours * 3_600, "{typed_as}");
            assert_eq!(typed(read), shown);
        }
        assert_eq!(typed(Duration::from_secs(5_400)), "5400s");
        for text in [
            "",
            "h",
            "0h",
            "59m",
            "90",
            "-1d",
            "11y",
            "3651d",
            "1.5d",
            "9999999999999999d",
            "1ü",
        ] {
            assert!(period(text).is_err(), "{text}");
        }
    }
}
