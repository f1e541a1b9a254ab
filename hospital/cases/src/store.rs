//! Reads and writes the documents of cases.
//!
//! The entries are the case. Its summary is written after them, and again with every later entry,
//! so one that an outage has left behind catches up.

use common::backoff::Backoff;
use common::document::DocumentKind;
use common::error::Error;
use common::ids::is_id;
use common::reason::Reason;
use inventory::edit::put;
use kms_client::Client;
use kms_client::documents::{CaseEntry, CaseSummary};
use serde::Serialize;

use crate::case::Case;
use crate::entry::{Action, Entry, take_fitting, take_fitting_results};
use crate::lapse::Lapse;
use crate::limits::{ATTEMPTS_MAX, CONFLICT_PAUSE_FIRST, CONFLICT_PAUSE_MAX};

/// A case in a list.
#[derive(Debug, Clone, Serialize)]
pub struct Listed {
    pub id: String,
    #[serde(flatten)]
    pub summary: CaseSummary,
}

/// The summaries of all cases, the latest first. Viewers may read them.
pub async fn list(client: &Client) -> Result<Vec<Listed>, Error> {
    let mut cases = Vec::new();
    for document in client.list_documents(DocumentKind::Case).await? {
        let summary = document.json()?;
        let id = document.name;
        cases.push(Listed { id, summary });
    }
    cases.sort_by_key(|case| std::cmp::Reverse(case.summary.opened_ms));
    Ok(cases)
}

/// Reads a case.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if there is none with this id; `DENIED` for a viewer.
pub async fn load(client: &Client, id: &str) -> Result<Case, Error> {
    let unknown = || Error::invalid("there is no such case; `ward case list` shows their ids");
    if !is_id(id, ID_BYTES_MAX) {
        return Err(unknown());
    }
    // The summary is read first, so that it is never ahead of the entries unless one was deleted.
    let summary = client.document(DocumentKind::Case, id).await?;
    let summarised = summary.and_then(|it| it.json::<CaseSummary>().ok());
    let summarised = summarised.map_or(0, |summary| summary.entries);
    let prefix = format!("{id}.");
    let documents = client.list_documents_with_prefix(DocumentKind::CaseEntry, &prefix);
    let documents = documents.await.map_err(with_readers)?;
    if documents.is_empty() && summarised == 0 {
        return Err(unknown());
    }
    let mut entries: Vec<_> = documents.iter().filter_map(Entry::parse).collect();
    entries.sort_by_key(|entry| entry.number);
    let mut case = Case::new(id);
    for entry in entries {
        case.apply(entry);
    }
    let names = documents.iter().map(|it| &it.name[prefix.len()..]);
    let last = names.filter_map(|number| number.parse().ok()).max();
    case.last_number = last.unwrap_or(0).max(summarised);
    if case.entries.len() != case.last_number as usize {
        case.warnings.push(format!(
            "Only {} of its {} entries can be read; the others are damaged or were deleted.",
            case.entries.len(),
            case.last_number
        ));
    }
    if summarised < case.last_number {
        case.warnings.push(format!(
            "Lists and alerts lack its latest entries; any `ward case note {id}` updates them."
        ));
    }
    Ok(case)
}

fn with_readers(error: Error) -> Error {
    if error.reason() != Reason::Denied {
        return error;
    }
    let message = format!(
        "{}; the roles security, clinical-engineer and auditor read the entries of a case, and \
         viewers do not",
        error.message()
    );
    error.reworded(message)
}

/// Stores those of the lapses of `case` and of `found` that no entry has.
pub(crate) async fn record_lapses(
    client: &Client,
    case: &Case,
    found: Vec<Lapse>,
) -> Result<(), Error> {
    let mut case = case.clone();
    case.add_lapses(found);
    let unstored = case.lapses.iter().filter(|lapse| !lapse.is_stored);
    let mut results: Vec<_> = unstored.map(Lapse::result).collect();
    while !results.is_empty() {
        let body = CaseEntry {
            results: take_fitting_results(&mut results),
            ..Action::Lapsed.body("", "")
        };
        Box::pin(record(client, &case.id, |_| Ok(body.clone()))).await?;
    }
    Ok(())
}

/// Adds the entry that `decide` makes of the case as it is, and returns the case with it. If
/// somebody else writes first, `decide` is called again. Many devices take several entries.
///
/// # Errors
///
/// What `decide` or the cluster returns; `CONFLICT` if others keep writing first.
pub async fn record(
    client: &Client,
    id: &str,
    mut decide: impl FnMut(&Case) -> Result<CaseEntry, Error>,
) -> Result<Case, Error> {
    let mut rest = None;
    let mut conflicts = Conflicts::new();
    loop {
        let mut case = load(client, id).await?;
        let mut body = match &rest {
            None => decide(&case)?,
            Some(rest) => CaseEntry::clone(rest),
        };
        loop {
            let mut later = body.clone();
            body.devices = take_fitting(&mut later.devices);
            match append(client, id, case.last_number + 1, &body).await {
                Ok(()) if later.devices.is_empty() => return summarise(client, id).await,
                Ok(()) => case.last_number += 1,
                Err(error) => break conflicts.pause(error).await?,
            }
            (body, rest) = (later.clone(), Some(later));
        }
    }
}

/// Writes an entry; `CONFLICT` if its number is taken.
pub(crate) async fn append(
    client: &Client,
    id: &str,
    number: u32,
    body: &CaseEntry,
) -> Result<(), Error> {
    let name = format!("{id}.{number:04}");
    let written = put(client, DocumentKind::CaseEntry, &name, body, 0).await;
    written.map(drop).map_err(|error| {
        // The client repeats a write under one idempotency key, until its time is over.
        if ![Reason::Unavailable, Reason::Deadline].contains(&error.reason()) {
            return error;
        }
        let message = format!(
            "{}; it may be recorded all the same, so read `ward case timeline {id}` before you \
             repeat it",
            error.message()
        );
        error.reworded(message)
    })
}

/// Brings the summary up to date, and returns the case.
pub(crate) async fn summarise(client: &Client, id: &str) -> Result<Case, Error> {
    let mut conflicts = Conflicts::new();
    loop {
        let written = async {
            // The revision is read before the entries, so no older summary replaces a newer one.
            let former = client.document(DocumentKind::Case, id).await?;
            let summary = load(client, id).await?.summary();
            let revision = former.map_or(0, |it| it.revision);
            put(client, DocumentKind::Case, id, &summary, revision).await?;
            load(client, id).await
        };
        match Box::pin(written).await {
            Ok(case) => return Ok(case),
            Err(error) => conflicts.pause(error).await.map_err(|error| {
                let message = format!(
                    "it is recorded in case {id}, but lists and alerts do not show it yet ({}); \
                     any `ward case note {id}` updates them",
                    error.message()
                );
                error.reworded(message)
            })?,
        }
    }
}

/// Counts the writes that others were faster with.
struct Conflicts {
    count: u32,
    backoff: Backoff,
}

impl Conflicts {
    fn new() -> Self {
        let backoff = Backoff::new(CONFLICT_PAUSE_FIRST, CONFLICT_PAUSE_MAX);
        Self { count: 0, backoff }
    }

    /// Waits before the next attempt, or returns the error.
    async fn pause(&mut self, error: Error) -> Result<(), Error> {
        self.count += 1;
        if error.reason() != Reason::Conflict || self.count == ATTEMPTS_MAX {
            return Err(error);
        }
        tokio::time::sleep(self.backoff.next_pause()).await;
        Ok(())
    }
}

/// Leaves space for the number of an entry in a document's name.
const ID_BYTES_MAX: usize = 32;
