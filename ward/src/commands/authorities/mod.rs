//! `ward ca`: the rotation of the certificate authority, and its certificate from another CA.

mod status;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use kms_client::Client;
use kms_client::model::{Authority, AuthorityRotation, AuthorityState, AuthorityStep};
use net::identity::{certificates_pem, has_name_constraints};
use net::tls::pem_file;
use serde::Serialize;

use self::status::StatusView;
use crate::arguments::GlobalOptions;
use crate::client::{client, identity_dir};
use crate::error::Failure;
use crate::known_authorities;
use crate::output::{Output, print, print_note};

/// What to do with the certificate authority.
#[derive(Debug, Subcommand)]
pub(crate) enum AuthorityVerb {
    /// Show the authorities, who has not followed a rotation, and its next step.
    Status,
    /// Step 1 of 3: make the next authority, and let everybody trust it.
    ///
    /// Each step takes two operators. Programs follow when they renew their certificates.
    Prepare,
    /// Step 2 of 3: let the next authority sign for everybody but the nodes.
    ///
    /// It is refused for 24 hours after `prepare`, and while an older certificate is valid.
    Activate(StepArguments),
    /// Step 3 of 3: let it sign for the nodes, and delete the former key.
    ///
    /// It is refused for 24 hours after `activate`, without a verified backup since, and while
    /// somebody has not renewed since. All join tokens end. It needs an operator with a key, and
    /// even with --force an approver who has renewed since, or logs in.
    Retire(StepArguments),
    /// Print a signing request for the newest authority, for your own CA.
    Csr,
    /// Store what your own CA has issued for that request.
    ///
    /// It takes two operators. Ward's processes never trust your CA; `export` prints the chain for
    /// other programs.
    ImportChain {
        /// PEM: the issued certificate, and then its issuers.
        #[arg(long, value_name = "FILE")]
        file: PathBuf,
    },
    /// Print the imported chain of each authority in use, or else its own certificate.
    ///
    /// Never put an imported chain into the `ca.pem` of an identity: that process would accept
    /// every certificate of your CA.
    Export {
        /// Print the authorities' own certificates, also the retired ones: for old signatures.
        #[arg(long)]
        all: bool,
    },
}

/// Whether a step waits.
#[derive(Args, Debug)]
pub(crate) struct StepArguments {
    /// Do not wait, as after a theft. Gateways that have not renewed refuse new connections, and
    /// after `retire` whoever has not renewed must enrol again.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(global: &GlobalOptions, verb: AuthorityVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let rotation = match verb {
        AuthorityVerb::Status => renewed_status(&client).await?,
        AuthorityVerb::Prepare => take_step(&client, AuthorityStep::Prepare, false).await?,
        AuthorityVerb::Activate(it) => {
            take_step(&client, AuthorityStep::Activate, it.force).await?
        }
        AuthorityVerb::Retire(it) => take_step(&client, AuthorityStep::Retire, it.force).await?,
        AuthorityVerb::ImportChain { file } => {
            import_chain(&client, &file).await?;
            client.describe_authority_rotation().await?
        }
        AuthorityVerb::Csr => {
            let pem = client.create_authority_csr().await?;
            return print(global.format(), &PemView { pem });
        }
        AuthorityVerb::Export { all } => return export(global, &client, all).await,
    };
    save(global, &rotation.authorities)?;
    print(global.format(), &StatusView::of(rotation)?)
}

async fn import_chain(client: &Client, file: &Path) -> Result<(), Failure> {
    let chain = pem_file::chain(file)?;
    if chain.iter().any(has_name_constraints) {
        let own = client.identity();
        let domain = own.id().trust_domain();
        print_note(format_args!(
            "warning: this chain has name constraints, which Ward does not check. They must permit \
             the URIs spiffe://{domain}/..., the DNS names node-N.{domain}, and the host of each \
             node's API address (also localhost, for a loopback address). Check a node's \
             certificate: openssl verify -CAfile ROOT.pem -untrusted CHAIN.pem cert.pem"
        ));
    }
    Ok(client.import_authority_chain(&chain).await?)
}

/// Takes a step, and lets the nodes and this operator follow it.
async fn take_step(
    client: &Client,
    step: AuthorityStep,
    force: bool,
) -> Result<AuthorityRotation, Failure> {
    renewed_status(client).await?;
    client.rotate_authority(step, force).await?;
    let follow = async {
        // Nodes first: they accept a new authority's certificates only once they have renewed.
        let begun = sys::clock::monotonic();
        while begun.elapsed() < NODES_WAIT {
            let pending = client.describe_authority_rotation().await?.pending;
            if !pending.iter().any(|it| it.name.starts_with("node/")) {
                break;
            }
            tokio::time::sleep(POLL).await;
        }
        renewed_status(client).await
    };
    let followed = follow.await;
    followed.map_err(|failure| failure.and("the step was taken, and `ward ca status` shows it"))
}

/// The status, after this operator's own certificate has followed the last step.
async fn renewed_status(client: &Client) -> Result<AuthorityRotation, Failure> {
    let rotation = client.describe_authority_rotation().await?;
    let own = client.identity();
    let name = format!("{}/{}", own.id().role(), own.id().id());
    if !rotation.pending.iter().any(|it| it.name == name) {
        return Ok(rotation);
    }
    if let Err(error) = client.renew_certificate().await {
        print_note(format_args!(
            "warning: your own certificate was not renewed: {error}"
        ));
    }
    Ok(client.describe_authority_rotation().await?)
}

async fn export(global: &GlobalOptions, client: &Client, all: bool) -> Result<(), Failure> {
    let mut authorities = client.list_authorities().await?;
    save(global, &authorities)?;
    authorities.retain(|it| all || it.state != AuthorityState::Retired);
    let texts = authorities.into_iter().map(|authority| {
        if all || authority.chain.is_empty() {
            certificates_pem(&[authority.certificate])
        } else {
            certificates_pem(&authority.chain)
        }
    });
    let pem = texts.collect();
    print(global.format(), &PemView { pem })
}

fn save(global: &GlobalOptions, authorities: &[Authority]) -> Result<(), Failure> {
    let all: Vec<_> = authorities
        .iter()
        .map(|it| it.certificate.clone())
        .collect();
    known_authorities::save(&identity_dir(global)?, &all);
    Ok(())
}

#[derive(Serialize)]
struct PemView {
    pem: String,
}

impl Output for PemView {
    fn text(&self) -> String {
        self.pem.clone()
    }
}

/// Nodes check once a second whether to renew. One that is down is listed as pending.
const NODES_WAIT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(250);
