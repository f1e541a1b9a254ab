//! The requests of the page. Each needs a session, except those that start one.

mod advisory_list;
mod approval;
mod case;
mod changes;
mod decisions;
mod declare;
mod feeds;
mod finding;
mod finding_filter;
mod finding_list;
mod history;
mod import;
mod keys;
mod kmip;
mod login;
mod models;
mod page;
mod report;
mod route;
mod search;
mod seen;
mod segments;
mod several_devices;
mod standing;
mod system;
mod views;

use std::pin::Pin;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;

use crate::exchange::{self, Request, Response};
use crate::limits::{BODY_BYTES_MAX, IMPORT_BODY_BYTES_MAX};
use crate::session::Session;
use crate::site::Cookie;
use crate::state::State;

pub(crate) async fn respond(state: &Arc<State>, request: &Request) -> Result<Response, Error> {
    let route = (request.head.method.as_str(), request.head.uri.path());
    match route {
        ("POST", "/api/token") => return Box::pin(login::exchange_token(state, request)).await,
        ("POST", "/api/login") => return login::begin(state, request),
        ("POST", "/api/callback") => return Box::pin(login::complete(state, request)).await,
        _ => {}
    }
    let session = find_session(state, &request.head.headers);
    let session = session.ok_or_else(|| login::no_session(state, key_of(&request.head.headers)))?;
    if !state.is_on_network() && state.privileges.is_read_only() {
        // A screen on a wall stays on.
        state.sessions.extend(&session);
    }
    match route {
        ("GET", _) => erased(read(state, &session, request)).await,
        ("POST", "/api/logout") => login::end(state, &session),
        ("POST", _) if state.is_on_network() && session.login.is_none() => {
            let message = "this console only reads; make changes with the tool";
            Err(Error::new(Reason::Denied, message))
        }
        ("POST", _) => erased(change(state, &session, request)).await,
        _ => Err(no_such_request()),
    }
}

async fn read(state: &State, session: &Session, request: &Request) -> Result<Response, Error> {
    match request.head.uri.path() {
        "/api/session" => login::describe(state, session),
        "/api/overview" => views::overview(state, session).await,
        "/api/devices" => views::table(state, session, request).await,
        "/api/devices.csv" => views::csv(state, session, request).await,
        "/api/device" => Box::pin(views::device(state, session, request)).await,
        "/api/models" => models::table(state, session, request).await,
        "/api/models.csv" => models::csv(state, session).await,
        "/api/findings" => finding_list::table(state, session, request).await,
        "/api/findings.csv" => Box::pin(finding_list::csv(state, session, request)).await,
        "/api/patches.csv" => Box::pin(finding_list::work_list(state, session, request)).await,
        "/api/finding" => Box::pin(finding::describe(state, session, request)).await,
        "/api/selection" => Box::pin(finding::selection(state, session, request)).await,
        "/api/standing" => Box::pin(standing::list(state, session)).await,
        "/api/advisories" => Box::pin(advisory_list::table(state, session, request)).await,
        "/api/feeds" => Box::pin(feeds::list(state, session)).await,
        "/api/report" => Box::pin(report::respond(state, session, request)).await,
        "/api/search" => search::respond(state, session, request).await,
        "/api/history" => Box::pin(history::respond(state, session, request)).await,
        "/api/system" => Box::pin(system::respond(state, session)).await,
        "/api/keys" => Box::pin(keys::list(state, session, request)).await,
        "/api/kmip" => Box::pin(kmip::list(state, session, request)).await,
        "/api/seals" => Box::pin(keys::seals(state, session)).await,
        "/api/segments" => Box::pin(segments::respond(state, session, request)).await,
        "/api/cases" => Box::pin(case::list(state, session)).await,
        "/api/case" => Box::pin(case::describe(state, session, request)).await,
        "/api/timeline" => Box::pin(case::timeline(state, session, request)).await,
        "/api/buttons" => exchange::json(&state.actor(session)?.privileges.buttons()),
        "/api/routes" => Box::pin(route::choices(state, session, request)).await,
        "/api/approvals" => Box::pin(approval::list(state, session)).await,
        "/api/approval" => Box::pin(approval::describe(state, session, request)).await,
        "/api/status" => page::page(state, &state.cache.get()?, ()),
        _ => Err(no_such_request()),
    }
}

async fn change(
    state: &Arc<State>,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    match request.head.uri.path() {
        "/api/prepare" => Box::pin(changes::prepare(state, session, request)).await,
        "/api/change" => Box::pin(changes::apply(state, session, request)).await,
        "/api/edit-several" => Box::pin(several_devices::edit(state, session, request)).await,
        "/api/model" => Box::pin(models::describe(state, session, request)).await,
        "/api/import-models" => Box::pin(models::import(state, session, request)).await,
        "/api/rotate" => Box::pin(keys::rotate(state, session, request)).await,
        "/api/decide" => Box::pin(decisions::apply(state, session, request)).await,
        "/api/decide-several" => {
            Box::pin(decisions::apply_to_several(state, session, request)).await
        }
        "/api/standing" => Box::pin(standing::withdraw(state, session, request)).await,
        "/api/feed" => Box::pin(feeds::apply(state, session, request)).await,
        "/api/case" => Box::pin(case::apply(state, session, request)).await,
        "/api/routes" => Box::pin(route::apply(state, session, request)).await,
        "/api/import" => Box::pin(import::respond(state, session, request)).await,
        "/api/approval" => Box::pin(approval::apply(state, session, request)).await,
        _ => Err(no_such_request()),
    }
}

/// The type of the future of all requests is nested too deeply for the compiler to prove it `Send`.
fn erased<'a, T>(
    future: impl Future<Output = T> + Send + 'a,
) -> Pin<Box<dyn Future<Output = T> + Send + 'a>> {
    Box::pin(future)
}

fn no_such_request() -> Error {
    Error::new(Reason::InvalidArgument, "no such request")
}

/// How much of a request's body is read. Only a session can make the console hold a file.
pub(crate) fn body_bytes_max(state: &State, head: &http::request::Parts) -> usize {
    if LARGE_REQUESTS.contains(&head.uri.path()) && find_session(state, &head.headers).is_some() {
        IMPORT_BODY_BYTES_MAX
    } else {
        BODY_BYTES_MAX
    }
}

fn find_session(state: &State, headers: &http::HeaderMap) -> Option<Arc<Session>> {
    let cookies = state.site.cookies(Cookie::Session, headers);
    state.sessions.find(key_of(headers)?, cookies)
}

fn key_of(headers: &http::HeaderMap) -> Option<&str> {
    headers.get(KEY_HEADER)?.to_str().ok()
}

const KEY_HEADER: &str = "x-ward-key";

/// These have a file, or many devices.
const LARGE_REQUESTS: [&str; 4] = [
    "/api/import",
    "/api/import-models",
    "/api/feed",
    "/api/edit-several",
];
