//! `ward policy …`.

mod arguments;
pub(crate) mod explain;
mod file;
pub(crate) mod grant;
pub(crate) mod test;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use kms_client::Client;
use kms_client::model::Policy;
use routes::flow_policy::CONNECT_PLAIN;
use serde::Serialize;

use self::explain::ExplainArguments;
use self::file::read;
use self::grant::GrantArguments;
use self::test::TestArguments;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::critical_devices::IncludeOption;
use crate::error::Failure;
use crate::lockout_option::LockoutOption;
use crate::new_policy::{put_text, ttl, warn};
use crate::output::{Format, Output, line, print, print_note, stored};
use crate::plain_text_end::{CONFIRMATION_WAIT, PlainTextOrder};
use crate::text::Table;
use crate::time::shown;

/// What to do with policies.
#[derive(Debug, Subcommand)]
pub(crate) enum PolicyVerb {
    /// Add or replace a policy; it is in force when the command returns.
    ///
    /// It is added to the built-in ones: what no policy permits is denied, and a `forbid` wins. A
    /// file without policies withdraws what the replaced one permitted.
    ///
    /// A name that the cluster does not know yet gets a warning.
    #[command(alias = "put")]
    Add(PutArguments),
    /// Remove a policy.
    #[command(alias = "delete")]
    Remove {
        #[command(flatten)]
        which: PolicyArguments,
        #[command(flatten)]
        lockout: LockoutOption,
        #[command(flatten)]
        include: IncludeOption,
    },
    /// Permit something for a time, by a policy that expires.
    ///
    /// ward policy grant app:portal --action UnwrapDataKey --key device/mon-1 --for 8h
    Grant(GrantArguments),
    /// List the policies, without the built-in ones.
    List,
    /// Show the text of one.
    Show(PolicyArguments),
    /// Show how a request would be decided, and by which policies; nothing is done.
    ///
    /// Neither the caller nor the resource need exist.
    ///
    /// ward policy explain app:portal UnwrapDataKey --key device/mon-1 --context ward:device=mon-1
    /// ward policy explain device:pump-7 Connect --service pacs --protocol dicom
    #[command(verbatim_doc_comment, alias = "why")]
    Explain(ExplainArguments),
    /// Check expected decisions in a file; fails when one is different.
    ///
    /// [[case]]
    /// as = "app:portal"
    /// action = "UnwrapDataKey"
    /// key = "device/mon-1"            # or device = "mon-1", or neither: the cluster;
    ///                                 # for Connect: service = "pacs", protocol = "dicom"
    /// context = { "ward:device" = "mon-1" }
    /// at = "2026-12-24T18:00:00Z"      # or left out: now; for a change also approved = true
    /// allowed = true
    #[command(verbatim_doc_comment)]
    Test(TestArguments),
    /// Show the schema of policies: identities, actions, resources, context.
    Schema,
    /// Show the policies that are always in force.
    BuiltIn,
}

/// Which file.
#[derive(Args, Debug)]
pub(crate) struct PutArguments {
    /// Cedar: policies, each with an @id.
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The policy's id: 1 to 64 of a-z 0-9 - . _ [default: the file's name up to its last dot].
    #[arg(long, value_name = "ID")]
    pub(crate) id: Option<String>,
    /// It expires after 90s, 5m, 8h or 2d, at most 366d [default: never].
    #[arg(long = "for", value_name = "TIME", value_parser = ttl)]
    pub(crate) ttl: Option<Duration>,
    #[command(flatten)]
    lockout: LockoutOption,
    #[command(flatten)]
    include: IncludeOption,
}

/// Which policy.
#[derive(Args, Debug)]
pub(crate) struct PolicyArguments {
    /// Its id, as `ward policy list` shows it.
    #[arg(value_name = "ID")]
    pub(crate) id: String,
}

pub(super) async fn run(global: &GlobalOptions, verb: PolicyVerb) -> Result<(), Failure> {
    match verb {
        PolicyVerb::Add(arguments) => print(
            global.format(),
            &put(global, &client(global)?, arguments).await?,
        ),
        PolicyVerb::Remove {
            which,
            lockout,
            include,
        } => {
            let client = include.apply(&lockout.apply(&client(global)?));
            Box::pin(remove(&client, &which.id)).await?;
            print(global.format(), &DeletedView { id: which.id })
        }
        PolicyVerb::Grant(arguments) => {
            let granted = grant::run(global, &client(global)?, arguments).await?;
            print(global.format(), &granted)
        }
        PolicyVerb::List => {
            let (policies, warnings) = client(global)?.list_policies_with_warnings().await?;
            warn(&warnings);
            print(global.format(), &policies)
        }
        PolicyVerb::Show(which) => {
            let policy = &client(global)?.describe_policy(&which.id).await?;
            let text = &policy.text;
            let shown = PolicyView { policy, text };
            match global.format() {
                Format::Text => stored(&shown.text()),
                Format::Json => print(Format::Json, &shown),
            }
        }
        PolicyVerb::Explain(arguments) => explain::run(global, arguments).await,
        PolicyVerb::Test(arguments) => test::run(global, arguments).await,
        // What the program itself knows needs no cluster.
        PolicyVerb::Schema => line(kms_server::policy::SCHEMA.trim_end()),
        PolicyVerb::BuiltIn => line(kms_server::policy::built_in_text().trim_end()),
    }
}

async fn put(
    global: &GlobalOptions,
    client: &Client,
    arguments: PutArguments,
) -> Result<Policy, Failure> {
    let (id, text) = read(&arguments.file, arguments.id)?;
    let client = arguments.include.apply(&arguments.lockout.apply(client));
    let policy = put_text(global, &client, &id, &text, arguments.ttl).await?;

    if text.contains(CONNECT_PLAIN) {
        print_note(
            "warning: an edge that is cut off from the KMS follows its former orders for plain \
             text until they end",
        );
    }
    Ok(policy)
}

async fn remove(client: &Client, id: &str) -> Result<(), Failure> {
    let order = PlainTextOrder::of_policy(client, id).await;
    client.delete_policy(id).await?;

    if let Some(order) = order {
        let end = order.wait_for_end(client, CONFIRMATION_WAIT).await;
        if end.complete != Some(true) {
            print_note(format_args!("warning: {}", end.sentence(order.device_id())));
        }
    }
    Ok(())
}

/// The answer to a deletion.
#[derive(Serialize)]
struct DeletedView {
    id: String,
}

/// A policy with its text, as shown.
#[derive(Serialize)]
struct PolicyView<'a> {
    #[serde(flatten)]
    policy: &'a Policy,
    text: &'a str,
}

impl Output for Policy {
    fn text(&self) -> String {
        let until = self
            .ends_ms
            .map(|ends_ms| format!(", until {}", shown(ends_ms)));
        format!(
            "policy {} is in force, revision {}{}\n",
            self.id,
            self.revision,
            until.unwrap_or_default()
        )
    }
}

impl Output for DeletedView {
    fn text(&self) -> String {
        format!("policy {} is deleted\n", self.id)
    }
}

impl Output for Vec<Policy> {
    fn text(&self) -> String {
        let mut table = Table::new(&["POLICY", "REVISION", "ENDS"]);
        for policy in self {
            table.row([
                policy.id.clone(),
                policy.revision.to_string(),
                policy.ends_ms.map_or_else(|| "never".to_owned(), shown),
            ]);
        }
        table.text()
    }
}

impl Output for PolicyView<'_> {
    /// The text alone, so that `ward policy show ID > FILE` is what `add` takes.
    fn text(&self) -> String {
        let end = if self.text.ends_with('\n') { "" } else { "\n" };
        format!("{}{end}", self.text)
    }
}
