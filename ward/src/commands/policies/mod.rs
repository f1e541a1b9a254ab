//! `ward policy …`.

pub(crate) mod explain;
pub(crate) mod grant;
pub(crate) mod known_services;
pub(crate) mod test;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use common::error::Error;
use common::time::{is_future, parse_rfc3339};
use kms_client::Client;
use kms_client::model::Policy;
use net::identity::Role;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::duration;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, line, print, print_note, stored};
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
    Remove(PolicyArguments),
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
}

/// Who gets which permission, and for how long.
#[derive(Args, Debug)]
pub(crate) struct GrantArguments {
    /// Who gets the permission: `app:portal`, `operator:alice`.
    #[arg(value_name = "ROLE:ID")]
    pub(crate) to: PrincipalArgument,
    /// The action, as policies name it, such as Decrypt; repeatable.
    #[arg(long, value_name = "ACTION", required = true)]
    pub(crate) action: Vec<String>,
    /// Only on this key, by its own name [default: on everything].
    #[arg(long, value_name = "NAME")]
    pub(crate) key: Option<String>,
    /// Only under this pair of the encryption context; repeatable.
    #[arg(long, value_name = "K=V", value_parser = pair)]
    pub(crate) context: Vec<(String, String)>,
    /// The duration: 90s, 5m, 8h or 2d, at most 366d.
    #[arg(long = "for", value_name = "TIME", value_parser = ttl)]
    pub(crate) ttl: Duration,
    /// The id of the policy; it replaces one of this id [default: derived from the grant, so that
    /// repeating a grant restarts its duration].
    #[arg(long, value_name = "ID")]
    pub(crate) id: Option<String>,
}

/// Which policy.
#[derive(Args, Debug)]
pub(crate) struct PolicyArguments {
    /// Its id, as `ward policy list` shows it.
    #[arg(value_name = "ID")]
    pub(crate) id: String,
}

/// A hypothetical request.
#[derive(Args, Debug)]
pub(crate) struct ExplainArguments {
    /// The caller: `app:portal`, `operator:alice`, `gateway:edge-1`, `device:mon-1`, `node:1`.
    #[arg(value_name = "ROLE:ID")]
    pub(crate) identity: PrincipalArgument,
    /// The action, as policies name it: `Decrypt`.
    #[arg(value_name = "ACTION")]
    pub(crate) action: String,
    /// On this key, by its name or an alias [default: on the cluster].
    #[arg(long, value_name = "NAME", conflicts_with_all = ["device", "service"])]
    pub(crate) key: Option<String>,
    /// On this device.
    #[arg(long, value_name = "ID", conflicts_with = "service")]
    pub(crate) device: Option<String>,
    /// For Connect: the service that a device's flow goes to or comes from.
    ///
    /// The answer also says what the gateways' settings allow.
    #[arg(long, value_name = "NAME", requires = "protocol")]
    pub(crate) service: Option<String>,
    /// For Connect: the protocol, as a gateway's settings name it: hl7, dicom, tcp, …
    #[arg(long, value_name = "NAME", requires = "service")]
    pub(crate) protocol: Option<String>,
    /// A pair of the encryption context, those that begin with `ward:` too; repeatable. For a
    /// document: kind=KIND. For a secret: secret=NAME and reason=TEXT.
    #[arg(long, value_name = "K=V", value_parser = pair)]
    pub(crate) context: Vec<(String, String)>,
    /// How many data keys.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(crate) count: u32,
    /// For CreateJoinToken: the role of the identity invited.
    #[arg(long, value_name = "ROLE")]
    pub(crate) invites: Option<Role>,
    /// As if a second operator had approved it.
    #[arg(long)]
    pub(crate) approved: bool,
    /// At this moment, such as 2026-12-24T18:00:00Z [default: now].
    #[arg(long, value_name = "TIME")]
    pub(crate) at: Option<TimeArgument>,
    #[command(flatten)]
    pub(crate) draft: DraftArguments,
}

/// Which decisions.
#[derive(Args, Debug)]
pub(crate) struct TestArguments {
    /// Cases in TOML.
    #[arg(value_name = "FILE")]
    pub(crate) cases: PathBuf,
    #[command(flatten)]
    pub(crate) draft: DraftArguments,
}

/// A policy that is tried.
#[derive(Args, Debug)]
pub(crate) struct DraftArguments {
    /// Decide as if this policy had been put.
    #[arg(long, value_name = "FILE")]
    pub(crate) draft: Option<PathBuf>,
    /// The id it would have [default: the file's name up to its last dot].
    #[arg(long, value_name = "ID", requires = "draft")]
    pub(crate) draft_id: Option<String>,
}

/// Who asks, as it is typed: `app:portal`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PrincipalArgument {
    pub(crate) role: Role,
    pub(crate) id: String,
}

impl std::str::FromStr for PrincipalArgument {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let Some((role, id)) = text.split_once(':') else {
            return Err(Error::invalid("write it as ROLE:ID, such as app:portal"));
        };
        Ok(Self {
            role: role
                .parse::<Role>()
                .map_err(|error| Error::invalid(error.to_string()))?,
            id: id.to_owned(),
        })
    }
}

/// A time as it is typed, in milliseconds since 1970-01-01 UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeArgument(pub(crate) u64);

impl std::str::FromStr for TimeArgument {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let unknown = || Error::invalid("write it as 2026-12-24T18:00:00Z, or with an offset");
        parse_rfc3339(text).map(Self).ok_or_else(unknown)
    }
}

/// Reads how long a policy is in force.
pub(super) fn ttl(text: &str) -> Result<Duration, Error> {
    let longest = Duration::from_secs(366 * 24 * 60 * 60);
    duration::read(text, "smhd", longest).ok_or_else(|| {
        Error::invalid("write a whole number and a unit, such as 8h: s, m, h or d, at most 366d")
    })
}

fn pair(text: &str) -> Result<(String, String), Error> {
    let pair = text.split_once('=');
    let (key, value) = pair.ok_or_else(|| Error::invalid("write it as K=V"))?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Does what was typed after `ward policy`.
pub(super) async fn run(global: &GlobalOptions, verb: PolicyVerb) -> Result<(), Failure> {
    match verb {
        PolicyVerb::Add(arguments) => print(
            global.format(),
            &put(global, &client(global)?, arguments).await?,
        ),
        PolicyVerb::Remove(which) => {
            client(global)?.delete_policy(&which.id).await?;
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
    put_text(global, client, &id, &text, arguments.ttl).await
}

/// Puts a policy, and prints warnings for unknown names in it.
pub(super) async fn put_text(
    global: &GlobalOptions,
    client: &Client,
    id: &str,
    text: &str,
    ttl: Option<Duration>,
) -> Result<Policy, Failure> {
    let put = client.put_policy_with_warnings(id, text, ttl);
    let (policy, warnings) = put.await?;
    warn(&warnings);
    warn_of_early_end(&policy, ttl);
    known_services::check_policy(global, client, text).await;
    Ok(policy)
}

/// The cluster dates the end, and each gateway compares it with its own clock.
pub(super) fn warn_of_early_end(policy: &Policy, ttl: Option<Duration>) {
    let Some((ends_ms, ttl)) = policy.ends_ms.zip(ttl) else {
        return;
    };
    let now_ms = sys::clock::wall_ms();
    let start_ms = ends_ms.saturating_sub(ttl.as_secs().saturating_mul(1_000));
    if is_future(now_ms, start_ms) {
        print_note(format_args!(
            "warning: the cluster's time is {} and this host's {}. At a gateway with this host's \
             time, the policy ends that much earlier or is not in force at all. Set the clocks \
             that are wrong, and repeat this",
            shown(start_ms),
            shown(now_ms)
        ));
    }
}

/// Prints the warnings of the cluster.
pub(super) fn warn(warnings: &[String]) {
    for warning in warnings {
        print_note(format_args!("warning: {warning}"));
    }
}

/// A policy's id and text; the id is the file's name unless one is given.
pub(super) fn read(file: &Path, id: Option<String>) -> Result<(String, String), Failure> {
    let text = sys::text::read(file)
        .map_err(|error| Failure::io(format!("cannot read {}", file.display()), &error))?;
    let id = match id {
        Some(id) => id,
        None => named_by(file)?,
    };
    Ok((id, text))
}

/// The id that a file's name gives its policy.
fn named_by(file: &Path) -> Result<String, Failure> {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    let id = stem.to_lowercase().replace(|letter| !allowed(letter), "-");
    if id == *stem && (1..=POLICY_ID_MAX).contains(&id.len()) {
        return Ok(id);
    }
    let id: String = id.chars().take(POLICY_ID_MAX).collect();
    let sentence = format!(
        "the file's name is the policy's id, and {stem:?} cannot be one: give it another with --id, \
         such as --id {id}"
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

const POLICY_ID_MAX: usize = 64;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_s_name_is_an_id_or_the_refusal_names_one() {
        assert_eq!(named_by(Path::new("d/portal.cedar")).unwrap(), "portal");
        for (file, id) in [
            ("my policy.cedar", "my-policy"),
            ("Portal.cedar", "portal"),
            ("Störung.cedar", "st-rung"),
        ] {
            let refused = named_by(Path::new(file)).unwrap_err().to_string();
            assert!(refused.ends_with(&format!("--id {id}")), "{refused}");
        }
    }
}
