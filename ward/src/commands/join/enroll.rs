//! `ward enroll`: makes a key on this host and exchanges a join token for its certificate.
//!
//! The settings file is written first and the certificate stored last, so that a call that was
//! stopped half-way is repeated as it is: the token stays bound to the key.

use std::io::Read;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use common::app_host::with_host;
use common::error::Error;
use common::reason::Reason as KmsReason;
use gateway_proxy::config::check_floating;
use kms_client::model::GatewayRole;
use kms_client::{JoinToken, join};
use kms_server::{Config, NodeError};
use net::identity::{IdentityDir, Role};
use serde::Serialize;
use zeroize::Zeroizing;

use super::inline::{self, BoxArguments, Enrolment};
use super::replacement::{self, Replacement};
use super::token::TokenRole;
use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::first_node::{NODE_PORT, first_port, host, no_host, seal_path};
use crate::host::gateway_file::{GatewayFile, load};
use crate::host::join_node::join_node;
use crate::host::node_file::NodeFile;
use crate::host::{ProcessFolder, not_utf8};
use crate::output::{Output, print, print_note};
use crate::progress;
use crate::protected_key::{self, ProtectionArguments};
use crate::sha256::Sha256;

/// How to enter.
#[derive(Args)]
pub(crate) struct EnrollArguments {
    /// The join listener of any node, HOST:PORT.
    #[arg(long, value_name = "HOST:PORT", value_parser = endpoint)]
    pub(crate) endpoint: String,
    /// SHA-256 of the cluster's authority, as `ward token add` shows it.
    #[arg(long, value_name = "HEX")]
    pub(crate) ca_sha256: Sha256,
    /// The token, or - to read it from standard input.
    #[arg(long, value_name = "TOKEN", value_parser = wiped)]
    pub(crate) token: Zeroizing<String>,
    /// The folder of the new identity; its key is generated there and stays there.
    ///
    /// For an invitation that is bound to your key, name the folder of `ward identity prepare`.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: PathBuf,
    /// The role that the token is for; a gateway must specify edge or core.
    #[arg(long, value_name = "ROLE", value_enum)]
    pub(crate) role: Option<TokenRole>,
    /// Node: the name or address by which others reach this host.
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub(crate) host: Option<String>,
    /// Node and gateway: the first of its ports [default: 7100 for a node, 7200 for a gateway].
    #[arg(long, value_name = "N", value_parser = first_port())]
    pub(crate) port: Option<u16>,
    /// Edge: an address that moves between the hosts of its group; may be repeated. It is written
    /// to the settings as `floating`, and as bounds for routes.
    #[arg(long, value_name = "IP", conflicts_with = "device_port")]
    pub(crate) floating: Vec<IpAddr>,
    /// Node: where the root seal is [default: DIR/seal/root].
    #[arg(long, value_name = "FILE")]
    pub(crate) seal: Option<PathBuf>,
    /// Edge: use the settings that the cluster has of the former host, if they have this SHA-256.
    ///
    /// Without it the command prints them with their SHA-256, and asks at a terminal. It can then
    /// be repeated with the same token.
    #[arg(long, value_name = "HEX")]
    pub(crate) accept_settings: Option<String>,
    #[command(flatten)]
    protection: ProtectionArguments,
    #[command(flatten)]
    inline: BoxArguments,
    /// Do not ask before this host is changed.
    #[arg(long)]
    pub(crate) yes: bool,
}

impl std::fmt::Debug for EnrollArguments {
    /// Without the token.
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("EnrollArguments")
            .field("endpoint", &self.endpoint)
            .field("out", &self.out)
            .finish_non_exhaustive()
    }
}

fn wiped(text: &str) -> Result<Zeroizing<String>, std::convert::Infallible> {
    Ok(Zeroizing::new(text.to_owned()))
}

/// As typed, once it is an address with a port that is not 0.
fn endpoint(text: &str) -> Result<String, Error> {
    match net::typed_address::parse(text)
        .map_err(|error| Error::invalid(error.to_string()))?
        .port()
    {
        0 => Err(Error::invalid("the port cannot be 0")),
        _ => Ok(text.to_owned()),
    }
}

/// The default for the first of a gateway's ports.
pub(crate) const GATEWAY_PORT: u16 = 7200;

/// Enters the cluster as whatever the token is for.
pub(crate) async fn run(
    global: &GlobalOptions,
    mut arguments: EnrollArguments,
) -> Result<(), Failure> {
    if arguments.token.as_str() == "-" {
        arguments.token = from_standard_input()?;
    }
    let token = JoinToken::decode(&arguments.token)
        .map_err(|error| Failure::with_reason("TOKEN_INVALID", &error))?;
    check_authority(&token, &arguments)?;
    let role = role_of(&token, &arguments)?;
    check_floating_option(&arguments)?;
    if role != Role::Operator && arguments.protection.is_requested() {
        let sentence = "only an operator's key can be under a passphrase or in a token: the others \
                        start unattended";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let enrolment = Enrolment {
        id: &token.id,
        side: arguments.role.and_then(TokenRole::side),
        out: &arguments.out,
        is_confirmed: arguments.yes,
    };
    let join = Box::pin(enroll(global, &arguments, &token, role));
    inline::run(global.format(), &arguments.inline, &enrolment, join).await
}

async fn enroll(
    global: &GlobalOptions,
    arguments: &EnrollArguments,
    token: &JoinToken,
    role: Role,
) -> Result<(), Failure> {
    let home = ProcessFolder::create(&arguments.out)?;
    let view = match role {
        Role::Node => node(&home, arguments).await?,
        Role::Gateway => gateway(global, &home, arguments, token).await?,
        Role::App | Role::Operator | Role::Device => {
            identity(global, &home, arguments, token).await?
        }
    };
    print(global.format(), &view)?;
    if let Some(warning) = &view.warning {
        print_note(format_args!("warning: {warning}"));
    }
    Ok(())
}

fn from_standard_input() -> Result<Zeroizing<String>, Failure> {
    let mut text = Zeroizing::new(String::with_capacity(TOKEN_BYTES_MAX));
    let _pause = progress::pause();
    let limit = TOKEN_BYTES_MAX as u64;
    std::io::stdin()
        .take(limit)
        .read_to_string(&mut text)
        .map_err(|error| Failure::io("cannot read the token", &error))?;
    Ok(text)
}

/// The hash came another way than the token: whoever swaps the token cannot swap both.
fn check_authority(token: &JoinToken, arguments: &EnrollArguments) -> Result<(), Failure> {
    if token.ca_spki_sha256 == arguments.ca_sha256.0 {
        return Ok(());
    }
    let sentence = "the token is for a cluster with another authority than --ca-sha256 says: copy \
                    both from one `ward token add`, and ask who gave you the token";
    Err(Failure::new(Reason::CERTIFICATE_FOREIGN, sentence))
}

fn role_of(token: &JoinToken, arguments: &EnrollArguments) -> Result<Role, Failure> {
    let role = Role::from_code(token.role).ok_or_else(|| {
        let sentence = "the token is for a role that this program does not know: run a newer ward";
        Failure::new(Reason::VERSION_NEWER, sentence)
    })?;
    match arguments.role {
        Some(requested) if requested.role() != role => Err(Failure::new(
            Reason::TOKEN_INVALID,
            format!(
                "the token is for role {role}, not {}: create one for that",
                requested.name()
            ),
        )),
        None if role == Role::Gateway => Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            "say with --role whether this gateway runs beside devices (edge) or servers (core)",
        )),
        Some(_) | None => Ok(role),
    }
}

fn check_floating_option(arguments: &EnrollArguments) -> Result<(), Failure> {
    let is_edge = arguments.role.and_then(TokenRole::side) == Some(GatewayRole::Edge);
    if !is_edge && !arguments.floating.is_empty() {
        let sentence = "only an edge gateway has a floating address: leave out --floating";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    check_floating(&arguments.floating)
        .map_err(|error| Failure::new(Reason::INVALID_ARGUMENT, format!("--{error}")))
}

async fn node(home: &ProcessFolder, arguments: &EnrollArguments) -> Result<EnrollView, Failure> {
    let settings = home.join("node.toml");
    let seal = seal_path(home, arguments.seal.as_deref())?;
    let mut file = None;
    if let Some(host) = &arguments.host {
        let new = NodeFile {
            data_dir: home.text()?,
            host,
            port: arguments.port.unwrap_or(NODE_PORT),
            seal: seal.to_str().ok_or_else(|| not_utf8(&seal))?,
            members: &[],
        };
        if home.write_once(&settings, &new.text())? {
            file = Some(new);
        }
    } else if !settings.exists() {
        return Err(no_host(home));
    }
    let config = Config::load(&settings).map_err(NodeError::from)?;
    let seal = config.seals.file.clone();
    let attempt = || async {
        let config = Config::load(&settings).map_err(NodeError::from)?;
        let joined = join_node(config, &arguments.endpoint, &arguments.token).await;
        joined.map_err(Failure::from)
    };
    let joined = retry_during_election(ELECTION_WAIT, attempt).await?;
    if let Some(file) = file {
        let members = &joined.members;
        home.write(&settings, &NodeFile { members, ..file }.text())?;
    }
    Ok(EnrollView {
        role: "node",
        identity: format!("node-{}", joined.node_id),
        out: home.root().to_owned(),
        config: Some(settings),
        seal,
        warning: None,
    })
}

async fn gateway(
    global: &GlobalOptions,
    home: &ProcessFolder,
    arguments: &EnrollArguments,
    token: &JoinToken,
) -> Result<EnrollView, Failure> {
    let side = arguments
        .role
        .and_then(crate::commands::join::token::TokenRole::side);
    let role = side.ok_or_else(|| Failure::new(Reason::INTERNAL, "a gateway without a side"))?;
    let settings = home.join("gateway.toml");
    let file = GatewayFile {
        id: &token.id,
        role,
        home: home.text()?,
        port: arguments.port.unwrap_or(GATEWAY_PORT),
        floating: &arguments.floating,
    };
    let is_new = home.write_once(&settings, &file.text())?;
    // A file that was there already is not changed.
    if !file.floating.is_empty() && load(&settings)?.meant.floating != file.floating {
        let sentence = format!(
            "`floating` in {} differs from --floating: correct it there, or remove the file",
            settings.display()
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }

    let joined = identity(global, home, arguments, token).await;
    let is_refused = joined
        .as_ref()
        .is_err_and(|it| *it.reason() == Reason::TOKEN_INVALID);
    if is_new && is_refused {
        // The next attempt may name the other role, and would find the settings of this one.
        drop(std::fs::remove_file(&settings));
    }
    let mut view = joined?;

    if role == kms_client::model::GatewayRole::Edge {
        // Only now, so that a call that has failed can be repeated with other options for a box.
        let new_text = arguments.inline.settings(&file.text())?;
        if sys::text::read(&settings).is_ok_and(|text| text == file.text()) {
            home.write(&settings, &new_text)?;
        }
        let replacement = Replacement {
            home,
            id: &token.id,
            new_text: &new_text,
            has_port: arguments.port.is_some(),
            accepted: arguments.accept_settings.as_deref(),
        };
        view.warning = Box::pin(replacement.offer()).await?;
    }
    view.role = role.as_str();
    view.config = Some(settings);
    Ok(view)
}

async fn identity(
    global: &GlobalOptions,
    home: &ProcessFolder,
    arguments: &EnrollArguments,
    token: &JoinToken,
) -> Result<EnrollView, Failure> {
    let dir = IdentityDir::new(home.root());
    let unconfirmed = replacement::unconfirmed_identity(home, token);
    if dir.has_certificate() && unconfirmed.is_none() {
        let who = dir.load().map(|identity| identity.id().to_string());
        let sentence = format!(
            "{} holds an identity already ({}): it renews itself; name another --out for a new \
             one, or delete cert.pem and key.pem if it was revoked or its authority is retired",
            home.root().display(),
            who.unwrap_or_else(|error| error.to_string())
        );
        return Err(Failure::new(Reason::ALREADY_INITIALISED, sentence));
    }
    let (identity, host) = match unconfirmed {
        Some(identity) => (identity, None),
        None => {
            let secret_file = global.passphrase_file.as_deref();
            arguments
                .protection
                .create_key(&dir, &token.id, secret_file)?;
            let request = dir.create_csr()?;
            let address = &arguments.endpoint;
            let attempt = || async {
                let joined = match arguments.role.and_then(TokenRole::side) {
                    Some(side) => join::join_as_gateway(address, token, &request, side)
                        .await
                        .map(|joined| (joined, None)),
                    None => join::join_with_host(address, token, &request).await,
                };
                joined.map_err(Failure::from)
            };
            let (joined, host) = retry_during_election(ELECTION_WAIT, attempt).await?;
            (joined.store(&dir)?, host)
        }
    };
    let warning = protected_key::declare_or_warning(&dir).await;
    Ok(EnrollView {
        role: identity.id().role().as_str(),
        identity: with_host(identity.id().to_string(), host.as_deref()),
        out: home.root().to_owned(),
        config: None,
        seal: None,
        warning,
    })
}

/// Repeats a join while the leader changes. That is safe, since the token stays bound to the key.
async fn retry_during_election<T, F>(wait: Duration, attempt: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let begun = sys::clock::monotonic();
    loop {
        let failure = match Box::pin(attempt()).await {
            Err(failure) if failure.may_pass() => failure,
            outcome => return outcome,
        };

        let reason = failure.reason();
        let is_election = reason.is(KmsReason::NotLeader) || reason.is(KmsReason::NoLeader);
        if !is_election || begun.elapsed() >= wait {
            let advice = "repeat this command with the same --out: the token stays usable until \
                          it expires";
            return Err(failure.and(advice));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

const ELECTION_WAIT: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Who entered, and what to do next.
#[derive(Serialize)]
struct EnrollView {
    role: &'static str,
    identity: String,
    out: PathBuf,
    /// The settings file, for a node and a gateway.
    config: Option<PathBuf>,
    /// Where a node looks for the root seal; null for one without a seal file.
    seal: Option<PathBuf>,
    /// Printed last, to standard error.
    #[serde(skip)]
    warning: Option<String>,
}

impl Output for EnrollView {
    fn text(&self) -> String {
        let out = self.out.display();
        let mut text = format!("{} of role {} is in {out}\n", self.identity, self.role);
        if let Some(seal) = self.seal.as_ref().filter(|seal| !seal.exists()) {
            text += &format!(
                "Its root seal is missing: copy that of another node to {}, mode 600. With an HSM, \
                 replace [seal.file] in its settings by [seal.pkcs11] instead.\n",
                seal.display()
            );
        }
        let process = if self.role == "node" {
            "node"
        } else {
            "gateway"
        };
        text += &match &self.config {
            Some(config) => {
                let config = config.display();
                format!(
                    "Settings to review: {config}\nThen: ward {process} --config {config} --check\n"
                )
            }
            None => format!("Try: ward --data-dir {out} cluster status\n"),
        };
        text
    }
}

/// Longer than any token with white space around it.
const TOKEN_BYTES_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Joins at a node that refuses only the first attempt.
    async fn join_after(refusal: KmsReason, wait: Duration) -> Result<(), Failure> {
        let next = Cell::new(Err(Failure::from(Error::new(refusal, "refused"))));
        retry_during_election(wait, || std::future::ready(next.replace(Ok(())))).await
    }

    #[tokio::test]
    async fn a_join_is_repeated_during_an_election() {
        let elections = tokio::try_join!(
            join_after(KmsReason::NotLeader, Duration::MAX),
            join_after(KmsReason::NoLeader, Duration::MAX),
        );
        elections.unwrap();
    }

    #[tokio::test]
    async fn a_join_that_is_not_repeated_says_whether_the_token_is_usable() {
        for (refusal, wait, is_usable) in [
            (KmsReason::NoLeader, Duration::ZERO, true),
            (KmsReason::Unavailable, Duration::MAX, true),
            (KmsReason::TokenInvalid, Duration::MAX, false),
        ] {
            let failure = join_after(refusal, wait).await.unwrap_err();
            assert!(failure.reason().is(refusal));
            assert_eq!(failure.sentence().contains("stays usable"), is_usable);
        }
    }
}
