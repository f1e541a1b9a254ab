//! `ward secret …`.

mod deletion;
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
use kms_client::model::{SecretSettingsChange, SecretWritten};

use self::rules::RuleArguments;
use self::view::{ListView, SecretView, WrittenView};
use crate::arguments::GlobalOptions;
use crate::backup_wait;
use crate::client::client;
use crate::duration;
use crate::error::{Failure, Reason};
use crate::output::{Format, print, print_change};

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
    Show {
        #[command(flatten)]
        secret: NameArgument,
        /// Also the versions that can be brought back, and a secret that has no others.
        #[arg(long)]
        deleted: bool,
    },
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
    /// Change who is responsible for a secret, or how many versions it retains.
    Edit {
        #[command(flatten)]
        secret: NameArgument,
        #[command(flatten)]
        change: EditArguments,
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
    /// Delete a secret with all its versions; `undelete` undoes it for seven days.
    #[command(disable_version_flag = true, alias = "delete")]
    Remove {
        #[command(flatten)]
        secret: NameArgument,
        /// Only this version, which is not the one in use.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        version: Option<u32>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Bring deleted or displaced versions back under their numbers.
    #[command(disable_version_flag = true)]
    Undelete {
        #[command(flatten)]
        secret: NameArgument,
        /// This version; may be repeated [default: those of the last deletion].
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        version: Vec<u32>,
    },
    /// Erase deleted and displaced versions now, instead of after seven days. It cannot be undone.
    ///
    /// Readable versions remain: `remove` them first. Earlier backups still have the values.
    #[command(disable_version_flag = true)]
    Erase {
        #[command(flatten)]
        secret: NameArgument,
        /// Only this version; may be repeated.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        version: Vec<u32>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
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

/// What to change. One at a time, since each may need an approval of its own.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct EditArguments {
    /// A person or a team.
    #[arg(long, value_name = "TEXT",
          value_parser = clap::builder::NonEmptyStringValueParser::new())]
    owner: Option<String>,
    /// Let each write displace the oldest versions beyond N; 0 removes this setting.
    #[arg(long, value_name = "N")]
    max_versions: Option<u32>,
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
    /// Only those with versions that can be brought back, including removed secrets.
    #[arg(long)]
    deleted: bool,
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
        SecretVerb::Show {
            secret,
            deleted: true,
        } => {
            let secret = client.describe_any_secret(&secret.name).await?;
            print(format, &SecretView::with_hidden_rows(secret))
        }
        SecretVerb::Show {
            secret,
            deleted: false,
        } => {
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
        SecretVerb::Edit { secret, change } => edit(&client, format, &secret.name, change).await,
        SecretVerb::SetOwner { secret, owner } => {
            set_owner(&client, format, &secret.name, &owner).await
        }
        SecretVerb::Remove {
            secret,
            version,
            yes,
        } => deletion::remove(&client, format, secret.name, version, yes).await,
        SecretVerb::Undelete { secret, version } => {
            deletion::undelete(&client, format, &secret.name, &version).await
        }
        SecretVerb::Erase {
            secret,
            version,
            yes,
        } => deletion::erase(&client, format, secret.name, version, yes).await,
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
    check_no_assignment(name)?;
    check_owner(owner.unwrap_or_default())?;
    if arguments.generate {
        let rules = arguments.rules.for_secret(client, name).await?;
        return Ok(client.generate_secret(name, rules.as_ref(), owner).await?);
    }
    arguments.rules.check_absent()?;
    let value = input::read(name, arguments.file.as_deref(), arguments.strip_newline)?;
    Ok(client.put_secret(name, &value, owner).await?)
}

/// Refuses `NAME=VALUE`, which would put the value into lists and the audit log. Padding of base64
/// is no value, and applications choose their own names.
fn check_no_assignment(name: &str) -> Result<(), Failure> {
    if name.starts_with("app/") || !name.trim_end_matches('=').contains('=') {
        return Ok(());
    }
    let sentence = "a secret's name is not NAME=VALUE: `ward secret add NAME` asks for the value";
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

async fn set_owner(
    client: &Client,
    format: Format,
    name: &str,
    owner: &str,
) -> Result<(), Failure> {
    let updated = client.update_secret(name, None, Some(owner)).await?;
    let change = format!("{name}: the owner is {owner}");
    print_change(format, &SecretView::of(updated), change)
}

async fn edit(
    client: &Client,
    format: Format,
    name: &str,
    arguments: EditArguments,
) -> Result<(), Failure> {
    if let Some(owner) = &arguments.owner {
        return set_owner(client, format, name, owner).await;
    }

    // Settings create a secret, which a mistyped name must not.
    if client.describe_any_secret(name).await?.removed {
        let sentence = format!("the secret is deleted; first run `ward secret undelete {name}`");
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let mut settings = SecretSettingsChange::default();
    settings.max_versions = arguments.max_versions;
    let updated = client.configure_secret(name, settings).await?;

    let change = match updated.max_versions {
        0 => format!("{name}: max_versions is not set"),
        limit => format!("{name}: each write displaces the oldest versions beyond {limit}"),
    };
    print_change(format, &SecretView::of(updated), change)
}

async fn list(client: &Client, arguments: ListArguments) -> Result<ListView, Failure> {
    let prefix = arguments.prefix.unwrap_or_default();
    let secrets = if arguments.deleted {
        client.list_all_secrets(&prefix).await?
    } else {
        client.list_secrets(&prefix).await?
    };
    let total = secrets.len();
    let is_listed = |secret: &SecretView| {
        let owner = arguments.owner.as_ref();
        arguments.older_than.is_none_or(|age| secret.age() >= age)
            && !(arguments.unconfirmed && secret.is_confirmed())
            && (!arguments.deleted || secret.hidden_count > 0)
            && owner.is_none_or(|owner| owner.to_lowercase() == secret.owner.to_lowercase())
    };
    let secrets = secrets.into_iter().map(SecretView::of).filter(is_listed);
    Ok(ListView {
        secrets: secrets.collect(),
        total,
        counts_hidden: arguments.deleted,
    })
}
