//! `ward ca`: the rotation of the certificate authority, and its certificate from another CA.

mod import;
mod status;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use kms_client::Client;
use kms_client::model::{
    Authority, AuthorityRotation, AuthorityState, AuthorityStep, RenewalProgress, RotationOptions,
};
use net::identity::certificates_pem;
use serde::Serialize;

use self::status::StatusView;
use crate::arguments::GlobalOptions;
use crate::client::{client, identity_dir};
use crate::error::{Failure, Reason};
use crate::known_authorities;
use crate::output::{Output, print, print_note};
use crate::security_warnings;
use crate::time::with_shown_times;

/// What to do with the certificate authority.
#[derive(Debug, Subcommand)]
pub(crate) enum AuthorityVerb {
    /// Show the authorities, who has not followed a rotation, and its next step.
    Status,
    /// Step 1 of 3: make the next authority, and let everybody trust it.
    ///
    /// Each step takes two operators. Running programs follow within a minute, older ones when they
    /// renew their certificates.
    Prepare,
    /// Step 2 of 3: let the next authority sign for everybody but the nodes.
    ///
    /// It is refused for 24 hours after `prepare`, while an older certificate is valid or a newer
    /// one could not be stored, and while your CA has certified only the former authority.
    Activate(StepArguments),
    /// Step 3 of 3: let it sign for the nodes, and delete the former key.
    ///
    /// It is refused for 24 hours after `activate`, without a verified backup since, and while
    /// somebody has not stored a newer certificate. All join tokens end. Even with --force, an
    /// administrator with a key must have renewed since, and an approver too, or log in.
    Retire(StepArguments),
    /// End a rotation, and stay with the former authority.
    ///
    /// It takes two operators. After `prepare` it deletes the next authority. After `activate` it
    /// first lets the former one sign again. Repeat it then: that is refused for 24 hours, and
    /// while somebody may still depend on the next authority.
    Cancel(WaitArguments),
    /// Print a signing request for the newest authority, for your own CA.
    Csr,
    /// Store what your own CA has issued for that request.
    ///
    /// It takes two operators. Ward's processes never trust your CA; `export` prints the chain for
    /// other programs.
    ImportChain {
        /// The issued certificate and its issuers, in any order: PEM, DER or .p7b. Repeatable.
        #[arg(long, value_name = "FILE", required = true)]
        file: Vec<PathBuf>,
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

/// What `activate` and `retire` wait for.
#[derive(Args, Debug)]
pub(crate) struct StepArguments {
    #[command(flatten)]
    wait: WaitArguments,
    /// Continue although your CA has certified only the former authority.
    #[arg(long)]
    without_chain: bool,
}

/// Whether a step waits for the holders of certificates.
#[derive(Args, Debug)]
pub(crate) struct WaitArguments {
    /// Do not wait, as after a theft. Gateways that have not renewed refuse new connections, and
    /// after `retire` whoever has not renewed must enrol again.
    #[arg(long)]
    force: bool,
    /// Do not wait for programs that have renewed and do not report whether they stored the result,
    /// as those before 0.4.0. Check their cert.pem and ca.pem first.
    #[arg(long)]
    accept_unreported: bool,
}

impl StepArguments {
    fn options(&self) -> RotationOptions {
        let mut options = self.wait.options();
        options.without_chain = self.without_chain;
        options
    }
}

impl WaitArguments {
    fn options(&self) -> RotationOptions {
        let mut options = RotationOptions::default();
        options.force = self.force;
        options.accept_unreported = self.accept_unreported;
        options
    }
}

pub(crate) async fn run(global: &GlobalOptions, verb: AuthorityVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let rotation = match verb {
        AuthorityVerb::Status => status_for_any_role(global, &client).await?,
        AuthorityVerb::Prepare => {
            take_step(&client, AuthorityStep::Prepare, RotationOptions::default()).await?
        }
        AuthorityVerb::Activate(it) => {
            take_step(&client, AuthorityStep::Activate, it.options()).await?
        }
        AuthorityVerb::Retire(it) => {
            take_step(&client, AuthorityStep::Retire, it.options()).await?
        }
        AuthorityVerb::Cancel(it) => cancel(&client, it.options()).await?,
        AuthorityVerb::ImportChain { file } => import::run(&client, &file).await?,
        AuthorityVerb::Csr => {
            let pem = client.create_authority_csr().await?;
            return print(global.format(), &PemView { pem });
        }
        AuthorityVerb::Export { all } => return export(global, &client, all).await,
    };
    save(global, &rotation.authorities)?;

    for line in security_warnings::text(&rotation.chain_warnings).lines() {
        print_note(line);
    }
    print(global.format(), &StatusView::of(rotation)?)
}

/// Renews also for a caller who may not read the status, whom `retire` would otherwise lock out.
async fn status_for_any_role(
    global: &GlobalOptions,
    client: &Client,
) -> Result<AuthorityRotation, Failure> {
    let denial = match renewed_status(client).await {
        Err(failure) if *failure.reason() == Reason::DENIED => failure,
        result => return result,
    };

    // A login is repeated, not renewed.
    if identity_dir(global)?.is_login() {
        return Err(denial);
    }

    Err(match client.renew_certificate().await {
        Ok(()) => denial.and("your own certificate was renewed, which needs no permission"),
        Err(error) => denial.and(format!("your own certificate was not renewed: {error}")),
    })
}

async fn take_step(
    client: &Client,
    step: AuthorityStep,
    options: RotationOptions,
) -> Result<AuthorityRotation, Failure> {
    let before = renewed_status(client).await?;
    client.rotate_authority_with(step, options).await?;

    warn_if_forced(options, &before.obstacles);
    follow_step(client).await
}

async fn cancel(client: &Client, options: RotationOptions) -> Result<AuthorityRotation, Failure> {
    let before = renewed_status(client).await?;
    client.cancel_authority_rotation(options).await?;

    warn_if_forced(options, &before.cancel_obstacles);
    follow_step(client).await
}

fn warn_if_forced(options: RotationOptions, obstacles: &[String]) {
    if !options.force || obstacles.is_empty() {
        return;
    }

    let lines = with_shown_times(&obstacles.join("\n  "));
    print_note(format_args!(
        "warning: --force did not wait for this:\n  {lines}"
    ));
}

/// Lets the nodes and this operator follow the step that was taken.
async fn follow_step(client: &Client) -> Result<AuthorityRotation, Failure> {
    let follow = async {
        // Nodes first: up to 0.4.0, they accept a new authority only once they have renewed.
        let begun = sys::clock::monotonic();
        while begun.elapsed() < NODES_WAIT {
            let pending = client.describe_authority_rotation().await?.pending;
            let mut nodes = pending.iter().filter(|it| it.name.starts_with("node/"));
            if nodes.all(|it| it.progress == RenewalProgress::NotStored) {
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
            "warning: your own certificate was not renewed and stored: {error}"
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
