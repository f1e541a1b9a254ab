//! The operator of `ward up`. A start needs one only to enrol or register something. The first
//! operator may have been revoked, demoted or moved away since, so such a step can be skipped.

use std::convert::Infallible;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use common::backoff::Backoff;
use common::error_detail::ErrorDetail;
use common::reason::Reason as KmsReason;
use kms_client::Client;
use net::identity::{IdentityDir, KeyFile};
use tokio::time::sleep;

use super::plan::Plan;
use super::{renewal, settings};
use crate::client::{LOGIN_FOLDER, permanent_identity};
use crate::error::{Failure, Reason};
use crate::output::print_note;

/// The client of `--operator`, or else of the first operator, with a valid certificate.
///
/// # Errors
/// DENIED for whatever is wrong with the identity.
pub(super) async fn client(plan: &Plan) -> Result<Client, Failure> {
    let folder = plan.operator();
    let opened = async {
        let login = IdentityDir::new(folder.join(LOGIN_FOLDER));
        let found = permanent_identity(&folder)?.or_else(|| login.is_login().then_some(login));
        let dir = found.ok_or_else(|| Failure::new(Reason::DENIED, "there is no identity"))?;

        Box::pin(open_accepted(plan, &dir)).await
    };

    opened.await.map_err(|failure| {
        if failure.may_pass() {
            return failure;
        }
        Failure::new(Reason::DENIED, failure.sentence()).of(folder.display())
    })
}

/// Whether a step has failed because its identity is not accepted, or may not do it now.
pub(super) fn is_refused(failure: &Failure) -> bool {
    let reasons = [
        KmsReason::Denied,
        KmsReason::ApprovalRequired,
        KmsReason::Unauthenticated,
        KmsReason::CertificateForeign,
    ];
    reasons
        .into_iter()
        .any(|reason| failure.reason().is(reason))
}

/// Names what a start has left undone, why, and how to have it done.
pub(super) fn print_skipped(what: impl Display, failure: &Failure) {
    print_note(format_args!("Skipped: {what}: {failure}"));

    if failure.reason().is(KmsReason::ApprovalRequired) {
        print_note("  Have it approved while this runs. Then stop, and repeat this command.");
    } else if is_refused(failure) {
        print_note("  Stop, and repeat this command with an administrator's --operator DIR.");
    }
}

/// Renews the first operator's certificate when that is due, for programs that only read its
/// folder.
pub(super) async fn renewal_loop(plan: Arc<Plan>) -> Infallible {
    let dir = IdentityDir::new(plan.layout().operator());
    let mut backoff = Backoff::new(RENEWAL_CHECK, RENEWAL_PAUSE_MAX);
    let mut refused_key = None;

    loop {
        let Some(key) = key_to_renew(&dir).filter(|key| refused_key != Some(*key)) else {
            backoff.reset();
            sleep(RENEWAL_CHECK).await;
            continue;
        };

        match Box::pin(open_accepted(&plan, &dir)).await {
            Ok(_) => {}
            Err(failure) if is_refused(&failure) => {
                let folder = dir.path().display();
                print_note(format_args!("Skipped: {folder} is not renewed: {failure}"));
                refused_key = Some(key);
            }
            Err(failure) => tracing::warn!(%failure, "cannot renew the operator's certificate"),
        }
        sleep(backoff.next_pause()).await;
    }
}

/// The hash of the folder's key, if its certificate is due and the key opens without a person.
fn key_to_renew(dir: &IdentityDir) -> Option<[u8; 32]> {
    let holder = dir.key_holder()?;
    let is_due = holder.is_due_for_renewal(sys::clock::wall_ms());
    (is_due && matches!(dir.key_file(), Ok(KeyFile::Plain(_)))).then_some(holder.spki_sha256)
}

/// Opens an identity that the cluster accepts, and renews its certificate when that is due.
///
/// A file records a key that was revoked or replaced, so that no later start uses it: each use
/// looks like a theft in the audit log.
async fn open_accepted(plan: &Plan, dir: &IdentityDir) -> Result<Client, Failure> {
    let file = plan.layout().root().join("run/revoked-operator");
    let key = dir.key_holder().map(|it| hex::encode(it.spki_sha256));
    let key = key.unwrap_or_default();
    if sys::text::read(&file).is_ok_and(|recorded| recorded == key) {
        let sentence = "this identity was revoked, or has another key by now";
        return Err(Failure::new(Reason::DENIED, sentence));
    }

    let client = open(plan, dir)?;
    let is_due = client.is_renewal_due();
    let answer = if is_due {
        renewal::renew(&client).await
    } else {
        client.cluster_status().await.map(drop)
    };
    let Err(error) = answer else {
        return Ok(client);
    };

    if error.detail() == Some(ErrorDetail::IdentityEnded) {
        // Without the file, the next start only tries once more.
        drop(sys::file::write_atomic(&file, key.as_bytes(), 0o600));
    } else if !is_due && error.reason() == KmsReason::Denied {
        // A policy may forbid the status, and permit the step.
        return Ok(client);
    }
    Err(error.into())
}

/// With the nodes' present ports, which a person's own folder may lack.
fn open(plan: &Plan, dir: &IdentityDir) -> kms_client::Result<Client> {
    let endpoints = settings::endpoints(&plan.cluster());
    Client::builder()
        .dir(dir.path())
        .endpoints(endpoints)
        .open()
}

const RENEWAL_CHECK: Duration = Duration::from_secs(1);
const RENEWAL_PAUSE_MAX: Duration = Duration::from_secs(60);
