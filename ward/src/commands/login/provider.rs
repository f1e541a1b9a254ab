//! `ward provider …`: the OpenID Connect provider at which people log in.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use common::error::Error;
use kms_client::Client;
use kms_client::login_nodes::LoginNodes;
use kms_client::model::{LoginProvider, OperatorRole};
use oidc::{OptionNames, Provider};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm;
use crate::duration::{self, written};
use crate::error::{Failure, Reason};
use crate::lockout_option::LockoutOption;
use crate::output::{Output, print, print_note};
use crate::text::Table;

/// What to do with the provider.
#[derive(Debug, Subcommand)]
pub(crate) enum ProviderVerb {
    /// Show the provider, and the command with which people log in for the first time.
    Show,
    /// Let people log in at an OpenID Connect provider.
    #[command(group(ArgGroup::new("provider").args(["issuer"]).required(true)))]
    Add(Box<Settings>),
    /// Change the named settings.
    ///
    /// The logins end to which the new settings would give another name or other roles. All end if
    /// the issuer, the CA, a client id, the claim or --require-nonce changes.
    Edit {
        #[command(flatten)]
        settings: Box<Settings>,
        /// Take all roles from this group; may be repeated.
        #[arg(long, value_name = "GROUP")]
        remove_group: Vec<String>,
        /// No longer list the subject of this operator; may be repeated.
        #[arg(long, value_name = "ID")]
        remove_subject: Vec<String>,
        #[command(flatten)]
        lockout: LockoutOption,
    },
    /// Remove the provider, and end all logins. Operators with a key of their own keep it.
    Remove {
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        lockout: LockoutOption,
    },
}

/// What is set.
#[derive(Args, Debug, Default)]
pub(crate) struct Settings {
    /// The provider's issuer.
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// The provider's CA, in PEM; an empty file for the default [default: each host's].
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The client id of `ward login`: a public client with the device flow.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// The client id of `ward console --allow-changes`, which is another client.
    #[arg(long, value_name = "ID")]
    console_client_id: Option<String>,
    /// All scopes to request besides openid and profile, separated by commas.
    #[arg(long, value_name = "SCOPE", value_delimiter = ',')]
    scopes: Option<Vec<String>>,
    /// The claim of the ID token that lists a person's groups [default: groups].
    #[arg(long, value_name = "CLAIM")]
    groups_claim: Option<String>,
    /// Give the members of a group a role, such as biomed=clinical-engineer; may be repeated.
    #[arg(long, value_name = "GROUP=ROLE", value_parser = group)]
    group: Vec<(String, OperatorRole)>,
    /// List a person by the subject that `ward login` shows them; may be repeated.
    ///
    /// Only listed people can be administrators or approve. If an operator with a key has this id,
    /// both are one person. With Entra ID, SUBJECT can also be TENANT-ID/OBJECT-ID.
    #[arg(long, value_name = "SUBJECT=ID", value_parser = subject)]
    subject: Vec<(String, String)>,
    /// How long a login lasts, from 5m to 24h [default: 8h].
    #[arg(long, value_name = "DURATION", value_parser = duration::span)]
    lifetime: Option<Duration>,
    /// Refuse `ward login` if the provider leaves the nonce out of its ID token [default: false].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    require_nonce: Option<bool>,
}

pub(crate) async fn run(global: &GlobalOptions, verb: ProviderVerb) -> Result<(), Failure> {
    let mut client = client(global)?;
    let refused = |sentence: &str| Failure::new(Reason::INVALID_ARGUMENT, sentence);
    let (mut provider, settings) = match (verb, client.describe_login_provider().await?) {
        (ProviderVerb::Add(settings), None) => (LoginProvider::default(), settings),
        (ProviderVerb::Add(_), Some(_)) => {
            return Err(refused(
                "the cluster has a provider: use `ward provider edit`",
            ));
        }
        (ProviderVerb::Show | ProviderVerb::Edit { .. } | ProviderVerb::Remove { .. }, None) => {
            return Err(refused(
                "the cluster has no provider: see `ward provider add`",
            ));
        }
        (ProviderVerb::Show, Some(provider)) => return show(global, &client, provider).await,
        (ProviderVerb::Remove { yes, lockout }, Some(LoginProvider { issuer, .. })) => {
            if !yes {
                confirm::confirm_provider(&issuer)?;
            }
            lockout.apply(&client).delete_login_provider().await?;
            return print(global.format(), &RemovedView { issuer });
        }
        (
            ProviderVerb::Edit {
                settings,
                remove_group,
                remove_subject,
                lockout,
            },
            Some(mut provider),
        ) => {
            remove(&mut provider, &remove_group, &remove_subject)?;
            client = lockout.apply(&client);
            (provider, settings)
        }
    };
    // Rights can be changed while the provider does not answer.
    let is_moved = settings.issuer.is_some() || settings.ca.is_some();
    settings.apply(&mut provider)?;
    if is_moved {
        let trust = oidc::trust(&provider.ca_pem)?;
        let found = Box::pin(Provider::discover(&provider.issuer, trust, OPTION_NAMES)).await?;
        provider.issuer = found.issuer().to_owned();
        if found.has_pairwise_subjects() {
            print_note(format_args!("{PAIRWISE}"));
        }
    }
    // `add` expects that there is still no provider.
    provider.revision = provider.revision.or(Some(0));
    client.set_login_provider(&provider).await?;
    if settings.issuer.is_some() {
        note_known_people(&client).await;
    }
    let stored = client.describe_login_provider().await?;
    show(global, &client, stored.unwrap_or(provider)).await
}

/// Ward cannot tell a new address of a provider from another provider.
async fn note_known_people(client: &Client) {
    let people = client.list_logins().await.unwrap_or_default();
    if !people.is_empty() {
        print_note(format_args!("{KNOWN_PEOPLE}"));
    }
}

impl Settings {
    fn apply(&self, provider: &mut LoginProvider) -> Result<(), Failure> {
        for (given, field) in [
            (&self.issuer, &mut provider.issuer),
            (&self.client_id, &mut provider.tool_client_id),
            (&self.console_client_id, &mut provider.console_client_id),
            (&self.groups_claim, &mut provider.groups_claim),
        ] {
            if let Some(given) = given {
                field.clone_from(given);
            }
        }
        if let Some(path) = &self.ca {
            let failed = |error| match net::tls::pem_file::certificates(path) {
                // It also names the format of a file that is no text.
                Err(error) if path.is_file() => error.into(),
                Ok(_) | Err(_) => Failure::io(format!("cannot read {}", path.display()), &error),
            };
            provider.ca_pem = sys::text::read(path).map_err(failed)?;
            // Anybody who reaches a node can read this text.
            if provider.ca_pem.contains("PRIVATE KEY") {
                let sentence = "the file of --ca has a private key: give only the certificates";
                return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
            }
        }
        if let Some(scopes) = &self.scopes {
            provider.scopes.clone_from(scopes);
            provider.scopes.retain(|scope| !scope.is_empty());
        }
        if let Some(lifetime) = self.lifetime {
            provider.lifetime_ms = lifetime.as_millis().try_into().unwrap_or(u64::MAX);
        }
        provider.require_nonce = self.require_nonce.unwrap_or(provider.require_nonce);
        add_missing(&mut provider.groups, &self.group);
        add_missing(&mut provider.subjects, &self.subject);
        Ok(())
    }
}

fn add_missing<T: Clone + PartialEq>(list: &mut Vec<T>, given: &[T]) {
    for entry in given {
        if !list.contains(entry) {
            list.push(entry.clone());
        }
    }
}

/// A mistyped name is refused, since the rights that it was meant to end would stay.
fn remove(provider: &mut LoginProvider, groups: &[String], ids: &[String]) -> Result<(), Failure> {
    let is_group = |name: &str| provider.groups.iter().any(|(group, _)| group == name);
    let is_listed = |name: &str| provider.subjects.iter().any(|(_, id)| id == name);
    let unknown_group = groups.iter().find(|name| !is_group(name));
    if let Some(name) = unknown_group.or(ids.iter().find(|name| !is_listed(name))) {
        let sentence = format!("nothing was changed: `ward provider show` does not list {name:?}");
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    provider.groups.retain(|(group, _)| !groups.contains(group));
    provider.subjects.retain(|(_, id)| !ids.contains(id));
    Ok(())
}

/// Split at the last `=`, since the name of a group can be an LDAP name.
fn group(text: &str) -> Result<(String, OperatorRole), Error> {
    let usage =
        "write GROUP=ROLE with viewer, clinical-engineer, security, auditor or administrator";
    let (group, role) = pair(text).ok_or_else(|| Error::invalid(usage))?;
    let role = role.parse().map_err(|_| Error::invalid(usage))?;
    Ok((group.to_owned(), role))
}

fn subject(text: &str) -> Result<(String, String), &'static str> {
    let (subject, id) = pair(text).ok_or("write SUBJECT=ID, such as 7c1e0b42=alice")?;
    Ok((subject.to_owned(), id.to_owned()))
}

fn pair(text: &str) -> Option<(&str, &str)> {
    let parts = text.rsplit_once('=');
    parts.filter(|(left, right)| !left.is_empty() && !right.is_empty())
}

async fn show(
    global: &GlobalOptions,
    client: &Client,
    provider: LoginProvider,
) -> Result<(), Failure> {
    let nodes = LoginNodes::of_cluster(client).await?;
    let group = |(group, role)| GroupView { group, role };
    let subject = |(subject, operator)| SubjectView { subject, operator };
    let view = ProviderView {
        issuer: provider.issuer,
        ca_pem: provider.ca_pem,
        client_id: provider.tool_client_id,
        console_client_id: provider.console_client_id,
        scopes: provider.scopes,
        groups_claim: provider.groups_claim,
        groups: provider.groups.into_iter().map(group).collect(),
        subjects: provider.subjects.into_iter().map(subject).collect(),
        lifetime_ms: provider.lifetime_ms,
        require_nonce: provider.require_nonce,
        endpoint: nodes.addresses.into_iter().next(),
        ca_sha256: nodes.ca_spki_sha256.first().map(hex::encode),
    };
    print(global.format(), &view)
}

/// An empty text, or 0, is the default.
#[derive(Serialize)]
struct ProviderView {
    issuer: String,
    ca_pem: String,
    client_id: String,
    console_client_id: String,
    scopes: Vec<String>,
    groups_claim: String,
    groups: Vec<GroupView>,
    subjects: Vec<SubjectView>,
    lifetime_ms: u64,
    require_nonce: bool,
    /// For `ward login`.
    endpoint: Option<String>,
    ca_sha256: Option<String>,
}

#[derive(Serialize)]
struct GroupView {
    group: String,
    role: OperatorRole,
}

#[derive(Serialize)]
struct SubjectView {
    subject: String,
    operator: String,
}

impl Output for ProviderView {
    fn text(&self) -> String {
        let lifetime = (self.lifetime_ms > 0).then(|| Duration::from_millis(self.lifetime_ms));
        let lifetime = lifetime.map(|it| written(it, "hm")).unwrap_or_default();
        let ca = if self.ca_pem.is_empty() {
            ""
        } else {
            "stored in the cluster"
        };
        let nonce = if self.require_nonce { "required" } else { "" };
        let scopes = oidc::scope(&self.scopes);
        let mut text = String::new();
        for (name, value, default) in [
            ("issuer", self.issuer.as_str(), ""),
            ("ca", ca, "each host's"),
            ("client id", self.client_id.as_str(), "none"),
            ("console client id", self.console_client_id.as_str(), "none"),
            ("scopes", scopes.as_str(), ""),
            ("groups claim", self.groups_claim.as_str(), "groups"),
            ("lifetime", lifetime.as_str(), "8h"),
            ("nonce", nonce, "required only of consoles"),
        ] {
            let value = if value.is_empty() { default } else { value };
            text += &format!("{name:19}{}\n", visible_value(value));
        }
        let mut groups = Table::new(&["GROUP", "ROLE"]);
        for it in &self.groups {
            groups.row([it.group.clone(), it.role.to_string()]);
        }
        let mut subjects = Table::new(&["LISTED SUBJECT", "OPERATOR"]);
        for it in &self.subjects {
            subjects.row([it.subject.clone(), it.operator.clone()]);
        }
        text += &format!("\n{}\n{}", groups.text(), subjects.text());
        if let (Some(endpoint), Some(hash)) = (&self.endpoint, &self.ca_sha256)
            && !self.client_id.is_empty()
        {
            text += "\nThe first time on a workstation:\n";
            text += &format!("ward login --endpoint {endpoint} --ca-sha256 {hash}\n");
        }
        text
    }
}

#[derive(Serialize)]
struct RemovedView {
    issuer: String,
}

impl Output for RemovedView {
    fn text(&self) -> String {
        format!("{} is removed, and its logins have ended\n", self.issuer)
    }
}

const PAIRWISE: &str = "this provider has a subject for each client: a person is one identity for \
    `ward login` and the console only if its tokens have `tid` and `oid`, as those of Entra ID do";

const KNOWN_PEOPLE: &str = "ids and revocations follow the subject. If this provider has other \
    subjects than the former, everybody is new to Ward: take revoked people out of its groups";

const OPTION_NAMES: OptionNames = OptionNames {
    issuer: "--issuer",
    ca: "--ca",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_changes_only_what_it_names() {
        let mut provider = LoginProvider::default();
        provider.tool_client_id = "ward".to_owned();
        provider.groups = vec![group("cn=it,ou=staff=security").unwrap()];
        provider.subjects = vec![subject("YWI==alice").unwrap()];
        assert_eq!(provider.subjects[0].0, "YWI=");
        assert!(remove(&mut provider, &["cn=it".to_owned()], &[]).is_err());
        assert!(remove(&mut provider, &[], &["alicia".to_owned()]).is_err());
        remove(&mut provider, &[], &["alice".to_owned()]).unwrap();
        let groups = ["cn=it,ou=staff=security", "staff=viewer"].map(|it| group(it).unwrap());
        let settings = Settings {
            group: groups.to_vec(),
            ..Settings::default()
        };
        settings.apply(&mut provider).unwrap();
        assert_eq!(provider.groups, groups);
        assert!(provider.subjects.is_empty());
        assert_eq!(provider.tool_client_id, "ward");
        for text in ["staff", "=viewer", "staff=", "staff=nurse"] {
            assert!(group(text).is_err(), "{text}");
        }
    }
}
