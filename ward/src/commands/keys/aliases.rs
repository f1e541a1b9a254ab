//! `ward key label`, `ward key alias …`, and labels where keys are made and listed.

use std::str::FromStr;

use clap::{Args, Subcommand};
use common::error::Error;
use common::reason::Reason as KmsReason;
use kms_client::Client;
use kms_client::model::{Alias, Labels};
use serde::Serialize;

use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};
use crate::text::Table;

/// One `K=V`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Label {
    key: String,
    value: String,
}

impl FromStr for Label {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // The cluster checks the key and the value.
        match text.split_once('=') {
            Some((key, value)) if !key.is_empty() => Ok(Self {
                key: key.to_owned(),
                value: value.to_owned(),
            }),
            Some(_) | None => Err("write it as K=V"),
        }
    }
}

/// Puts labels together; one that is given twice is refused, never silently chosen from.
pub(crate) fn gather_labels(typed: &[Label]) -> Result<Labels, Error> {
    let mut labels = Labels::new();
    for Label { key, value } in typed {
        if labels.insert(key.clone(), value.clone()).is_some() {
            return Err(Error::invalid(format!("the label {key} is given twice")));
        }
    }
    Ok(labels)
}

/// Which labels of which key.
#[derive(Args, Debug)]
pub(crate) struct LabelArguments {
    /// The key's name, or an alias.
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// Set a label. May be repeated; a key has at most 16.
    #[arg(long, value_name = "K=V", required_unless_present = "remove")]
    pub(crate) set: Vec<Label>,
    /// Remove a label. May be repeated.
    #[arg(long, value_name = "K")]
    pub(crate) remove: Vec<String>,
}

/// What to do with aliases.
#[derive(Debug, Subcommand)]
pub(crate) enum AliasVerb {
    /// Give a key another name.
    #[command(alias = "create")]
    Add(AliasArguments),
    /// Move an alias to another key; in effect when the command returns.
    ///
    /// Data keys of the former key that gateways and applications hold are withdrawn.
    Move(MoveArguments),
    /// Remove an alias; the key stays.
    #[command(alias = "delete")]
    Remove(DeleteArguments),
    /// List all aliases by name.
    List,
}

/// Which name for which key.
#[derive(Args, Debug)]
pub(crate) struct AliasArguments {
    /// The alias, `alias/NAME`.
    #[arg(value_name = "ALIAS")]
    pub(crate) alias: String,
    /// The key's name.
    #[arg(value_name = "KEY")]
    pub(crate) key: String,
}

/// Which alias, and where to.
#[derive(Args, Debug)]
pub(crate) struct MoveArguments {
    #[command(flatten)]
    pub(crate) to: AliasArguments,
    /// Only if it has this revision, as `ward key alias list` shows it [default: the present one].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) revision: Option<u64>,
}

/// Which alias.
#[derive(Args, Debug)]
pub(crate) struct DeleteArguments {
    /// The alias, `alias/NAME`.
    #[arg(value_name = "ALIAS")]
    pub(crate) alias: String,
    /// Only if it has this revision [default: the present one].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) revision: Option<u64>,
}

pub(super) async fn run(client: &Client, format: Format, verb: AliasVerb) -> Result<(), Failure> {
    let alias = match verb {
        AliasVerb::List => {
            return print(format, &client.list_aliases("").await?);
        }
        AliasVerb::Add(arguments) => client.create_alias(&arguments.alias, arguments.key).await?,
        AliasVerb::Move(arguments) => {
            let alias = arguments.to.alias;
            let key = arguments.to.key;
            let revision = revision(client, &alias, arguments.revision).await?;
            client.move_alias(&alias, key, revision).await?
        }
        AliasVerb::Remove(which) => {
            let revision = revision(client, &which.alias, which.revision).await?;
            client.delete_alias(&which.alias, revision).await?;
            let deleted = which.alias;
            return print(format, &Deleted { deleted });
        }
    };
    print(format, &alias)
}

/// The revision that was typed, or the present one: what happens in between is a CONFLICT.
async fn revision(client: &Client, alias: &str, typed: Option<u64>) -> Result<u64, Failure> {
    if let Some(revision) = typed {
        return Ok(revision);
    }
    let found = client.list_aliases(alias).await?;
    let found = found.into_iter().find(|found| found.name == alias);
    found.map(|found| found.revision).ok_or_else(|| {
        let reason = Reason::parse(KmsReason::AliasNotFound.as_str());
        Failure::new(
            reason,
            "no such alias; `ward key alias list` shows the aliases",
        )
    })
}

/// The answer to a deletion.
#[derive(Serialize)]
struct Deleted {
    deleted: String,
}

impl Output for Alias {
    fn text(&self) -> String {
        let Self {
            name,
            key_name,
            revision,
            ..
        } = self;
        format!("{name} is an alias of {key_name}, revision {revision}\n")
    }
}

impl Output for Vec<Alias> {
    fn text(&self) -> String {
        let mut table = Table::new(&["ALIAS", "KEY", "REVISION", "KEY ID"]);
        for alias in self {
            table.row([
                alias.name.clone(),
                alias.key_name.clone(),
                alias.revision.to_string(),
                alias.key_id.to_string(),
            ]);
        }
        table.text()
    }
}

impl Output for Deleted {
    fn text(&self) -> String {
        format!("{} is deleted; its key stays\n", self.deleted)
    }
}
