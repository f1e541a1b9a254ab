//! Opens a case under the next free id of the year.

use common::error::Error;
use common::local_time::formatted;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::CaseEntry;
use serde::Deserialize;

use super::additions::Additions;
use super::request::checked_aware;
use crate::case::Case;
use crate::entry::Action;
use crate::input::line;
use crate::limits::ATTEMPTS_MAX;
use crate::{plan, store};

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Opening {
    pub title: String,
    /// Their numbers, as in `F-88`.
    pub findings: Vec<u64>,
    pub devices: Vec<String>,
    /// When the hospital became aware of the incident; `None` for now.
    pub aware_ms: Option<u64>,
    pub is_drill: bool,
}

/// Opens a case. Its warnings name the hosts of its findings that are not enrolled.
///
/// # Errors
///
/// As [`apply`](super::apply).
pub async fn open(client: &Client, opening: Opening) -> Result<Case, Error> {
    let now_ms = sys::clock::wall_ms();
    let title = line("the title", &opening.title)?;
    let aware_ms = opening.aware_ms.map(|ms| checked_aware(ms, now_ms));
    let time_ms = aware_ms.transpose()?.unwrap_or(0);
    let additions = Box::pin(Additions::load(client, &opening.findings, &opening.devices)).await?;
    let mut added = additions.entry(&Case::default())?;
    let has_more = added.devices.len() > FIRST_DEVICES_MAX;
    added.devices.truncate(FIRST_DEVICES_MAX);
    let plan = Some(plan::for_new_case(client).await?);
    let body = CaseEntry {
        plan,
        time_ms,
        is_drill: opening.is_drill,
        findings: added.findings,
        devices: added.devices,
        ..Action::Opened.body("", title)
    };
    let id = Box::pin(write_first(client, &body, now_ms)).await?;
    let mut case = if has_more {
        let recorded = store::record(client, &id, |case| additions.entry(case));
        Box::pin(recorded).await.map_err(|error| {
            let message = format!(
                "case {id} is open, but may lack devices ({}); add them with `ward case edit {id}`",
                error.message()
            );
            error.reworded(message)
        })?
    } else {
        Box::pin(store::summarise(client, &id)).await?
    };
    case.warnings.extend(additions.warnings);
    Ok(case)
}

/// Writes the first entry, and returns the id that it got.
async fn write_first(client: &Client, body: &CaseEntry, now_ms: u64) -> Result<String, Error> {
    let year = formatted(now_ms, "%Y-");
    let mut last = 0_u64;
    for listed in store::list(client).await? {
        let number = listed
            .id
            .strip_prefix(&year)
            .and_then(|it| it.parse::<u32>().ok());
        last = last.max(number.map_or(0, u64::from));
    }
    for number in last + 1..=last + u64::from(ATTEMPTS_MAX) {
        let id = format!("{year}{number:03}");
        match store::append(client, &id, 1, body).await {
            Err(error) if error.reason() == Reason::Conflict => {}
            written => return written.map(|()| id),
        }
        // An outage may have interrupted that opening, and then no list has the case.
        if let Err(error) = Box::pin(store::summarise(client, &id)).await {
            let message = format!("no case was opened, since {id} cannot be listed; try again");
            return Err(error.reworded(message).with_source(error));
        }
    }
    let message = "no case was opened, since others are opening many; try again";
    Err(Error::new(Reason::Conflict, message))
}

/// The first entry needs its space for the plan and the findings.
const FIRST_DEVICES_MAX: usize = 100;
