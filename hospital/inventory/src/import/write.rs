//! Writes what a plan says. Each row is written by itself, so an import can be repeated.

use std::collections::HashMap;
use std::sync::OnceLock;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use futures::{StreamExt, stream};
use kms_client::Client;
use kms_client::model::{Device, NewDevice};

use super::plan::Plan;
use super::planned_row::{Outcome, PlannedRow};
use crate::declared::Declared;
use crate::edit::put;
use crate::field::Fields;
use crate::limits::IMPORT_WRITES_MAX;

/// Updates the devices that differ in a plan that was made from `declared`; with `enroll` it also
/// enrols the new ones.
///
/// A row that the cluster refuses becomes [`Outcome::Failed`]. Once a request is denied or gets no
/// answer, no further row is begun.
///
/// # Errors
///
/// The first refusal.
pub async fn apply(
    client: &Client,
    declared: &Declared,
    plan: &mut Plan,
    enroll: bool,
) -> Result<(), Error> {
    let devices: HashMap<_, _> = declared.devices.iter().map(|it| (&*it.id, it)).collect();
    let stopped = OnceLock::new();
    // Collected first: with a closure in the stream, the compiler cannot prove that this is `Send`.
    let mut writes = Vec::new();
    for row in &mut plan.rows {
        if row.outcome == Outcome::Differs || (enroll && row.outcome == Outcome::New) {
            let device = devices.get(&*row.device).copied();
            writes.push(attempt(client, declared, &stopped, device, row));
        }
    }
    let errors: Vec<_> = stream::iter(writes)
        .buffered(IMPORT_WRITES_MAX)
        .collect()
        .await;
    errors.into_iter().flatten().next().map_or(Ok(()), Err)
}

/// Writes a row unless the import has `stopped`, and marks it if it fails.
async fn attempt(
    client: &Client,
    declared: &Declared,
    stopped: &OnceLock<Reason>,
    device: Option<&Device>,
    row: &mut PlannedRow,
) -> Option<Error> {
    let error = match stopped.get() {
        Some(reason) => Error::new(*reason, "not tried after an earlier failure"),
        None => as_undecided(Box::pin(write(client, declared, device, row)).await.err()?),
    };
    if !OF_ONE_ROW.contains(&error.reason()) {
        stopped.get_or_init(|| error.reason());
    }
    (row.outcome, row.problem) = (Outcome::Failed, error.message().to_owned());
    Some(error)
}

/// A write without an answer may take effect.
fn as_undecided(error: Error) -> Error {
    if !error.reason().may_pass() {
        return error;
    }

    let message = format!("{}; it may be stored all the same", error.message());
    Error::new(error.reason(), message)
}

async fn write(
    client: &Client,
    declared: &Declared,
    device: Option<&Device>,
    row: &PlannedRow,
) -> Result<(), Error> {
    let before = device.map_or_else(Fields::default, |device| declared.fields(device));
    let mut after = before.clone();
    for change in &row.changes {
        after.set(change.field, &change.after);
    }
    let id = &row.device;
    let inventory = after.inventory();
    let enrolled_ms = match device {
        Some(device) if inventory == before.inventory() => device.enrolled_ms,
        Some(device) => {
            client
                .update_device(id, &inventory, device.revision)
                .await?;
            device.enrolled_ms
        }
        None => {
            let new = NewDevice {
                id: id.clone(),
                inventory,
                ..NewDevice::default()
            };
            client.enroll_device(&new).await?.enrolled_ms
        }
    };
    let document = after.document(enrolled_ms);
    if document != before.document(enrolled_ms) {
        let revision = declared.documents.get(id).map_or(0, |it| it.revision);
        put(client, DocumentKind::Device, id, &document, revision).await?;
    }
    Ok(())
}

/// Refusals that say nothing about other rows.
const OF_ONE_ROW: [Reason; 5] = [
    Reason::Conflict,
    Reason::DeviceExists,
    Reason::DeviceRevoked,
    Reason::NameTaken,
    Reason::InvalidArgument,
];
