//! Login by OpenID Connect: the authorization code flow with PKCE, state and nonce.

mod pending;
mod personal;

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use net::external::Trust;
use net::tls::pem_file;
use oidc::{ClientCredentials, Expected, OptionNames, Provider, RequiredClaim, Tokens};
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::Semaphore;
use url::Url;
use zeroize::Zeroizing;

use self::pending::{PendingLogin, PendingLogins};
use self::personal::PersonalLogins;
use crate::actor::Login;
use crate::limits::PROVIDER_CALLS_MAX;
use crate::secret::{Secret, SecretHash};
use crate::session::Person;

/// The hospital's OpenID provider, and whom the console admits.
#[derive(Clone, Debug)]
pub struct OidcOptions {
    /// Its issuer URL.
    pub issuer: String,
    pub client_id: String,
    pub client_secret_file: PathBuf,
    /// A PEM file with the provider's CA; without it, the system's CAs are trusted.
    pub ca: Option<PathBuf>,
    /// Requested in addition to `openid` and `profile`.
    pub scopes: Vec<String>,
    /// A person needs one of these; without any, everybody who can log in is admitted.
    pub required: Vec<RequiredClaim>,
    /// Whether each person gets a certificate of their own. Otherwise everybody only reads.
    pub allows_changes: bool,
}

/// The console as a relying party.
pub(crate) struct Oidc {
    provider: Provider,
    client: ClientCredentials,
    /// With all parameters that are the same for each login.
    authorization_url: Url,
    redirect_uri: String,
    required: Vec<RequiredClaim>,
    pending: PendingLogins,
    personal: Option<PersonalLogins>,
    calls: Semaphore,
}

/// The parameters with which the provider sends a browser back.
#[derive(Deserialize)]
pub(crate) struct Callback {
    code: String,
    state: String,
    /// RFC 9207.
    iss: Option<String>,
}

impl OidcOptions {
    pub(crate) fn check_files(&self) -> Result<(), Error> {
        read_secret(&self.client_secret_file)?;
        if let Some(ca) = &self.ca {
            pem_file::certificates(ca)?;
        }
        Ok(())
    }
}

impl Oidc {
    pub(crate) async fn discover(
        options: OidcOptions,
        redirect_uri: String,
        cluster: &Client,
    ) -> Result<Self, Error> {
        let secret = read_secret(&options.client_secret_file)?;
        let named = options.ca.as_deref().map(pem_file::certificates);
        let trust = named
            .transpose()?
            .map_or_else(Trust::system, Trust::authorities);
        let provider = Provider::discover(&options.issuer, trust, OPTION_NAMES).await?;
        let url = Url::parse(provider.authorization_endpoint()).ok();
        let mut url = url.filter(|url| url.scheme() == "https").ok_or_else(|| {
            let message = "the provider's authorization endpoint is not an https:// address";
            Error::new(Reason::InvalidArgument, message)
        })?;
        let mut scopes = options.scopes;
        let mut personal = None;
        if options.allows_changes {
            let logins =
                PersonalLogins::new(cluster.clone(), provider.issuer(), &options.client_id);
            let logins = Box::pin(logins).await?;
            scopes.extend_from_slice(logins.scopes());
            personal = Some(logins);
            let max_age = oidc::AUTHENTICATION_AGE_MAX.as_secs().to_string();
            url.query_pairs_mut().append_pair("max_age", &max_age);
        }
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &options.client_id)
            .append_pair("redirect_uri", &redirect_uri)
            .append_pair("scope", &oidc::scope(&scopes))
            .append_pair("code_challenge_method", "S256");
        Ok(Self {
            provider,
            client: ClientCredentials {
                id: options.client_id,
                secret,
            },
            authorization_url: url,
            redirect_uri,
            required: options.required,
            pending: PendingLogins::default(),
            personal,
            calls: Semaphore::new(PROVIDER_CALLS_MAX),
        })
    }

    pub(crate) fn allows_changes(&self) -> bool {
        self.personal.is_some()
    }

    /// Returns where the browser at `address` logs in, and the cookie that it needs afterwards.
    pub(crate) fn begin(&self, address: IpAddr) -> Result<(Url, Secret), Error> {
        let state = Secret::generate()?;
        let (key, nonce) = match &self.personal {
            Some(personal) => personal.new_key().map(|(key, nonce)| (Some(key), nonce))?,
            None => (None, Secret::generate()?.expose().to_owned()),
        };
        let verifier = Secret::generate()?;
        let cookie = Secret::generate()?;
        let mut url = self.authorization_url.clone();
        url.query_pairs_mut()
            .append_pair("state", state.expose())
            .append_pair("nonce", &nonce)
            .append_pair("code_challenge", &verifier.hash().encoded());
        self.pending.add(PendingLogin {
            address,
            state: state.hash(),
            cookie: cookie.hash(),
            nonce,
            key,
            verifier,
        });
        Ok((url, cookie))
    }

    /// Completes the login of the browser that has one of `cookies`.
    pub(crate) async fn complete(
        &self,
        callback: &Callback,
        cookies: &[SecretHash],
    ) -> Result<(Person, Option<Login>), Error> {
        let issuer = self.provider.issuer();
        let login = self.pending.take(SecretHash::of(&callback.state), cookies);
        let login = login.filter(|_| callback.iss.as_ref().is_none_or(|iss| iss == issuer));
        let login = login.ok_or_else(|| {
            let message = "this login took too long, or began in another browser; log in again";
            Error::new(Reason::TokenInvalid, message)
        })?;
        let _permit = self.calls.acquire().await;
        let parameters = [
            ("grant_type", "authorization_code"),
            ("code", &callback.code),
            ("redirect_uri", &self.redirect_uri),
            ("code_verifier", login.verifier.expose()),
        ];
        let tokens = self.provider.tokens(&self.client, &parameters).await?;
        let keys = self.provider.keys().await?;
        let expected = Expected {
            issuer,
            audiences: &[self.client.id.as_str()],
            nonce: &login.nonce,
            requires_nonce: true,
            now_ms: sys::clock::wall_ms(),
        };
        let token = oidc::verify(&tokens.id_token, &keys, &expected).map_err(|problem| {
            let message = format!("the provider's ID token {problem}");
            Error::new(Reason::Unauthenticated, message)
        })?;
        let person = self.admit(token.claims(), &tokens).await?;
        let Some((personal, key)) = self.personal.as_ref().zip(login.key.as_ref()) else {
            return Ok((person, None));
        };
        let own = Box::pin(personal.log_in(&tokens.id_token, key)).await?;
        Ok((person, Some(own)))
    }

    async fn admit(&self, claims: &Value, tokens: &Tokens) -> Result<Person, Error> {
        let has_required = |claims| self.required.iter().any(|it| it.is_in(claims));
        let mut user_info = Value::Null;
        if !self.required.is_empty() && !has_required(claims) {
            let fetched = self.provider.user_info(tokens).await;
            let omitted = self
                .required
                .iter()
                .find_map(|required| required.omission(claims));
            // The omission explains more than a failed request for the user info.
            user_info = if omitted.is_some() {
                fetched.unwrap_or_default()
            } else {
                fetched?
            };
            if user_info["sub"] != claims["sub"] || !has_required(&user_info) {
                let required: Vec<_> = self.required.iter().map(ToString::to_string).collect();
                let required = required.join(" or ");
                let why = omitted.unwrap_or_default();
                let message = format!("this console admits only accounts with {required}{why}");
                return Err(Error::new(Reason::Denied, message));
            }
        }
        let claim = |name: &str| claims[name].as_str().or(user_info[name].as_str());
        let names = ["name", "preferred_username", "sub"];
        let name = names.into_iter().find_map(claim).unwrap_or_default();
        Ok(Person {
            subject: claim("sub").unwrap_or_default().to_owned(),
            account: oidc::account(claim),
            directory_id: oidc::directory_id(claims),
            name: format!("{name:.100}"),
        })
    }
}

fn read_secret(path: &Path) -> Result<Zeroizing<String>, Error> {
    let failed = |why: &dyn std::fmt::Display| {
        let message = format!("cannot read the client secret in {}: {why}", path.display());
        Error::new(Reason::InvalidArgument, message)
    };
    let text = Zeroizing::new(sys::text::read(path).map_err(|error| failed(&error))?);
    sys::private_file::warn_if_public(path);
    match text.trim() {
        "" => Err(failed(&"the file is empty")),
        secret => Ok(Zeroizing::new(secret.to_owned())),
    }
}

const OPTION_NAMES: OptionNames = OptionNames {
    issuer: "--oidc-issuer",
    ca: "--oidc-ca",
};
