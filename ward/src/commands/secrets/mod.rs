//! `ward secret …`.

mod get;
mod grant;
mod input;
mod rules;
mod view;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, value_parser};
use common::secret::{check_name, check_owner};
use kms_client::Client;
use kms_client::model::SecretWritten;

use self::rules::RuleArguments;
use self::view::{DeletedView, ListView, SecretView, WrittenView};
use crate::arguments::GlobalOptions;
use crate::backup_wait;
use crate::client::client;
use crate::confirm::confirm_secret;
use crate::duration;
use crate::error::Failure;
use crate::output::{print, print_change};

/// What to do with secrets.
#[derive(Debug, Subcommand)]
pub(crate) enum SecretVerb {
    /// Store a value as a new version: typed twice without echo, or from standard input or a file.
    ///
    /// The line break that ends a typed value is no part of it. Standard input and a file are
    /// stored to the byte, with a line break at their end unless --strip-newline is given.
    #[command(alias = "put")]
    Add(PutArguments),
    /// Show a value. It needs a grant, and the audit log has the reason.
    ///
    /// A pipe or a file gets exactly the bytes that were stored. A terminal gets a line break after
    /// them, and base64 if they are not printable text.
    #[command(disable_version_flag = true)]
    Get(get::GetArguments),
    /// List secrets with owner, version and age.
    List(ListArguments),
    /// Show the versions and rules of a secret, without values.
    #[command(alias = "versions")]
    Show(NameArgument),
    /// Generate a new version by the secret's rules; the version in use remains readable.
    ///
    /// Then read the new value with `get`, set it on the device, and record that with `confirm`.
    /// Options change single rules, also for later rotations.
    Rotate {
        #[command(flatten)]
        secret: NameArgument,
        #[command(flatten)]
        rules: RuleArguments,
    },
    /// Record that the device has this version. No later rotation deletes it.
    #[command(disable_version_flag = true)]
    Confirm {
        #[command(flatten)]
        secret: NameArgument,
        /// The version that the device has.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        version: u32,
    },
    /// Change who is responsible for a secret; that grants nothing.
    Edit {
        #[command(flatten)]
        secret: NameArgument,
        /// A person or a team.
        #[arg(long, value_name = "TEXT",
              value_parser = clap::builder::NonEmptyStringValueParser::new())]
        owner: String,
    },
    /// The released spelling of `edit --owner`.
    #[command(hide = true)]
    SetOwner {
        #[command(flatten)]
        secret: NameArgument,
        /// A person or a team.
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        owner: String,
    },
    /// Delete a secret with all its versions.
    #[command(disable_version_flag = true, alias = "delete")]
    Remove {
        #[command(flatten)]
        secret: NameArgument,
        /// Only this version, which is not the one in use.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        version: Option<u32>,
    },
    /// Permit somebody to read secrets, by a policy. No role may read them without one.
    Grant(grant::GrantArguments),
}

/// Which secret. The command checks the name, since a usage error would repeat it.
#[derive(Args, Debug)]
pub(crate) struct NameArgument {
    /// Its name, such as device/pump-7/admin.
    name: String,
}

/// Where the value comes from.
#[derive(Args, Debug)]
pub(crate) struct PutArguments {
    #[command(flatten)]
    secret: NameArgument,
    /// Read the value from this file, of at most 48 KiB.
    #[arg(long, value_name = "FILE", conflicts_with = "generate")]
    file: Option<PathBuf>,
    /// Remove one line break (LF or CR LF) from the end of the input, as `echo` adds it.
    #[arg(long, conflicts_with = "generate")]
    strip_newline: bool,
    /// Who is responsible for it [default: the former owner, or you].
    #[arg(long, value_name = "TEXT")]
    owner: Option<String>,
    /// Let the cluster generate the value; only `get` shows it.
    #[arg(long)]
    generate: bool,
    #[command(flatten)]
    rules: RuleArguments,
}

/// Which secrets.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those whose names begin with this, such as device/.
    prefix: Option<String>,
    /// Only those whose newest version is older, such as 90d or 1y.
    #[arg(long, value_name = "AGE", value_parser = duration::span)]
    older_than: Option<Duration>,
    /// Only those whose newest version is not confirmed to be in use.
    #[arg(long)]
    unconfirmed: bool,
    /// Only those of this owner.
    #[arg(long, value_name = "TEXT")]
    owner: Option<String>,
}

pub(super) async fn run(global: &GlobalOptions, verb: SecretVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let format = global.format();
    match verb {
        SecretVerb::Add(arguments) => {
            let written = put(&client, arguments).await?;
            backup_wait::wait_or_warn(&client).await;
            print(format, &WrittenView::of(written))
        }
        SecretVerb::Get(arguments) => get::run(&client, format, arguments).await,
        SecretVerb::List(arguments) => print(format, &list(&client, arguments).await?),
        SecretVerb::Show(secret) => {
            let secret = client.describe_secret(&secret.name).await?;
            print(format, &SecretView::of(secret))
        }
        SecretVerb::Rotate { secret, rules } => {
            let rules = rules.for_secret(&client, &secret.name).await?;
            let written = client.rotate_secret(&secret.name, rules.as_ref()).await?;
            backup_wait::wait_or_warn(&client).await;
            print(format, &WrittenView::of(written))
        }
        SecretVerb::Confirm { secret, version } => {
            let updated = client.update_secret(&secret.name, Some(version), None);
            let change = format!("{}: version {version} is recorded as in use", secret.name);
            print_change(format, &SecretView::of(updated.await?), change)
        }
        SecretVerb::Edit { secret, owner } | SecretVerb::SetOwner { secret, owner } => {
            let updated = client.update_secret(&secret.name, None, Some(&owner));
            let change = format!("{}: the owner is {owner}", secret.name);
            print_change(format, &SecretView::of(updated.await?), change)
        }
        SecretVerb::Remove { secret, version } => {
            let name = secret.name;
            check_name(&name)?;
            confirm_secret(&name, version)?;
            client.delete_secret(&name, version).await?;
            print(format, &DeletedView { name, version })
        }
        SecretVerb::Grant(arguments) => {
            print(format, &grant::run(global, &client, arguments).await?)
        }
    }
}

async fn put(client: &Client, arguments: PutArguments) -> Result<SecretWritten, Failure> {
    let name = &arguments.secret.name;
    let owner = arguments.owner.as_deref();
    // Before anybody types a value.
    check_name(name)?;
    check_owner(owner.unwrap_or_default())?;
    if arguments.generate {
        let rules = arguments.rules.for_secret(client, name).await?;
        return Ok(client.generate_secret(name, rules.as_ref(), owner).await?);
    }
    arguments.rules.check_absent()?;
    let value = input::read(name, arguments.file.as_deref(), arguments.strip_newline)?;
    Ok(client.put_secret(name, &value, owner).await?)
}

async fn list(client: &Client, arguments: ListArguments) -> Result<ListView, Failure> {
    let prefix = arguments.prefix.unwrap_or_default();
    let secrets = client.list_secrets(&prefix).await?;
    let total = secrets.len();
    let is_listed = |secret: &SecretView| {
        let owner = arguments.owner.as_ref();
        arguments.older_than.is_none_or(|age| secret.age() >= age)
            && !(arguments.unconfirmed && secret.is_confirmed())
            && owner.is_none_or(|owner| owner.to_lowercase() == secret.owner.to_lowercase())
    };
    let secrets = secrets.into_iter().map(SecretView::of).filter(is_listed);
    Ok(ListView {
        secrets: secrets.collect(),
        total,
    })
}
