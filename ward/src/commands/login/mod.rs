//! `ward login` and `ward logout`: a certificate of some hours, for an ID token of the hospital's
//! provider. `ward provider` has the settings.

pub(super) mod provider;

use std::time::Duration;

use clap::Args;
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::login::{LoginKey, LoginKind, ProviderInfo, nonce};
use kms_client::login_nodes::LoginNodes;
use kms_client::model::OperatorRole;
use oidc::{Expected, OptionNames, Provider};
use serde::Serialize;
use sys::clock::wall_ms;
use sys::terminal::visible_value;
use zeroize::Zeroizing;

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::login_folder::LoginFolder;
use crate::output::{Output, print, print_note};
use crate::progress;
use crate::roles::roles_text;
use crate::sha256::Sha256;
use crate::time::shown_again;

/// Which cluster.
#[derive(Args, Debug)]
pub(crate) struct LoginArguments {
    /// The join listener of any node. Needed only the first time.
    #[arg(long, value_name = "HOST:PORT", requires = "ca_sha256")]
    endpoint: Option<String>,
    /// SHA-256 of the cluster's authority, as `ward provider show` prints it.
    #[arg(long, value_name = "HEX")]
    ca_sha256: Option<Sha256>,
}

pub(super) async fn log_in(
    global: &GlobalOptions,
    arguments: LoginArguments,
) -> Result<(), Failure> {
    let folder = LoginFolder::of(&global.data_dir)?;
    let mut nodes = match arguments.endpoint {
        Some(address) => LoginNodes {
            addresses: vec![address],
            ca_spki_sha256: Vec::new(),
        },
        None => folder.nodes()?,
    };
    if let Some(Sha256(hash)) = arguments.ca_sha256 {
        nodes.ca_spki_sha256 = vec![hash];
    }
    let described = Box::pin(nodes.describe_provider()).await;
    let info = described.map_err(|error| match Failure::from(error) {
        failure if *failure.reason() == Reason::CERTIFICATE_FOREIGN => Failure::new(
            Reason::CERTIFICATE_FOREIGN,
            "the server is not a node of the expected cluster; check --endpoint. If the cluster's \
             authority was replaced, run `ward login --ca-sha256 HEX` with the value that an \
             administrator gets from `ward provider show`",
        ),
        failure if *failure.reason() == Reason::UNAVAILABLE => failure.and(
            "if the nodes have other addresses, as after a restore, run `ward endpoints edit`, or \
             give --endpoint and --ca-sha256",
        ),
        failure => failure,
    })?;
    let key = LoginKey::generate()?;
    let (token, subject) = Box::pin(id_token(&info, &key)).await?;
    let login = Box::pin(nodes.log_in(&token, &key, LoginKind::Tool)).await;
    let login = login.map_err(|error| match &subject {
        Some(subject) => Failure::from(error).and(format!("your subject is {subject:?}")),
        None => error.into(),
    })?;
    let former = folder.running_session(FORMER_LOGOUT_MAX);
    folder.store(&login, &key, &nodes)?;
    if let Some(former) = former {
        // Its key is overwritten, and the cluster may have ended it already.
        drop(Box::pin(former.log_out()).await);
    }
    let view = LoginView {
        identity: format!("operator:{}", login.operator),
        subject,
        roles: login.roles,
        ends: rfc3339_or_unknown(login.ends_ms),
    };
    print(global.format(), &view)
}

/// Lets the person log in. Returns the token, and its subject if it is valid by this host's clock.
async fn id_token(
    info: &ProviderInfo,
    key: &LoginKey,
) -> Result<(Zeroizing<String>, Option<String>), Failure> {
    let client_id = info.tool_client_id.as_str();
    if client_id.is_empty() {
        let sentence = "this cluster has logins only in the console; an administrator can allow \
                        this one with `ward provider edit --client-id`";
        return Err(Failure::new(Reason::DENIED, sentence));
    }
    let discovered = Provider::discover(&info.issuer, oidc::trust(&info.ca_pem)?, OPTION_NAMES);
    let provider = discovered.await.map_err(|error| {
        Failure::from(error).and("operators with a key of their own can work meanwhile")
    })?;
    let nonce = nonce(info.cluster_id, LoginKind::Tool, key);
    let scope = oidc::scope(&info.scopes);
    let pending = provider
        .begin_device_login(client_id, &scope, &nonce)
        .await?;
    print_note(format_args!(
        "Open {} and enter the code {}",
        visible_value(&pending.verification_uri),
        visible_value(&pending.user_code)
    ));
    progress::report("waiting for the login in the browser".to_owned());
    let token = provider.await_device_login(client_id, &pending).await?;

    // The keys serve only to show the subject, which is not worth a failed login.
    let Ok(keys) = provider.keys().await else {
        return Ok((token, None));
    };
    let expected = Expected {
        issuer: provider.issuer(),
        audiences: &[client_id],
        nonce: &nonce,
        requires_nonce: false,
        now_ms: wall_ms(),
    };
    let verified = oidc::verify(&token, &keys, &expected);
    // The cluster decides whether it accepts the token.
    let Ok(verified) = verified else {
        return Ok((token, None));
    };

    if let Some(note) = authentication_note(verified.auth_time_ms(), verified.issued_ms()) {
        print_note(note);
    }
    Ok((token, Some(verified.subject().to_owned())))
}

/// Says why a policy for a recent login would refuse this one, which another login does not change.
fn authentication_note(authenticated_ms: Option<u64>, issued_ms: u64) -> Option<&'static str> {
    let Some(authenticated_ms) = authenticated_ms else {
        return Some(
            "The provider does not say when it has authenticated you. For a policy that demands a \
             recent login, its administrator must add the claim auth_time.",
        );
    };

    let age = Duration::from_millis(issued_ms.saturating_sub(authenticated_ms));
    (age > oidc::AUTHENTICATION_AGE_MAX + oidc::CLOCK_SKEW_MAX).then_some(
        "The provider has not authenticated you again. If a policy demands a recent login, log out \
         at the provider or use a private window, and repeat `ward login`.",
    )
}

/// Deletes the key also if the cluster does not answer, and then fails.
pub(super) async fn log_out(global: &GlobalOptions) -> Result<(), Failure> {
    let folder = LoginFolder::of(&global.data_dir)?;
    let session: Option<Client> = folder.running_session(LOGOUT_MAX);
    folder.delete_key()?;
    let Some(client) = session else {
        return print(global.format(), &LogoutView { identity: None });
    };
    let ends = rfc3339_or_unknown(client.identity().facts().not_after_ms);
    Box::pin(client.log_out()).await.map_err(|error| {
        Failure::from(error).of(format!(
            "the key is deleted, but the cluster has not confirmed the end of its certificate, \
             which expires {}",
            shown_again(&ends)
        ))
    })?;
    let identity = Some(format!("operator:{}", client.id().id()));
    print(global.format(), &LogoutView { identity })
}

#[derive(Serialize)]
struct LoginView {
    identity: String,
    /// The claim `sub`, by which `ward provider edit --subject` lists a person.
    subject: Option<String>,
    roles: Vec<OperatorRole>,
    ends: String,
}

impl Output for LoginView {
    fn text(&self) -> String {
        format!(
            "logged in as {}\nsubject  {}\nroles    {}\nends     {}\n",
            self.identity,
            visible_value(self.subject.as_deref().unwrap_or("unknown")),
            roles_text(&self.roles),
            shown_again(&self.ends)
        )
    }
}

#[derive(Serialize)]
struct LogoutView {
    /// Null if nobody was logged in.
    identity: Option<String>,
}

impl Output for LogoutView {
    fn text(&self) -> String {
        match &self.identity {
            Some(identity) => format!("{identity} is logged out\n"),
            None => "nobody is logged in\n".to_owned(),
        }
    }
}

const OPTION_NAMES: OptionNames = OptionNames {
    issuer: "`ward provider edit --issuer`",
    ca: "`ward provider edit --ca`",
};

const LOGOUT_MAX: Duration = Duration::from_secs(10);

/// A login does not wait long for the end of the one that it replaces.
const FORMER_LOGOUT_MAX: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_or_old_authentication_gets_its_own_advice() {
        let issued_ms = 10_000_000;
        let note = |authenticated_ms| authentication_note(authenticated_ms, issued_ms);

        assert!(note(None).unwrap().contains("auth_time"));
        assert!(
            note(Some(issued_ms - 3_600_000))
                .unwrap()
                .contains("private window")
        );
        assert_eq!(note(Some(issued_ms - 60_000)), None);
        assert_eq!(note(Some(issued_ms + 300_000)), None);
    }
}
