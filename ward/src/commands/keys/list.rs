//! `ward key list`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use kms_client::Client;
use kms_client::model::{Key, KeyState};
use serde::Serialize;

use super::aliases::{Label, gather_labels};
use super::key_type::KeyTypeArgument;
use crate::duration;
use crate::error::Failure;
use crate::listing::{self, count_line};
use crate::output::{Format, Output, print};
use crate::text::Table;

/// Which keys to list.
#[derive(Args, Debug)]
pub(crate) struct ListKeysArguments {
    /// Only keys whose names begin with this.
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Only keys that have this label. May be repeated: all must match.
    #[arg(long, value_name = "K=V")]
    pub(super) label: Vec<Label>,
    /// Only keys whose primary version is older than this: 12h, 90d, 2y.
    #[arg(long, value_name = "TIME", value_parser = duration::span)]
    older_than: Option<Duration>,
    /// Only keys in this state.
    #[arg(long, value_name = "STATE", value_parser = [KeyState::Enabled.as_str(),
          KeyState::Disabled.as_str()])]
    state: Option<String>,
    /// Only keys of this type.
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    key_type: Option<KeyTypeArgument>,
    /// Sort by this column; by age, the oldest come first.
    #[arg(long, value_name = "COLUMN", value_enum)]
    sort: Option<Order>,
    /// Reverse the order.
    #[arg(long)]
    reverse: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    Name,
    Type,
    State,
    Age,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ListKeysArguments,
) -> Result<(), Failure> {
    let prefix = arguments.prefix.as_deref();
    let labels = gather_labels(&arguments.label)?;
    let keys = client.list_labelled_keys(prefix.unwrap_or_default(), &labels);
    let mut keys = keys.await?;
    let all = keys.len();
    let now_ms = sys::clock::wall_ms();
    keys.retain(|key| {
        arguments.older_than.is_none_or(|it| age(key, now_ms) > it)
            && (arguments.state.as_deref()).is_none_or(|it| it == key.state.as_str())
            && arguments.key_type.is_none_or(|it| it.0 == key.key_type)
    });
    let key = arguments.sort.map(|order| {
        move |key: &Key| match order {
            Order::Name => key.name.clone(),
            Order::Type => key.key_type.as_str().to_owned(),
            Order::State => key.state.as_str().to_owned(),
            Order::Age => primary_created_ms(key).unwrap_or(now_ms).to_string(),
        }
    });
    listing::sort(&mut keys, key, arguments.reverse);
    print(format, &KeyList { keys, all, now_ms })
}

/// How long ago its primary version was made.
pub(super) fn age(key: &Key, now_ms: u64) -> Duration {
    Duration::from_millis(now_ms.saturating_sub(primary_created_ms(key).unwrap_or(now_ms)))
}

fn primary_created_ms(key: &Key) -> Option<u64> {
    let mut versions = key.versions.iter();
    let primary = versions.rfind(|it| it.version == key.primary_version);
    primary.map(|version| version.created_ms)
}

/// Keys, as shown: one JSON array.
#[derive(Serialize)]
#[serde(transparent)]
struct KeyList {
    keys: Vec<Key>,
    #[serde(skip)]
    all: usize,
    #[serde(skip)]
    now_ms: u64,
}

impl Output for KeyList {
    fn text(&self) -> String {
        let mut table = Table::new(&[
            "NAME", "TYPE", "ORIGIN", "STATE", "PRIMARY", "VERSIONS", "KEY ID", "AGE", "LABELS",
        ]);
        for key in &self.keys {
            let labels = key.labels.iter();
            let labels = labels.map(|(key, value)| format!("{key}={value}"));
            table.row([
                key.name.clone(),
                key.key_type.as_str().to_owned(),
                key.origin().to_owned(),
                key.state.as_str().to_owned(),
                key.primary_version.to_string(),
                key.versions.len().to_string(),
                key.id.to_string(),
                duration::approximate(age(key, self.now_ms)),
                labels.collect::<Vec<_>>().join(" "),
            ]);
        }
        table.text() + &count_line(self.keys.len(), self.all, "key")
    }
}
