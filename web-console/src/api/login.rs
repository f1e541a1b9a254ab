//! Starts and ends sessions: by the printed token on loopback, by a link or the provider on the
//! network.

use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use serde::Deserialize;
use serde_json::json;

use crate::actor::Login;
use crate::exchange::{self, Request, Response};
use crate::limits::{LINK_PAUSE, PRIVILEGES_INTERVAL};
use crate::secret::SecretHash;
use crate::session::{Credentials, Person, Session};
use crate::site::Cookie;
use crate::state::State;

#[derive(Deserialize)]
struct TokenRequest {
    token: String,
}

pub(super) async fn exchange_token(
    state: &Arc<State>,
    request: &Request,
) -> Result<Response, Error> {
    let TokenRequest { token } = request.json()?;
    if state.accepts_links() {
        return use_link(state, &token).await;
    }
    if state.is_on_network() {
        let message = "this console accepts no links; log in with your account";
        return Err(Error::new(Reason::TokenInvalid, message));
    }

    if !state.sessions.redeem_token(&token) {
        let message = "this address is wrong, was used already, or is older than 10 minutes";
        return Err(Error::new(Reason::TokenInvalid, message));
    }
    started(state, &state.sessions.start(None, None)?.1)
}

async fn use_link(state: &Arc<State>, secret: &str) -> Result<Response, Error> {
    let turn = state.link_turn.lock().await;
    let issued = Box::pin(state.client.use_console_link(secret)).await;
    if issued.is_err() {
        tokio::time::sleep(LINK_PAUSE).await;
    }
    drop(turn);

    let issued = issued?;
    let person = Person {
        subject: format!("operator:{}", issued.operator),
        account: String::new(),
        directory_id: None,
        name: issued.operator.clone(),
    };
    let login = Box::pin(Login::open(issued)).await?;
    admit(state, person, Some(login)).await
}

/// Returns the address at which to log in; without a provider there is none.
pub(super) fn begin(state: &State, request: &Request) -> Result<Response, Error> {
    let Some(oidc) = &state.oidc else {
        return exchange::json(&json!({"url": null}));
    };
    let (mut url, cookie) = oidc.begin(request.address)?;
    let mut logouts = state.site.cookies(Cookie::LoggedOut, &request.head.headers);
    if logouts.next().is_some() {
        // On a shared workstation, the next person would otherwise get in as the former.
        url.query_pairs_mut().append_pair("prompt", "login");
    }
    let response = exchange::json(&json!({"url": url.as_str()}))?;
    let cookie = state.site.set_cookie(Cookie::Login, cookie.expose());
    Ok(exchange::with_cookie(response, &cookie))
}

pub(super) async fn complete(state: &Arc<State>, request: &Request) -> Result<Response, Error> {
    let oidc = state.oidc.as_ref().ok_or_else(|| no_session(state, None))?;
    let cookies = state.site.cookies(Cookie::Login, &request.head.headers);
    let cookies: Vec<_> = cookies.map(SecretHash::of).collect();
    let completed = Box::pin(oidc.complete(&request.json()?, &cookies)).await;
    let (person, login) = completed.inspect_err(|error| {
        // Not the requests that anybody can make without the provider.
        if error.reason() != Reason::TokenInvalid {
            tracing::warn!(reason = %error.reason(), "login refused: {error}");
        }
    })?;

    let mut response = admit(state, person, login).await?;
    for cookie in [Cookie::Login, Cookie::LoggedOut] {
        response = exchange::with_cookie(response, &state.site.set_cookie(cookie, ""));
    }
    Ok(response)
}

/// Starts the session of somebody who is authenticated, once the audit log has that.
async fn admit(
    state: &Arc<State>,
    person: Person,
    login: Option<Login>,
) -> Result<Response, Error> {
    state.privileges.check().await?;
    super::page::write_record(state, &person, None).await?;
    tracing::info!(subject = ?person.subject, account = ?person.account, "logged in");

    let (session, credentials) = state.sessions.start(Some(person), login)?;
    session.set_recorded(None);
    if session.login.is_some() {
        // It ends with the session.
        drop(sys::task::spawn(
            "login",
            supervise(Arc::clone(state), session),
        ));
    }
    started(state, &credentials)
}

/// Ends the session when the cluster refuses its certificate, and the certificate when the session
/// has ended. Pages are answered from the cache, so nothing else would notice a revocation.
async fn supervise(state: Arc<State>, session: Arc<Session>) {
    let Some(actor) = session.login.as_ref().map(|login| &login.actor) else {
        return;
    };
    let is_expired = || {
        let identity = actor.client.identity();
        identity.facts().is_expired(sys::clock::wall_ms())
    };
    while !state.sessions.has_ended(&session) {
        let refusals = [
            Reason::Denied,
            Reason::Unauthenticated,
            Reason::CertificateExpired,
        ];
        let checked = actor.privileges.check().await;
        if checked.is_err_and(|error| refusals.contains(&error.reason())) {
            let reason = match (is_expired(), state.accepts_links()) {
                (true, _) => EXPIRED,
                (false, true) => LINK_REVOKED,
                (false, false) => REFUSED,
            };
            state.sessions.end_because(&session, reason);
            return;
        }
        tokio::time::sleep(PRIVILEGES_INTERVAL).await;
    }
    state.sessions.end(&session);
    if !is_expired()
        && let Err(error) = Box::pin(actor.client.log_out()).await
    {
        tracing::warn!(reason = %error.reason(), "cannot end a session's certificate: {error}");
    }
}

/// Called when the page is loaded. People do that to see what has changed.
pub(super) fn describe(state: &State, session: &Session) -> Result<Response, Error> {
    state.cache.invalidate();
    let name = session.person.as_ref().map(|person| person.name.clone());
    let name = name.unwrap_or_else(|| state.privileges.name());
    let roles = session.login.iter().flat_map(|login| &login.roles);
    let roles: Vec<_> = roles.map(|role| role.as_str()).collect();
    exchange::json(&json!({"name": name, "roles": roles}))
}

pub(super) fn end(state: &State, session: &Session) -> Result<Response, Error> {
    state.sessions.end(session);
    let cookie = state.site.set_cookie(Cookie::Session, "");
    let response = exchange::with_cookie(exchange::json(&())?, &cookie);
    if state.oidc.is_none() {
        return Ok(response);
    }
    let cookie = state.site.set_cookie(Cookie::LoggedOut, "1");
    Ok(exchange::with_cookie(response, &cookie))
}

/// The answer to a request with this session key, or without one.
pub(super) fn no_session(state: &State, key: Option<&str>) -> Error {
    let reason = key.and_then(|key| state.sessions.reason_of_end(key));
    let message = if state.is_on_network() {
        reason.unwrap_or("you are not logged in")
    } else {
        "this browser has no session, or it has ended"
    };
    Error::new(Reason::TokenInvalid, message)
}

fn started(state: &State, credentials: &Credentials) -> Result<Response, Error> {
    let response = exchange::json(&json!({"key": credentials.key.expose()}))?;
    let cookie = credentials.cookie.expose();
    let cookie = state.site.set_cookie(Cookie::Session, cookie);
    Ok(exchange::with_cookie(response, &cookie))
}

const EXPIRED: &str = "your session has reached its time limit; log in again";

const LINK_REVOKED: &str = "the cluster has ended your session: your links were revoked, or your key \
    has ended or was replaced";

/// The cluster does not record which change has ended a session.
const REFUSED: &str = "the cluster has ended your session, usually because an administrator has \
    listed your subject, changed single sign-on or revoked your access; log in again";
