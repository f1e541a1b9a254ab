//! `ward identity …`: the people, applications and gateways that have joined the cluster.

mod app_hosts;
mod edit;
mod list;
mod passphrase;
mod people;
mod prepare;

use clap::{Args, Subcommand};
use common::app_host::{application, full_id};
use common::text::nearest;
use kms_client::Client;
use kms_client::model::{KeyLimit, KnownIdentity, OperatorRole};
use net::identity::Role;
use serde::Serialize;

use self::app_hosts::Hosts;
use crate::arguments::GlobalOptions;
use crate::client::{call_kms, client};
use crate::cut_off::CutOff;
use crate::error::{Failure, Reason};
use crate::gateway_revocation::{self, RevokeGatewayArguments};
use crate::lockout_option::LockoutOption;
use crate::output::{Output, print};
use crate::roles::role;
use crate::{confirm, key_limit, runtime};

/// What to do with identities.
#[derive(Debug, Subcommand)]
pub(crate) enum IdentityCommand {
    #[command(flatten)]
    Cluster(IdentityVerb),
    /// Store your own key under a passphrase, or change its passphrase.
    ///
    /// Earlier copies of the key still work. If there may be one, get a new invitation instead.
    Passphrase(passphrase::PassphraseArguments),
    /// Make your key before you are invited, and print its fingerprint.
    ///
    /// An invitation with that fingerprint is of no use to anybody else. If a second operator
    /// approves it, you and your inviters can approve for each other. Repeat the command to see the
    /// fingerprint again.
    Prepare(prepare::PrepareArguments),
}

/// What to do with the cluster's identities.
#[derive(Debug, Subcommand)]
pub(crate) enum IdentityVerb {
    /// List people, applications and gateways, with roles and the age and end of certificates.
    ///
    /// A terminal and JSON also show who invited each person, how they sign in, and until when.
    List(list::ListArguments),
    /// Change the roles of a person or the end of their key; in force for their next request.
    ///
    /// Somebody who is no longer an administrator loses their unused invitations.
    Edit {
        /// The person, as `ward identity list` shows it.
        #[arg(value_name = "operator:ID", value_parser = operator_id)]
        id: String,
        #[command(flatten)]
        changes: edit::Changes,
        #[command(flatten)]
        lockout: LockoutOption,
    },
    /// The released spelling of `edit --roles`.
    #[command(hide = true)]
    SetRoles(RolesArguments),
    /// Revoke a person, application or gateway: its certificates are refused permanently.
    ///
    /// Asks for confirmation at a terminal. A new token lets its id join again.
    Revoke(RevokeArguments),
    /// Let the keys of people expire when they are not used.
    ///
    /// It applies to everybody without a limit of their own, and counts from now.
    ExpireUnused {
        /// How long a key may be unused: 90d, at least 7d; or never.
        #[arg(value_name = "TIME", value_parser = key_limit::unused)]
        after: KeyLimit,
    },
}

/// Whose roles, and which.
#[derive(Args, Debug)]
pub(crate) struct RolesArguments {
    /// The person, as `ward identity list` shows it.
    #[arg(value_name = "operator:ID", value_parser = operator_id)]
    id: String,
    /// All roles that the person has from now on.
    #[arg(value_name = "ROLE", required = true, value_delimiter = ',', value_parser = role())]
    roles: Vec<OperatorRole>,
    #[command(flatten)]
    lockout: LockoutOption,
}

/// Whom to revoke.
#[derive(Args, Debug)]
pub(crate) struct RevokeArguments {
    /// operator:ID, app:ID or gateway:ID, as `ward identity list` shows it.
    ///
    /// app:ID means all hosts of the application, app:ID@HOST one of them, and app:ID@default the
    /// one that was enrolled without a name.
    #[arg(value_name = "ROLE:ID", value_parser = revocable)]
    identity: (Role, String),
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    lockout: LockoutOption,
}

pub(super) fn run(global: &GlobalOptions, command: IdentityCommand) -> Result<(), Failure> {
    match command {
        IdentityCommand::Cluster(verb) => call_kms(global, run_in_cluster(global, verb)),
        IdentityCommand::Prepare(arguments) => prepare::run(global, &arguments),
        IdentityCommand::Passphrase(arguments) => {
            runtime::block_on(passphrase::run(global, &arguments))
        }
    }
}

async fn run_in_cluster(global: &GlobalOptions, verb: IdentityVerb) -> Result<(), Failure> {
    let client = client(global)?;
    match verb {
        IdentityVerb::List(arguments) => list::run(&client, global.format(), &arguments).await,
        IdentityVerb::Edit {
            id,
            changes,
            lockout,
        } => {
            let client = lockout.apply(&client);
            check_known(&client, Role::Operator, &id).await?;
            print(global.format(), &changes.apply(&client, &id).await?)
        }
        IdentityVerb::SetRoles(RolesArguments { id, roles, lockout }) => {
            let client = lockout.apply(&client);
            check_known(&client, Role::Operator, &id).await?;
            let changes = edit::Changes::of_roles(roles);
            print(global.format(), &changes.apply(&client, &id).await?)
        }
        IdentityVerb::ExpireUnused { after } => {
            client.set_unused_limit(after).await?;
            print(global.format(), &edit::UnusedView::new(after))
        }
        IdentityVerb::Revoke(arguments) => revoke(global, &client, arguments).await,
    }
}

async fn revoke(
    global: &GlobalOptions,
    client: &Client,
    arguments: RevokeArguments,
) -> Result<(), Failure> {
    let RevokeArguments {
        identity,
        yes,
        lockout,
    } = arguments;
    let (role, id) = identity;
    let known = check_known(client, role, &id).await?;
    let hosts = Hosts::of_revocation(&known, role, &id);
    let before = client.policies_naming(role, &id).await.unwrap_or_default();

    let mut account_unknown = false;
    if role == Role::Operator && !known.is_empty() {
        people::warn_of_other_ids(client, &id).await;
        let listed = client.describe_identities().await?;
        account_unknown = listed.unlinked_operators.contains(&id);
    }

    let mut cut_off = None;
    if role == Role::Gateway {
        let id = id.clone();
        let arguments = RevokeGatewayArguments { id, yes };
        cut_off = Some(gateway_revocation::revoke(global, &arguments).await?);
    } else {
        if !yes {
            confirm::confirm_identity(&format!("{role}:{id}"), &hosts.revoked_hosts)?;
        }
        lockout.apply(client).revoke_identity(role, &id).await?;
    }

    let mut view = RevokedView::read(client, role, &id, before, hosts).await;
    view.account_unknown = account_unknown;
    view.cut_off = cut_off;
    print(global.format(), &view)
}

/// Fails for a mistyped name, with the most similar one. Without permission to list identities,
/// the cluster's own check applies. Returns those that were listed.
async fn check_known(client: &Client, role: Role, id: &str) -> Result<Vec<KnownIdentity>, Failure> {
    let listed = match client.describe_identities().await {
        Ok(listed) => listed,
        Err(error) if error.reason().may_pass() => return Err(error.into()),
        Err(_) => return Ok(Vec::new()),
    };
    let typed = format!("{}:{id}", role.as_str());
    let known = listed.identities;
    let mut names: Vec<_> = known.iter().flat_map(app_hosts::revoking_names).collect();

    // Whoever is invited or listed can be revoked before joining.
    for (kind, invited) in &listed.invited {
        names.push(format!("{kind}:{}", application(invited)));
        if *kind == Role::App {
            names.push(format!("{kind}:{}", full_id(invited)));
        }
    }
    if names.contains(&typed) || (role == Role::Operator && people::is_listed(client, id).await) {
        return Ok(known);
    }

    let meant = match nearest(&typed, names.iter().map(String::as_str)) {
        Some(meant) => format!("; did you mean {meant}?"),
        None => String::new(),
    };
    let sentence = format!("there is no {typed}: `ward identity list` shows who has joined{meant}");
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

fn operator_id(text: &str) -> Result<String, &'static str> {
    match text.split_once(ROLE_SEPARATORS) {
        Some(("operator", id)) => Ok(id.to_owned()),
        None => Ok(text.to_owned()),
        Some(_) => Err("only people have roles: write operator:ID; policies decide for the others"),
    }
}

fn revocable(text: &str) -> Result<(Role, String), &'static str> {
    match text.split_once(ROLE_SEPARATORS) {
        Some(("operator", id)) => Ok((Role::Operator, id.to_owned())),
        Some(("app", id)) => Ok((Role::App, id.to_owned())),
        Some(("gateway", id)) => Ok((Role::Gateway, id.to_owned())),
        Some(("device", _)) => Err("devices have their own commands: `ward device --help`"),
        Some(("node", _)) => Err("nodes have their own commands: `ward node --help`"),
        _ => Err("write operator:ID, app:ID or gateway:ID, as `ward identity list` shows it"),
    }
}

#[derive(Serialize)]
struct RevokedView {
    identity: String,
    state: &'static str,
    deleted_grants: Vec<String>,
    /// Those that still name the id.
    policies: Vec<String>,
    /// Whether the person may still log in under another id.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    account_unknown: bool,
    /// Only for a gateway.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut_off: Option<CutOff>,
    #[serde(flatten)]
    hosts: Hosts,
}

impl RevokedView {
    /// Compares the policies that name the id with those `before` the revocation.
    async fn read(
        client: &Client,
        role: Role,
        id: &str,
        before: Vec<String>,
        hosts: Hosts,
    ) -> Self {
        let own = client.id();
        // A call with a key that has just revoked itself would open a finding.
        let after = if before.is_empty() || (own.role(), own.id()) == (role, id) {
            None
        } else {
            client.policies_naming(role, id).await.ok()
        };
        let policies = after.unwrap_or_else(|| before.clone());
        Self {
            identity: format!("{}:{id}", role.as_str()),
            state: "revoked",
            deleted_grants: before
                .into_iter()
                .filter(|it| !policies.contains(it))
                .collect(),
            policies,
            account_unknown: false,
            cut_off: None,
            hosts,
        }
    }
}

impl Output for RevokedView {
    fn text(&self) -> String {
        let mut text = format!("{} is revoked: its requests are refused\n", self.identity);
        if self.account_unknown {
            text += ACCOUNT_UNKNOWN;
        }
        text.extend(self.cut_off.iter().map(CutOff::text));
        text += &self.hosts.text();
        if !self.deleted_grants.is_empty() {
            text += &format!(
                "its grants are deleted: {}\n",
                self.deleted_grants.join(", ")
            );
        }
        // The other hosts still need them.
        if !self.policies.is_empty() && self.hosts.remaining_hosts.is_empty() {
            text += &format!(
                "these policies still name it, and apply to the next holder of its id: {}\n\
                 review them: ward policy show ID\n",
                self.policies.join(", ")
            );
        }
        text
    }
}

/// Lists print `app:portal`; the status and the audit log print `app/portal`.
const ROLE_SEPARATORS: [char; 2] = [':', '/'];

const ACCOUNT_UNKNOWN: &str = "\
    but the person may still log in under another id: their account at the provider is unknown\n\
    take them out of its groups, and run: ward provider edit --subject TENANT-ID/OBJECT-ID=ID\n\
    ID is the revoked id; if it is listed, add --remove-subject ID\n";
