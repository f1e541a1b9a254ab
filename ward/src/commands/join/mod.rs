//! `ward init`, `ward token`, `ward enroll`: how hosts and people enter a cluster.

pub(crate) mod enroll;
pub(crate) mod init;
pub(crate) mod token;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use common::error::Error;
use kms_client::model::{GatewayRole, OperatorRole};
use net::identity::Role;
use zeroize::Zeroizing;

use super::identities;
use super::keys::sha256::Sha256;
use crate::duration::join_ttl;

/// A new cluster, or a restored one.
#[derive(Args, Debug)]
pub(crate) struct InitArguments {
    #[command(flatten)]
    pub(crate) node: FirstNodeArguments,
    /// The first part of every identity, spiffe://NAME/…; never changes.
    #[arg(long, value_name = "NAME", default_value = "ward.local")]
    pub(crate) trust_domain: String,
    /// Restore this backup with the increments next to it, or the newest backup in this folder.
    ///
    /// It is opened with --shares, with the file of --seal, or with the seals of DIR/node.toml. If
    /// no seal of the backup opens on this host, the root seal is created and added to the cluster.
    #[arg(long, value_name = "FILE", conflicts_with = "trust_domain")]
    restore: Option<PathBuf>,
    /// With --restore: open the backup with shares, typed without echo.
    #[arg(long, requires = "restore")]
    shares: bool,
    /// With --restore: restore it although its folder has a newer backup, whose changes are lost.
    #[arg(long, requires = "restore")]
    allow_older: bool,
    /// With --restore: the lowest new generation, if the backup's folder lacks an earlier restore.
    #[arg(long, value_name = "N", requires = "restore", value_parser = generation())]
    generation: Option<u32>,
    /// With --restore: also list the undone changes from this former node's folder or target.
    #[arg(long, value_name = "DIR", requires = "restore")]
    audit: Vec<PathBuf>,
}

/// Which backup to restore, and where.
#[derive(Args, Debug)]
pub(crate) struct RestoreArguments {
    /// The backup, with the increments next to it; or a folder, for its newest backup.
    ///
    /// It is opened with --shares, with the file of --seal, or with the seals of DIR/node.toml. If
    /// no seal of the backup opens on this host, the root seal is created and added to the cluster.
    #[arg(value_name = "FILE")]
    pub(crate) backup: PathBuf,
    #[command(flatten)]
    pub(crate) node: FirstNodeArguments,
    /// Open the backup with shares, typed without echo.
    #[arg(long)]
    pub(crate) shares: bool,
    /// Restore it although its folder has a newer backup, whose changes are lost.
    #[arg(long)]
    pub(crate) allow_older: bool,
    /// The lowest new generation, if the backup's folder lacks an earlier restore.
    #[arg(long, value_name = "N", value_parser = generation())]
    pub(crate) generation: Option<u32>,
    /// Also list the undone changes from this former node's folder or backup target.
    #[arg(long, value_name = "DIR")]
    pub(crate) audit: Vec<PathBuf>,
}

impl InitArguments {
    /// What `--restore` and its options mean; `None` without it.
    pub(crate) fn as_restore(&self) -> Option<RestoreArguments> {
        Some(RestoreArguments {
            backup: self.restore.clone()?,
            node: self.node.clone(),
            shares: self.shares,
            allow_older: self.allow_older,
            generation: self.generation,
            audit: self.audit.clone(),
        })
    }
}

/// The first node of a cluster, and its operator.
#[derive(Args, Clone, Debug)]
pub(crate) struct FirstNodeArguments {
    /// The node's folder, created if it is missing; it holds its data and node.toml.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: PathBuf,
    /// The name or address by which others reach this host; not needed if DIR/node.toml exists.
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub(crate) host: Option<String>,
    /// The first of the node's four ports (api, peer, join, ops).
    #[arg(long, value_name = "N", default_value_t = NODE_PORT, value_parser = first_port())]
    pub(crate) port: u16,
    /// The path of the root seal, created if it is missing [default: DIR/seal/root].
    #[arg(long, value_name = "FILE")]
    pub(crate) seal: Option<PathBuf>,
    /// The first operator's id. In a restore, the former key of an operator with this id is
    /// replaced.
    #[arg(long, value_name = "ID", default_value = "operator")]
    pub(crate) operator: String,
    /// The folder of the operator's identity [default: DIR/operator].
    #[arg(long, value_name = "DIR")]
    pub(crate) operator_out: Option<PathBuf>,
}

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
    /// The role of the new identity.
    #[arg(long, value_name = "ROLE", value_enum)]
    pub(crate) role: TokenRole,
    /// Its id: 1 to 64 of a-z 0-9 - . _; a node gets its own from the cluster.
    #[arg(long, value_name = "ID")]
    pub(crate) id: Option<String>,
    /// With --role operator: what the person may do; may be repeated [default: administrator, or
    /// the roles that this operator has already].
    #[arg(long = "as", value_name = "ROLE", value_delimiter = ',',
          value_parser = identities::role())]
    pub(crate) roles: Vec<OperatorRole>,
    /// How long the token can be used: 30s, 10m, 2h; at most 24h.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = join_ttl)]
    pub(crate) ttl: Duration,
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
    App,
    /// A person or script; --as says what it may do.
    Operator,
}

impl TokenRole {
    /// What it is to the cluster; edge and core are told apart when they announce themselves.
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

    /// The word that is typed.
    pub(crate) fn name(self) -> &'static str {
        self.side()
            .map_or_else(|| self.role().as_str(), GatewayRole::as_str)
    }
}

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
    #[arg(long, value_name = "TOKEN", value_parser = token)]
    pub(crate) token: Zeroizing<String>,
    /// The folder of the new identity; its key is generated there and stays there.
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
    /// Node: where the root seal is [default: DIR/seal/root].
    #[arg(long, value_name = "FILE")]
    pub(crate) seal: Option<PathBuf>,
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

fn first_port() -> clap::builder::RangedI64ValueParser<u16> {
    // Three more follow it.
    clap::value_parser!(u16).range(1..=i64::from(u16::MAX) - 3)
}

fn generation() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(2..=GENERATION_MAX)
}

fn token(text: &str) -> Result<Zeroizing<String>, std::convert::Infallible> {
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

/// A name or address without a port; v6 without brackets.
fn host(text: &str) -> Result<String, Error> {
    let is_address = text.parse::<std::net::IpAddr>();
    let fit = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.' || c == '_';
    let usable = match is_address {
        Ok(address) => !address.is_unspecified(),
        Err(_) => !text.is_empty() && text.len() <= HOST_BYTES_MAX && text.chars().all(fit),
    };
    if usable {
        Ok(text.to_owned())
    } else {
        Err(Error::invalid(
            "write a name or an address of this host, without a port",
        ))
    }
}

/// The default for the first of a node's ports.
pub(crate) const NODE_PORT: u16 = 7100;
/// The default for the first of a gateway's ports.
pub(crate) const GATEWAY_PORT: u16 = 7200;
/// Leaves log indexes exact in programs that read JSON numbers as floating point.
const GENERATION_MAX: i64 = 9_000;
/// RFC 1035: a host name has at most 255 octets.
const HOST_BYTES_MAX: usize = 255;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lives_are_numbers_with_a_unit() {
        assert_eq!(join_ttl("10m").unwrap(), Duration::from_secs(600));
        assert_eq!(join_ttl("24h").unwrap(), Duration::from_secs(86_400));
        for odd in ["", "10", "0s", "25h", "-1m", "m", "1d", "10é"] {
            assert!(join_ttl(odd).is_err(), "{odd}");
        }
    }

    #[test]
    fn hosts_have_no_port() {
        for good in ["10.20.0.1", "::1", "kms-1.hospital.example"] {
            assert_eq!(host(good).unwrap(), good);
        }
        for odd in ["", "10.20.0.1:7100", "[::1]", "0.0.0.0", "::", "a b"] {
            assert!(host(odd).is_err(), "{odd}");
        }
    }
}
