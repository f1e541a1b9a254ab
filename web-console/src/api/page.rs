//! What all pages have in common: the audit record of a view, the status of their data, and paging.

use common::error::Error;
use common::reason::Reason;
use inventory::limits::COLLECTOR_WAIT;
use serde::Serialize;

use crate::actor::Actor;
use crate::cache::Current;
use crate::exchange::{self, Response};
use crate::limits::TABLE_ROWS_MAX;
use crate::session::{Person, Session};
use crate::state::State;

/// The data of a page, and what all pages say about their data.
#[derive(Serialize)]
struct Page<'a, T> {
    #[serde(flatten)]
    data: T,
    status: Status<'a>,
}

#[derive(Serialize)]
struct Status<'a> {
    /// The time that ages are counted from.
    now_ms: u64,
    is_observed: bool,
    is_read_only: bool,
    notices: Vec<String>,
    /// Since when the observations are out of date, and the collector's error if there is one.
    stale: Option<(u64, Option<&'a str>)>,
    /// Since when the cluster has not answered, and the error.
    cluster_outage: Option<(u64, String)>,
}

#[derive(Serialize)]
pub(super) struct Rows<T> {
    pub(super) matching: usize,
    pub(super) offset: usize,
    pub(super) rows: Vec<T>,
}

impl<T> Rows<T> {
    /// The last page, if `offset` is behind it because rows have gone since.
    pub(super) fn of<I>(all: &[I], offset: usize, limit: usize, row: impl Fn(&I) -> T) -> Self {
        let limit = limit.clamp(1, TABLE_ROWS_MAX);
        let offset = offset.min(all.len().saturating_sub(1) / limit * limit);
        Self {
            matching: all.len(),
            offset,
            rows: all.iter().skip(offset).take(limit).map(row).collect(),
        }
    }
}

/// False if the session is known not to read the audit log. A key's roles are not known.
pub(super) fn may_read_audit(session: &Session) -> bool {
    let Some(login) = &session.login else {
        return session.person.is_none();
    };
    let mut roles = login.roles.iter();
    roles.any(|role| matches!(role.as_str(), "administrator" | "security" | "auditor"))
}

/// The name under which findings are assigned to the session's person.
pub(super) fn own_name(state: &State, session: &Session) -> Result<String, Error> {
    match (&session.person, &session.login) {
        (Some(person), None) => Ok(person.account.clone()),
        (_, Some(_)) | (None, None) => Ok(state.actor(session)?.privileges.name()),
    }
}

/// The actor for what only some roles may read. Whoever shares the console's identity is refused,
/// since that may be an auditor's.
pub(super) fn own_actor(state: &State, session: &Session) -> Result<Actor, Error> {
    if session.person.is_some() && session.login.is_none() {
        let message = "this console only reads what every role may read";
        return Err(Error::new(Reason::Denied, message));
    }
    state.actor(session)
}

/// Writes the audit record of a person's view, unless the session has a recent one.
pub(super) async fn record_view(
    state: &State,
    session: &Session,
    id: Option<&str>,
) -> Result<(), Error> {
    let Some(person) = session.person.as_ref().filter(|_| !session.is_recorded(id)) else {
        return Ok(());
    };
    let recorded = write_record(state, person, id).await;
    recorded.map_err(|error| {
        let message = format!("this page is shown only with an audit record: {error}");
        error.reworded(message)
    })?;
    session.set_recorded(id);
    Ok(())
}

/// Records in the audit log that a person sees one device, or all.
pub(super) async fn write_record(
    state: &State,
    person: &Person,
    id: Option<&str>,
) -> Result<(), Error> {
    let Person {
        subject, account, ..
    } = person;
    let directory_id = person.directory_id.as_deref();
    Box::pin(
        state
            .client
            .record_person_view(subject, account, directory_id, id),
    )
    .await
}

pub(super) fn page(
    state: &State,
    current: &Current,
    data: impl Serialize,
) -> Result<Response, Error> {
    let mut notices = state.cache.cluster.notices();
    notices.extend(current.snapshot.notices.iter().map(ToString::to_string));
    let status = Status {
        now_ms: current.snapshot.now_ms,
        is_observed: current.snapshot.is_observed,
        is_read_only: state.privileges.is_read_only() && !state.allows_changes(),
        notices,
        stale: current.staleness(),
        cluster_outage: state.privileges.outage(),
    };
    exchange::json(&Page { data, status })
}

/// Each download has an audit record of its own.
pub(super) async fn record_download(state: &State, session: &Session) -> Result<(), Error> {
    match &session.person {
        Some(person) => write_record(state, person, None).await,
        None => Ok(()),
    }
}

/// Waits a limited time for what a page reads from the collector.
pub(super) async fn from_collector<T>(
    calls: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let answer = tokio::time::timeout(COLLECTOR_WAIT, calls).await;
    answer.map_err(|_| Error::new(Reason::Deadline, "the collector is slow to answer"))?
}
