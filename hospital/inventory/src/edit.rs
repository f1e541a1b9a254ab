//! Changes what is declared: fields, classes and planned absences.

use std::collections::BTreeMap;

use collector_api::v1::GetCollectorStatusRequest;
use common::confirmed_time::TOLERANCE_MS;
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::Class;
use kms_client::model::{Absence, Absences, Device};
use serde::Serialize;

use crate::class::first_written_ms;
use crate::declared::{Stored, fields_of};
use crate::field::{DeviceDocument, Field, Fields, check_length, check_value, correction};
use crate::limits::{ABSENCES_MAX, ATTEMPTS_MAX, COLLECTOR_STATUS_WAIT};
use crate::observed::{collector_client, within};
use crate::row::Revisions;

/// New values of fields; the empty text empties one.
pub type Changes = BTreeMap<Field, String>;

/// Changes the given fields of a device, and returns it with all its fields. Those of its
/// document are read, and returned, only if one of them is given.
///
/// With `expected` it changes only what the caller has seen. Without, a concurrent change of
/// other fields is kept.
///
/// # Errors
///
/// `CONFLICT` when a record that would change has not the expected revision; `INVALID_ARGUMENT`
/// for a value over 256 bytes; `DEVICE_NOT_FOUND`; `DENIED`.
pub async fn update_device(
    client: &Client,
    id: &str,
    changes: &Changes,
    expected: Option<Revisions>,
) -> Result<(Device, Fields), Error> {
    let edited = edit_device(client, id, changes, expected).await?;
    Ok((edited.device, edited.after))
}

/// A device with its fields before and after a change. Those of its document are read only if the
/// change names one.
#[derive(Debug)]
pub struct Edited {
    pub device: Device,
    pub before: Fields,
    pub after: Fields,
}

/// As [`update_device`], and also returns the former fields.
///
/// # Errors
///
/// As [`update_device`].
pub async fn edit_device(
    client: &Client,
    id: &str,
    changes: &Changes,
    expected: Option<Revisions>,
) -> Result<Edited, Error> {
    check(changes)?;
    let mut attempts = 1;
    loop {
        match Box::pin(update_once(client, id, changes, expected)).await {
            Err(error) if error.reason() == Reason::Conflict && expected.is_none() => {
                if attempts == ATTEMPTS_MAX {
                    return Err(error);
                }
                attempts += 1;
            }
            updated => return updated,
        }
    }
}

/// Refuses values that cannot be stored.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a value over 256 bytes, or one that its field does not accept.
pub fn check(changes: &Changes) -> Result<(), Error> {
    for (field, value) in changes {
        check_value(*field, value)?;
        if let Some(correction) = correction(*field, value) {
            let name = field.spaced_name();
            let value = spreadsheet::cell::quoted(value);
            return Err(Error::invalid(format!("{name} is {value}: {correction}")));
        }
    }
    Ok(())
}

/// As [`check`], and also refuses to give several devices a value that tells devices apart.
///
/// # Errors
///
/// `INVALID_ARGUMENT`.
pub fn check_for_several(changes: &Changes) -> Result<(), Error> {
    if changes.is_empty() {
        return Err(Error::invalid("change at least one field"));
    }

    let own = [
        Field::Serial,
        Field::AssetNumber,
        Field::Mac,
        Field::OtherMacs,
    ];
    match own.iter().find(|field| changes.contains_key(field)) {
        Some(field) => Err(Error::invalid(format!(
            "each device has its own {}; change it for one at a time, or import a list",
            field.spaced_name()
        ))),
        None => check(changes),
    }
}

async fn update_once(
    client: &Client,
    id: &str,
    changes: &Changes,
    expected: Option<Revisions>,
) -> Result<Edited, Error> {
    let mut device = client.describe_device(id).await?;
    if device.inventory.is_none() {
        let message = "this identity may not read the inventory, so it cannot update it";
        return Err(Error::new(Reason::Denied, message));
    }
    let document = if changes.keys().any(|field| field.is_in_document()) {
        client.document(DocumentKind::Device, id).await?
    } else {
        None
    };
    let revision = document.as_ref().map_or(0, |it| it.revision);
    let document: Option<DeviceDocument> = document.and_then(|it| it.json().ok());
    let before = fields_of(&device, document.as_ref());
    let mut after = before.clone();
    for (field, value) in changes {
        after.set(*field, value);
    }
    if changes.contains_key(&Field::EndOfSupport) {
        after.confirm_end_of_support();
    }
    let inventory = after.inventory();
    let document = after.document(device.enrolled_ms);
    let changes_document = document != before.document(device.enrolled_ms);
    if let Some(expected) = expected
        && (expected.device != device.revision || changes_document && expected.document != revision)
    {
        let message = format!("{id} was changed meanwhile; load it again, and repeat the change");
        return Err(Error::new(Reason::Conflict, message));
    }
    // First what policies can refuse for this device, so that a refused edit changes nothing.
    if inventory != before.inventory() {
        device = client
            .update_device(id, &inventory, device.revision)
            .await?;
        device.inventory = Some(inventory);
    }
    if changes_document {
        put(client, DocumentKind::Device, id, &document, revision).await?;
    }
    Ok(Edited {
        device,
        before,
        after,
    })
}

/// Names all devices with this fingerprint, in place of the class with this `revision`, which is 0
/// if there is none. Returns the new revision.
///
/// # Errors
///
/// `CONFLICT` when it has another revision; `INVALID_ARGUMENT` for an empty name or a text over
/// 256 bytes; `DENIED`.
pub async fn set_class(
    client: &Client,
    fingerprint: &str,
    class: &Class,
    revision: u64,
) -> Result<u64, Error> {
    if class.name.trim().is_empty() {
        let message = "a class needs a name, such as \"Mindray N Series\"";
        return Err(Error::new(Reason::InvalidArgument, message));
    }
    check_length("name", &class.name)?;
    check_length("vendor", &class.vendor)?;
    check_length("criticality", &class.criticality)?;
    check_length("kind", &class.kind)?;
    let before = client.document(DocumentKind::Class, fingerprint).await?;
    let before = before.and_then(|document| Stored::parse(&document).ok());
    let class = Class {
        first_written_ms: before.as_ref().map(first_written_ms),
        is_exact: before.is_none_or(|stored: Stored<Class>| stored.value.is_exact),
        ..class.clone()
    };
    put(client, DocumentKind::Class, fingerprint, &class, revision).await
}

/// Deletes the class that has this `revision`.
///
/// # Errors
///
/// `CONFLICT` when it has another revision, or is gone; `DENIED`.
pub async fn delete_class(client: &Client, fingerprint: &str, revision: u64) -> Result<(), Error> {
    let kind = DocumentKind::Class;
    client.delete_document(kind, fingerprint, revision).await
}

/// Compares this host's clock, from which the end of an absence or acceptance is computed, with the
/// collector's, by which it ends. Without a collector that answers, nothing is compared.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if they differ by more than an hour.
pub async fn check_clock(client: &Client) -> Result<(), Error> {
    let Some(collector_ms) = Box::pin(collector_time_ms(client)).await else {
        return Ok(());
    };
    let own_ms = sys::clock::wall_ms();
    if own_ms.abs_diff(collector_ms) <= TOLERANCE_MS {
        return Ok(());
    }
    let [own, collector] = [own_ms, collector_ms].map(crate::export::time);
    let message = format!(
        "this host's clock shows {own} and the collector's {collector}; set the clock that is \
         wrong, and repeat this"
    );
    Err(Error::new(Reason::InvalidArgument, message))
}

async fn collector_time_ms(client: &Client) -> Option<u64> {
    let endpoint = client.collector_endpoint().await.ok()??;
    let collector = collector_client(client, &endpoint).ok()?;
    let status = collector.get_collector_status(GetCollectorStatusRequest {});
    let status = within(&collector, COLLECTOR_STATUS_WAIT, status).await;
    Some(status.ok()?.now_ms)
}

/// Adds a planned absence of a device. Returns all its absences.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a period that is empty or over, and beyond 64 future absences;
/// `DEVICE_NOT_FOUND`; `DENIED`; as [`check_clock`].
pub async fn add_absence(
    client: &Client,
    id: &str,
    absence: &Absence,
) -> Result<Vec<Absence>, Error> {
    check_length("the reason", &absence.reason)?;
    check_clock(client).await?;
    let now_ms = sys::clock::wall_ms();
    let invalid = |message| Error::new(Reason::InvalidArgument, message);
    if absence.period_ms.end <= absence.period_ms.start.max(now_ms) {
        return Err(invalid(
            "an absence must end after its start, and in the future",
        ));
    }
    let add = |absences: &mut Vec<Absence>| {
        absences.retain(|it| it.period_ms != absence.period_ms);
        absences.push(absence.clone());
        absences.sort_by_key(|it| it.period_ms.end);
        while absences.len() > ABSENCES_MAX {
            if absences.remove(0).period_ms.end > now_ms {
                return Err(invalid(
                    "the device has too many planned absences; end them first",
                ));
            }
        }
        Ok(())
    };
    change_absences(client, id, add).await
}

/// Ends the current absence of a device now, and removes its future ones. Returns what is left.
///
/// # Errors
///
/// `DEVICE_NOT_FOUND`; `DENIED`; as [`check_clock`].
pub async fn end_absences(client: &Client, id: &str) -> Result<Vec<Absence>, Error> {
    check_clock(client).await?;
    let now_ms = sys::clock::wall_ms();
    let end = |absences: &mut Vec<Absence>| {
        absences.retain(|it| it.period_ms.start < now_ms);
        for absence in absences {
            absence.period_ms.end = absence.period_ms.end.min(now_ms);
        }
        Ok(())
    };
    change_absences(client, id, end).await
}

async fn change_absences(
    client: &Client,
    id: &str,
    change: impl Fn(&mut Vec<Absence>) -> Result<(), Error>,
) -> Result<Vec<Absence>, Error> {
    let device = client.describe_device(id).await?;
    let mut attempts = 1;
    loop {
        let document = client.document(DocumentKind::Absence, id).await?;
        let revision = document.as_ref().map_or(0, |it| it.revision);
        let own = document.filter(|it| it.written_ms >= device.enrolled_ms);
        let mut body: Absences = own.and_then(|it| it.json().ok()).unwrap_or_default();
        change(&mut body.absences)?;
        if revision == 0 && body.absences.is_empty() {
            return Ok(Vec::new());
        }
        match put(client, DocumentKind::Absence, id, &body, revision).await {
            Err(error) if error.reason() == Reason::Conflict && attempts < ATTEMPTS_MAX => {
                attempts += 1;
            }
            written => return written.map(|_| body.absences),
        }
    }
}

/// Writes a document whose body is JSON.
pub async fn put(
    client: &Client,
    kind: DocumentKind,
    name: &str,
    body: &impl Serialize,
    revision: u64,
) -> Result<u64, Error> {
    let body = serde_json::to_vec(body).map_err(|error| {
        Error::new(Reason::Internal, "a document cannot be encoded").with_source(error)
    })?;
    client.put_document(kind, name, &body, revision).await
}
