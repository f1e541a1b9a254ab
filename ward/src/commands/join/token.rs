//! `ward token add`: an invitation, and the command that whoever is invited types.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand, ValueEnum};
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::model::{CreatedJoinToken, GatewayRole, KeyFingerprint, OperatorRole};
use net::identity::Role;
use serde::Serialize;

use super::replaced_key::ReplacedKey;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::duration::join_ttl;
use crate::error::{Failure, Reason};
use crate::key_limit;
use crate::local_order_text::replacement_warnings;
use crate::output::{Output, print, print_note};
use crate::roles::{described_roles, role, roles_text};
use crate::time::{local, shown_again};

/// What to do with join tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenVerb {
    /// Invite one node, gateway, application or operator, and print its enrolment command.
    #[command(alias = "create")]
    Add(TokenArguments),
}

/// Whom to invite.
#[derive(Args, Debug)]
pub(crate) struct TokenArguments {
    /// The role of the new identity; the last five invite a person with that role.
    #[arg(long, value_name = "ROLE", value_parser = invited())]
    role: Invited,
    /// Its id: 1 to 64 of a-z 0-9 - . _; a node gets its own from the cluster.
    ///
    /// Inviting an id again replaces its key. For an application on several hosts, invite each as
    /// ID@HOST: it gets its own key, and the application's keys, secrets and grants.
    #[arg(value_name = "ID")]
    pub(crate) name: Option<String>,
    /// The released spelling of the argument.
    #[arg(long, value_name = "ID", hide = true, conflicts_with = "name")]
    pub(crate) id: Option<String>,
    /// With --role operator: what the person may do; may be repeated [default: administrator, or
    /// the roles that this operator has already].
    #[arg(long = "as", value_name = "ROLE", value_delimiter = ',',
          value_parser = role())]
    pub(crate) roles: Vec<OperatorRole>,
    /// For a person: the last day on which the key works, such as 2031-03-31 [default: none, or the
    /// end that this operator has already].
    ///
    /// A date includes that day, so this end is shown as 2031-04-01 00:00.
    #[arg(long, value_name = "TIME", value_parser = key_limit::end_ms)]
    pub(crate) ends: Option<u64>,
    /// For a person: bind the invitation to the key that they made with `ward identity prepare`.
    ///
    /// An approver must then get the fingerprint from that person. Afterwards all three can approve
    /// for each other, if their roles permit it.
    #[arg(long, value_name = "FINGERPRINT")]
    pub(crate) fingerprint: Option<KeyFingerprint>,
    /// With --role edge: the group whose devices it serves, and the only ones that it sees. For a
    /// standby, name the id of the edge that it stands in for.
    #[arg(long, value_name = "GROUP")]
    pub(crate) group: Option<String>,
    /// How long the token can be used: 30s, 10m, 2h; at most 24h.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = join_ttl)]
    pub(crate) ttl: Duration,
}

/// The value of `--role`: `auditor` is short for `operator --as auditor`.
#[derive(Clone, Copy, Debug)]
struct Invited {
    joiner: TokenRole,
    person: Option<OperatorRole>,
}

fn invited() -> impl TypedValueParser<Value = Invited> {
    let joiners = TokenRole::value_variants().iter();
    let joiners = joiners.filter_map(ValueEnum::to_possible_value);
    PossibleValuesParser::new(joiners.chain(described_roles())).map(|name| Invited {
        joiner: TokenRole::from_str(&name, false).unwrap_or(TokenRole::Operator),
        person: name.parse().ok(),
    })
}

/// Who can be invited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TokenRole {
    /// A node of the KMS.
    Node,
    /// A gateway on the devices' side.
    Edge,
    /// A gateway on the servers' side.
    Core,
    /// An application that uses keys.
    #[value(alias = "application")]
    App,
    /// A person or script; --as says what it may do.
    Operator,
}

impl TokenRole {
    /// The role in its certificate, which is the same for edge and core.
    pub(crate) fn role(self) -> Role {
        match self {
            Self::Node => Role::Node,
            Self::Edge | Self::Core => Role::Gateway,
            Self::App => Role::App,
            Self::Operator => Role::Operator,
        }
    }

    /// Which half of a pair it is.
    pub(crate) fn side(self) -> Option<GatewayRole> {
        match self {
            Self::Edge => Some(GatewayRole::Edge),
            Self::Core => Some(GatewayRole::Core),
            Self::Node | Self::App | Self::Operator => None,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        self.side()
            .map_or_else(|| self.role().as_str(), GatewayRole::as_str)
    }
}

/// Makes the token and shows it, once.
pub(crate) async fn create(
    global: &GlobalOptions,
    mut arguments: TokenArguments,
) -> Result<(), Failure> {
    let Invited { joiner, person } = arguments.role;
    let further = person.filter(|role| !arguments.roles.contains(role));
    arguments.roles.extend(further);
    let role = joiner.role();
    let name = arguments.name.take().or(arguments.id.take());
    check_id(role, name.as_deref())?;
    check_options(joiner, &arguments)?;
    let client = client(global)?;
    let endpoint = join_endpoint(&client).await?;
    let id = name.as_deref();
    let mut replaced = Box::pin(ReplacedKey::read(&client, role, id)).await;
    if arguments.fingerprint.is_none() {
        replaced.warn_of_lost_confirmation();
    }

    let (created, bound) = Box::pin(request_token(&client, id, &arguments)).await?;
    let roles = match id.filter(|_| role == Role::Operator && arguments.roles.is_empty()) {
        Some(id) => default_roles(&client, id).await,
        None => arguments.roles.clone(),
    };

    let token = created.token.encode();
    let token = token.map_err(|error| Failure::with_reason("INTERNAL", &error))?;
    let policies = match id {
        Some(id) => client.policies_naming(role, id).await.unwrap_or_default(),
        None => Vec::new(),
    };
    let view = TokenView {
        replaced,
        policies,
        role: joiner.name(),
        joiner,
        bound,
        has_default_roles: arguments.roles.is_empty(),
        roles,
        id: name,
        group: arguments.group,
        endpoint,
        ca_sha256: hex::encode(created.token.ca_spki_sha256),
        token: &token,
        expires: rfc3339_or_unknown(created.expires_ms),
        expires_ms: created.expires_ms,
        key_ends: arguments.ends.map(rfc3339_or_unknown),
    };
    print(global.format(), &view)?;

    if let Some(id) = view.id.as_deref().filter(|_| role == Role::Gateway) {
        let warnings = replacement_warnings(&client, id).await;
        warnings.into_iter().for_each(print_note);
    }
    if role == Role::Gateway && !bound {
        print_note("warning: until all nodes are upgraded, this token serves for edge or core");
    }
    if let Some(warning) = &view.replaced.warning {
        print_note(format_args!("warning: {warning}"));
    }
    Ok(())
}

/// The token, and whether it is bound to a key or to the role of a gateway.
async fn request_token(
    client: &Client,
    id: Option<&str>,
    arguments: &TokenArguments,
) -> Result<(CreatedJoinToken, bool), Failure> {
    let joiner = arguments.role.joiner;
    let roles = arguments.roles.as_slice();
    let ttl = arguments.ttl;

    if let Some((id, group)) = id.zip(arguments.group.as_deref()) {
        return Ok((client.create_member_token(id, group, ttl).await?, true));
    }
    if let Some((id, side)) = id.zip(joiner.side()) {
        return Ok(client.create_gateway_token(id, side, ttl).await?);
    }
    if let Some((id, fingerprint)) = id.zip(arguments.fingerprint) {
        let created = client.create_bound_token(id, roles, ttl, arguments.ends, fingerprint);
        return Ok((created.await?, true));
    }

    let created = match (id, arguments.ends) {
        (Some(id), Some(ms)) => {
            client
                .create_operator_token_until(id, roles, ttl, ms)
                .await?
        }
        (Some(id), None) if !roles.is_empty() => {
            client.create_operator_token(id, roles, ttl).await?
        }
        (_, _) => client.create_join_token(joiner.role(), id, ttl).await?,
    };
    Ok((created, false))
}

/// The roles of an operator who is invited without any: the present ones, or administrator.
async fn default_roles(client: &Client, id: &str) -> Vec<OperatorRole> {
    // Older nodes list no identities, and have only administrators.
    let known = client.list_identities().await.unwrap_or_default();
    let operator = known
        .into_iter()
        .find(|it| it.role == Role::Operator && it.id == id);
    operator.map_or(vec![OperatorRole::Administrator], |it| it.operator_roles)
}

fn check_options(joiner: TokenRole, arguments: &TokenArguments) -> Result<(), Failure> {
    let role = joiner.role();
    if role != Role::Operator && !arguments.roles.is_empty() {
        let sentence = "--as goes with --role operator; policies decide what the others may do";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    if joiner != TokenRole::Edge && arguments.group.is_some() {
        let sentence = "--group goes with --role edge; no other identity is in a group";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    if role != Role::Operator && arguments.fingerprint.is_some() {
        let sentence = "--fingerprint is for a person; other identities approve nothing";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    if role != Role::Operator && arguments.ends.is_some() {
        let sentence = "--ends is for a person; other identities last until they are revoked";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(())
}

fn check_id(role: Role, id: Option<&str>) -> Result<(), Failure> {
    let sentence = match (role, id) {
        (Role::Node, Some(_)) => "the cluster gives nodes their ids: leave the id out",
        (Role::Node, None) => return Ok(()),
        (_, None) => "give its id: `ward token add ID --role ROLE`",
        (_, Some(_)) => return Ok(()),
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// The join listener of the leader, or of any node that answers. Asking also teaches the identity
/// folder where every node is.
async fn join_endpoint(client: &Client) -> Result<String, Failure> {
    let status = client.cluster_status().await?;
    let leads = |id| Some(id) == status.leader;
    let mut nodes: Vec<_> = status
        .nodes
        .iter()
        .filter(|node| node.pid.is_some() && !node.join_address.is_empty())
        .collect();
    nodes.sort_by_key(|node| !leads(node.id));
    nodes
        .first()
        .map(|node| node.join_address.clone())
        .ok_or_else(|| Failure::new(Reason::UNAVAILABLE, "no node advertises a join address"))
}

/// The token, as shown. It is a secret: there is no Debug.
#[derive(Serialize)]
struct TokenView<'a> {
    role: &'static str,
    #[serde(skip)]
    joiner: TokenRole,
    id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    roles: Vec<OperatorRole>,
    /// Those that name an id which has joined before.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    policies: Vec<String>,
    #[serde(skip)]
    has_default_roles: bool,
    /// Whether it serves only for one key, or only for this role of a gateway.
    bound: bool,
    endpoint: String,
    ca_sha256: String,
    token: &'a str,
    expires: String,
    #[serde(skip)]
    expires_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_ends: Option<String>,
    #[serde(flatten)]
    replaced: ReplacedKey,
}

impl Output for TokenView<'_> {
    fn text(&self) -> String {
        let more = match self.joiner {
            TokenRole::Node => "--host THIS_HOST --seal FILE --out DIR".to_owned(),
            TokenRole::Edge | TokenRole::Core => format!("--role {} --out DIR", self.role),
            TokenRole::Operator if self.bound => "--out PREPARED_DIR".to_owned(),
            TokenRole::App | TokenRole::Operator => "--out DIR".to_owned(),
        };
        let roles = match (&*self.roles, self.has_default_roles) {
            ([], _) => String::new(),
            ([OperatorRole::Administrator], true) => {
                "roles      administrator, who may do everything; --as ROLE gives less\n".to_owned()
            }
            (roles, _) => format!("roles      {}\n", roles_text(roles)),
        };
        let policies = match self.policies.join(", ").as_str() {
            "" => String::new(),
            ids => format!("policies   {ids} (they name this id, and apply to its new holder)\n"),
        };
        let group = self.group.iter().map(|name| format!("group      {name}\n"));
        let group: String = group.collect();
        let end = self.key_ends.iter().map(|it| shown_again(it));
        let end: String = end.map(|it| format!("key ends   {it}\n")).collect();
        let endpoint = &self.endpoint;
        let ca_sha256 = &self.ca_sha256;
        let token = self.token;
        format!(
            "endpoint   {endpoint}\n\
             ca sha256  {ca_sha256}\n\
             token      {token}\n\
             expires    {} (can be used once)\n\
             {group}{roles}{end}{policies}\n\
             On the new host:\n\
             ward enroll --endpoint {endpoint} --ca-sha256 {ca_sha256} \\\n  --token {token} \\\n  \
             {more}\n",
            local(self.expires_ms)
        )
    }
}
