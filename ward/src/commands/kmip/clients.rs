//! `ward kmip client`: the public keys that get the objects of a scope.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use common::kmip::check_id;
use common::text::{first_of, grouped};
use kms_client::Client;
use kms_client::kmip::{DescribeKmipResponse, PutKmipClientRequest, RevokeKmipClientRequest, call};
use net::tls::{PinnedCertificate, pem_file};
use serde::Serialize;

use super::client_files;
use super::status::{SCOPES_SHOWN, describe};
use crate::confirm::confirm_by_name;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;
use crate::time::shown;

#[derive(Debug, Subcommand)]
pub(crate) enum ClientVerb {
    /// List the clients' keys, and who was refused.
    List,
    /// Accept a client's key. Repeat it for a renewed one.
    Add(AddArguments),
    /// Refuse a client from its next request on; its objects stay.
    Revoke(RevokeArguments),
}

#[derive(Args, Debug)]
#[command(group = clap::ArgGroup::new("key").required(true))]
pub(crate) struct AddArguments {
    /// A name for the audit log, such as vcenter.
    #[arg(value_name = "NAME")]
    name: String,
    /// Whose objects it gets. Clients of one scope share all their keys.
    #[arg(long, value_name = "SCOPE")]
    scope: String,
    /// Its certificate, in PEM or DER. Only the public key counts.
    #[arg(long, value_name = "FILE", group = "key")]
    certificate: Option<PathBuf>,
    /// The fingerprint of its key, as `ward kmip client list` shows it for a refused client.
    #[arg(long, value_name = "HEX", group = "key", value_parser = fingerprint)]
    fingerprint: Option<[u8; 32]>,
    /// Make a key and a certificate for it, in this folder.
    #[arg(long, value_name = "DIR", group = "key")]
    out: Option<PathBuf>,
    /// Accept a key again that was revoked.
    #[arg(long)]
    accept_revoked: bool,
}

#[derive(Args, Debug)]
pub(crate) struct RevokeArguments {
    /// The client.
    #[arg(value_name = "NAME")]
    name: String,
    /// Only this key, as after a renewal [default: all its keys].
    #[arg(long, value_name = "HEX", value_parser = fingerprint)]
    fingerprint: Option<[u8; 32]>,
    /// Do not ask.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(client: &Client, format: Format, verb: ClientVerb) -> Result<(), Failure> {
    let name = match verb {
        ClientVerb::List => return print(format, &ClientList::of(describe(client).await?)),
        ClientVerb::Add(arguments) => add(client, arguments).await?,
        ClientVerb::Revoke(arguments) => revoke(client, arguments).await?,
    };

    let mut list = ClientList::of(describe(client).await?);
    list.keys.retain(|key| key.client == name);
    list.refused.clear();
    print(format, &list)
}

/// Returns the client's name.
async fn add(client: &Client, arguments: AddArguments) -> Result<String, Failure> {
    let AddArguments { name, scope, .. } = &arguments;
    check_id(name).and(check_id(scope))?;
    let before = describe(client).await?;

    let key_sha256 = match (&arguments.certificate, &arguments.out) {
        (Some(file), _) => key_of(file)?,
        (None, Some(dir)) => key_of(&client_files::prepare(client, name, dir).await?)?,
        (None, None) => arguments.fingerprint.unwrap_or_default(),
    };
    let request = PutKmipClientRequest {
        name: name.clone(),
        scope: scope.clone(),
        key_sha256: key_sha256.to_vec().into(),
        accept_revoked: arguments.accept_revoked,
        write: None,
    };
    call(client, request).await?;

    let mut accepted = before.client_keys.iter().filter(|it| !it.revoked);
    if accepted.any(|it| it.key_sha256 == key_sha256[..]) {
        print_note(format_args!(
            "warning: {name} had this key already, and has got no new one"
        ));
    } else if let Some(dir) = &arguments.out {
        client_files::print_use(dir);
    }

    // A replaced controller in a mistyped scope would find none of its keys.
    let scopes = Vec::from_iter(before.scopes.iter().map(|it| it.name.as_str()));
    if !scopes.is_empty() && !scopes.contains(&scope.as_str()) {
        print_note(format_args!(
            "warning: the scope {scope} is new and empty. If {name} needs keys of {}, revoke it, \
             and add it there with --accept-revoked before it connects.",
            first_of(&scopes, SCOPES_SHOWN)
        ));
    }
    Ok(arguments.name)
}

async fn revoke(client: &Client, arguments: RevokeArguments) -> Result<String, Failure> {
    let name = arguments.name;
    check_id(&name)?;
    if !arguments.yes {
        let effect = "Unless it has another key, it gets no keys after this, and cannot read its \
                      data after its next restart. `ward kmip client add --accept-revoked` undoes \
                      that.";
        confirm_by_name("revoke", &name, effect)?;
    }

    let request = RevokeKmipClientRequest {
        name: name.clone(),
        key_sha256: arguments
            .fingerprint
            .map(Vec::from)
            .unwrap_or_default()
            .into(),
        write: None,
    };
    call(client, request).await?;
    Ok(name)
}

/// The fingerprint of the one certificate in a file that is no authority's, or of its only one.
fn key_of(file: &Path) -> Result<[u8; 32], Failure> {
    let refused = |problem: &str| {
        Failure::new(
            Reason::INVALID_ARGUMENT,
            format!("{} {problem}", file.display()),
        )
    };
    let chain = pem_file::chain(file)?;
    let all: Option<Vec<_>> = chain.iter().map(PinnedCertificate::read).collect();
    let mut all = all.ok_or_else(|| refused("has a malformed certificate"))?;

    if all.len() > 1 {
        all.retain(|certificate| !certificate.is_authority);
    }
    let [own] = all.as_slice() else {
        return Err(refused(
            "has several certificates; name a file with only the client's",
        ));
    };
    if !own.is_supported() || own.rsa_bits.is_some_and(|bits| bits < RSA_BITS_MIN) {
        return Err(refused(
            "has a key that cannot be verified; use RSA from 2 048 bits, P-256, P-384 or Ed25519",
        ));
    }
    Ok(own.key_sha256())
}

fn fingerprint(text: &str) -> Result<[u8; 32], &'static str> {
    let mut bytes = [0; 32];
    hex::decode_to_slice(text, &mut bytes)
        .map(|()| bytes)
        .map_err(|_| "write the 64 hex digits that `ward kmip client list` shows")
}

#[derive(Serialize)]
struct ClientList {
    keys: Vec<KeyView>,
    /// What listeners have reported to the present leader.
    refused: Vec<RefusedView>,
}

#[derive(Serialize)]
struct KeyView {
    client: String,
    scope: String,
    fingerprint: String,
    added_ms: u64,
    revoked: bool,
}

#[derive(Serialize)]
struct RefusedView {
    address: String,
    /// Empty if the handshake has failed.
    fingerprint: String,
    subject: String,
    cause: String,
    offered: String,
    count: u32,
    last_ms: u64,
}

impl ClientList {
    fn of(described: DescribeKmipResponse) -> Self {
        let keys = described.client_keys.into_iter().map(|key| KeyView {
            client: key.client,
            scope: key.scope,
            fingerprint: hex::encode(key.key_sha256),
            added_ms: key.added_ms,
            revoked: key.revoked,
        });
        let refused = described.refusals.into_iter().map(|refusal| RefusedView {
            address: refusal.address,
            fingerprint: hex::encode(refusal.key_sha256),
            subject: refusal.subject,
            cause: refusal.cause,
            offered: refusal.offered,
            count: refusal.count,
            last_ms: sys::clock::wall_ms().saturating_sub(refusal.age_ms),
        });

        Self {
            keys: keys.collect(),
            refused: refused.collect(),
        }
    }
}

impl Output for ClientList {
    fn text(&self) -> String {
        let mut table = Table::new(&["CLIENT", "SCOPE", "STATE", "FINGERPRINT"]);
        for key in &self.keys {
            let state = if key.revoked { "revoked" } else { "accepted" };
            table.row([&key.client, &key.scope, state, &key.fingerprint].map(str::to_owned));
        }

        let refused = self.refused.iter().map(RefusedView::text);
        std::iter::once(table.text()).chain(refused).collect()
    }
}

impl RefusedView {
    fn text(&self) -> String {
        let mut text = format!(
            "\nrefused: {}, last at {} ({} in all)\n",
            self.address,
            shown(self.last_ms),
            grouped(self.count.into())
        );

        for (label, value) in [
            ("cause", &self.cause),
            ("fingerprint", &self.fingerprint),
            ("subject", &self.subject),
            ("offered", &self.offered),
        ] {
            if !value.is_empty() {
                text += &format!("  {label}: {}\n", sys::terminal::visible_value(value));
            }
        }
        text
    }
}

const RSA_BITS_MIN: usize = 2_048;
