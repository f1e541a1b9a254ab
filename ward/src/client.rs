//! Opens the client of the data directory that a command was given. Used by every command that
//! calls the KMS.

use std::io::ErrorKind;
use std::path::Path;

use collector_api::CollectorClient;
use common::error_detail::ErrorDetail;
use common::reason::Reason as KmsReason;
use futures::future::LocalBoxFuture;
use inventory::NoCollector;
use kms_client::Client;
use net::identity::IdentityDir;

use crate::arguments::{DATA_DIR, GlobalOptions};
use crate::error::{Failure, Reason};
use crate::node_names::NodeNames;
use crate::{protected_key, runtime};

/// Opens the client of the data directory, bound to `--node` where that was given.
pub(crate) fn client(global: &GlobalOptions) -> Result<Client, Failure> {
    let dir = &global.data_dir;
    let mut builder = Client::builder().dir(identity_dir(global)?.path());
    if let Some(node) = global.node {
        builder = builder.only_node(NodeNames::load(dir)?.id_of(node)?);
    }
    Ok(builder.open()?)
}

/// Runs a command that calls the KMS. An operator's certificate is renewed here when that is due,
/// since no process of its own does it.
pub(crate) fn call_kms(
    global: &GlobalOptions,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    call_kms_boxed(global, Box::pin(work))
}

/// Not generic, so that it is compiled once and not for each command.
fn call_kms_boxed(
    global: &GlobalOptions,
    work: LocalBoxFuture<'_, Result<(), Failure>>,
) -> Result<(), Failure> {
    runtime::block_on(async {
        renew_if_due(global).await;
        let Err(failure) = work.await else {
            return Ok(());
        };
        let dir = &global.data_dir;
        if failure.may_pass() && is_stopped(dir) {
            let why = format!("`ward up` does not run on {}, start it", dir.display());
            return Err(failure.of(why));
        }

        let reason = failure.reason();
        if reason.is(KmsReason::NoLeader) || reason.is(KmsReason::NoQuorum) {
            return Err(failure.and(NO_QUORUM_ADVICE));
        }

        // The library does not name the command.
        if *reason == Reason::CERTIFICATE_FOREIGN
            && identity_dir(global).is_ok_and(|folder| folder.is_login())
        {
            return Err(failure.and(FOREIGN_LOGIN_ADVICE));
        }

        // The cluster can end a login before its certificate expires.
        let has_advice = failure.detail() == Some(ErrorDetail::LoginNotRenewable);
        if *failure.reason() == Reason::CERTIFICATE_EXPIRED
            && !has_advice
            && identity_dir(global).is_ok_and(|folder| folder.is_login())
        {
            return Err(failure.and("run `ward login`"));
        }
        Err(failure)
    })
}

pub(crate) async fn renew_if_due(global: &GlobalOptions) {
    let Some(client) = client(global).ok().filter(Client::is_renewal_due) else {
        return;
    };
    if let Err(failure) = client.renew_certificate().await {
        tracing::debug!(%failure, "cannot renew the certificate; the command will fail with the reason");
    } else if let Ok(dir) = identity_dir(global)
        && let Err(failure) = protected_key::declare(&dir).await
    {
        tracing::debug!(%failure, "cannot declare the key's protection");
    }
}

/// Whether this is a folder of `ward up`, which does not run.
fn is_stopped(dir: &Path) -> bool {
    let lock = dir.join(crate::layout::LOCK_FILE);
    lock.exists() && !sys::file::Lock::is_held(&lock)
}

/// The folder of the permanent identity, or else of the login, unless that has ended.
pub(crate) fn identity_dir(global: &GlobalOptions) -> Result<IdentityDir, Failure> {
    let dir = &global.data_dir;
    if let Some(permanent) = permanent_identity(dir)? {
        return Ok(permanent);
    }
    let login = IdentityDir::new(dir.join(LOGIN_FOLDER));
    if !login.is_login() {
        return Err(no_cluster(dir));
    }
    let ends_ms = login.has_certificate().then(|| login.load()).transpose()?;
    let ends_ms = ends_ms.map(|identity| identity.facts().not_after_ms);
    require_login(ends_ms, sys::clock::wall_ms())?;
    Ok(login)
}

/// `ends_ms` is `None` after a logout.
fn require_login(ends_ms: Option<u64>, now_ms: u64) -> Result<(), Failure> {
    let what = match ends_ms {
        Some(ends_ms) if now_ms <= ends_ms => return Ok(()),
        Some(ends_ms) => format!("your login has ended ({})", crate::time::shown(ends_ms)),
        None => "you are logged out".to_owned(),
    };
    let sentence = format!("{what}: run `ward login`");
    Err(Failure::new(Reason::CERTIFICATE_EXPIRED, sentence))
}

pub(crate) fn permanent_identity(dir: &Path) -> Result<Option<IdentityDir>, Failure> {
    for folder in [dir.to_owned(), dir.join("operator"), dir.join("tls")] {
        if is_there(&folder.join("key.pem"))? {
            return Ok(Some(IdentityDir::new(folder)));
        }
    }
    Ok(None)
}

/// Whether a file exists; an error where this user may not read the folder.
fn is_there(path: &Path) -> Result<bool, Failure> {
    match path.try_exists() {
        Err(error) if error.kind() == ErrorKind::NotADirectory => Ok(false),
        // `sudo -u ward` stays in the caller's home folder, which is private on Debian 13.
        Err(_) if path.starts_with(DATA_DIR) && Path::new(".").try_exists().is_err() => Ok(false),
        there => there
            .map_err(|error| Failure::io(format!("cannot look for {}", path.display()), &error)),
    }
}

fn no_cluster(dir: &Path) -> Failure {
    let what = if dir.exists() {
        "holds no cluster and no identity"
    } else {
        "does not exist"
    };
    let sentence = format!(
        "{} {what}: start `ward up` first, or name its directory with --data-dir or WARD_HOME",
        dir.display()
    );
    Failure::new(Reason::NO_CLUSTER, sentence)
}

/// A client of the registered collector.
pub(crate) async fn connect(global: &GlobalOptions) -> Result<CollectorClient, Failure> {
    let client = client(global)?;
    let Some(endpoint) = client.collector_endpoint().await? else {
        let why = NoCollector::of(&client);
        let sentence = match why {
            NoCollector::Unregistered => {
                format!("{why}: start one, and run `ward collector register`")
            }
            NoCollector::Practice => why.to_string(),
        };
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    };
    Ok(inventory::collector_client(&client, &endpoint)?)
}

const NO_QUORUM_ADVICE: &str = "if all nodes run, their hosts may be overloaded; if no quorum of \
                                nodes can come back, follow \"The majority is lost\" in the manual";

const FOREIGN_LOGIN_ADVICE: &str = "a login needs no token: if the authority was replaced, run \
                                    `ward login --ca-sha256 HEX` instead, with the hash that an \
                                    administrator gets from `ward provider show`";

/// The folder of `ward login` in a data directory.
pub(crate) const LOGIN_FOLDER: &str = "login";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_that_has_ended_names_the_command_for_the_next() {
        assert!(require_login(Some(2_000), 2_000).is_ok());
        for ends_ms in [Some(1_999), None] {
            let failure = require_login(ends_ms, 2_000).unwrap_err();
            assert!(
                failure.sentence().ends_with("run `ward login`"),
                "{failure}"
            );
        }
    }
}
