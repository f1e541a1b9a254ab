//! The checks of eradication: firmware, passwords and exploited vulnerabilities.

use collector_api::finding::{ADVISORY, QUESTION};
use common::error::Error;
use common::time::is_future;
use findings::evaluation::{is_named, needs_name};
use firmware::{Basis, ImageView};
use inventory::Field;
use inventory::software_version::same_version;
use kms_client::Client;
use kms_client::documents::CaseEntry;

use super::facts::{Known, known, unknown};
use super::subject::Subject;
use crate::case::Case;
use crate::entry::Action;
use crate::lapse::Lapse;
use crate::step::{State, Verdict};
use crate::store;

/// The result of `ward firmware check`.
#[derive(Debug, Clone, Copy)]
pub enum FirmwareCheck<'a> {
    Approved(&'a ImageView),
    Refused { sha256: &'a str, why: &'a str },
}

/// Records that a file was checked for devices. Returns those that the case lacks.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if the case is closed, or has none of them.
pub async fn record_firmware(
    client: &Client,
    case_id: &str,
    check: FirmwareCheck<'_>,
    ids: &[String],
) -> Result<Vec<String>, Error> {
    let entry = |case: &Case| {
        let own = case.devices.keys().filter(|id| ids.contains(id));
        let devices: Vec<_> = own.cloned().collect();
        if case.is_closed() {
            return Err(Error::invalid("the case is closed; see `ward case reopen`"));
        }
        if devices.is_empty() {
            return Err(Error::invalid("the case has none of these devices"));
        }
        let body = match check {
            FirmwareCheck::Approved(image) => {
                Action::FirmwareChecked.body(&image.id, &image.version)
            }
            FirmwareCheck::Refused { sha256, why } => Action::FirmwareRefused.body(sha256, why),
        };
        Ok(CaseEntry { devices, ..body })
    };
    let case = Box::pin(store::record(client, case_id, entry)).await?;
    let others = ids.iter().filter(|id| !case.devices.contains_key(*id));
    Ok(others.cloned().collect())
}

/// Counts an image that was checked at `since_ms` or later, unless a file was refused after it.
pub(super) fn firmware(
    subject: &Subject<'_>,
    since_ms: u64,
    returned_ms: Known<Option<u64>>,
) -> Known<Verdict> {
    let case = &subject.case.id;
    let id = &subject.row.id;
    let command = format!("`ward firmware check FILE --device {id} --case {case}`");
    let accepted = subject.entries(Action::FirmwareChecked).pop();
    if let Some(refused) = subject.entries(Action::FirmwareRefused).pop()
        && accepted.is_none_or(|entry| entry.number < refused.number)
    {
        let Lapse { text, evidence, .. } = Lapse::of_refusal(refused, id);
        return Ok(Verdict {
            evidence,
            ..Verdict::new(State::Failed, format!("{text}; {command}"))
        });
    }

    let Some(entry) = accepted else {
        return Ok(Verdict::new(
            State::Open,
            format!("no image was checked for it; {command}"),
        ));
    };
    if entry.written_ms < since_ms {
        let detail = format!("no image was checked since it was contained again; {command}");
        return Ok(Verdict::new(State::Open, detail));
    }
    let version = &entry.body.text;
    let mut images = known(&subject.sources.images)?.iter();
    let Some(image) = images.find(|it| it.id == entry.body.subject && it.is_approved) else {
        let detail = format!(
            "the image of version {version} is no longer approved, or a feed lists it; {command}"
        );
        return Ok(Verdict {
            evidence: vec![version.clone()],
            ..Verdict::new(State::Failed, detail)
        });
    };
    if let Some(returned_ms) = returned_ms? {
        // Without the collector, a device would seem to state nothing.
        known(&subject.sources.alarms)?;
        let stated = subject.row.stated_version();
        let is_current = subject.sent_ms() > returned_ms.max(entry.written_ms);
        if is_current && !stated.is_empty() && !same_version(stated, version) {
            let detail = format!("it states version {stated}, and the image has {version}");
            return Ok(Verdict {
                evidence: vec![version.clone(), stated.to_owned()],
                ..Verdict::new(State::Failed, detail)
            });
        }
    }
    Ok(approved_image(subject, image, version))
}

/// Passes, and says what the check of the image does not show.
fn approved_image(subject: &Subject<'_>, image: &ImageView, version: &str) -> Verdict {
    let mut detail = format!("an approved image of version {version} was checked for it");
    let is_stated = !matches!(image.basis, Basis::Signed { .. });
    if is_stated {
        detail += &format!(" ({})", image.basis);
    }

    let declared = subject.row.declared.get(Field::SoftwareVersion);
    if !declared.is_empty() && !same_version(declared, version) {
        detail += &format!("; its declared version is still {declared}");
    }
    Verdict {
        is_stated,
        ..Verdict::new(State::Passed, detail)
    }
}

pub(super) fn passwords(subject: &Subject<'_>) -> Known<Verdict> {
    let id = &subject.row.id;
    let Some(oldest_ms) = known(&subject.sources.passwords_ms)?.get(id).copied() else {
        return Err(unknown(format!(
            "no password of it is stored; `ward secret add device/{id}/NAME`"
        )));
    };
    if is_future(oldest_ms, subject.sources.snapshot.now_ms) {
        return Err(unknown("its password is dated in the future"));
    }
    if oldest_ms <= subject.case.opened_ms {
        let detail = "its password is older than the case, or not confirmed; `ward secret rotate`, \
                      set it on the device, `ward secret confirm`";
        return Ok(Verdict::new(State::Open, detail));
    }
    Ok(Verdict::new(
        State::Passed,
        "its passwords are newer than the case",
    ))
}

pub(super) fn exploited(subject: &Subject<'_>) -> Known<Verdict> {
    let findings = subject.findings()?;
    let exploited = |rule: &str| {
        findings
            .iter()
            .find(|it| it.is_exploited && it.rule == rule)
    };
    if let Some(found) = exploited(ADVISORY) {
        let number = found.number;
        let detail = format!("it has an exploited advisory; `ward finding show F-{number}`");
        return Ok(Verdict::new(State::Open, detail));
    }
    if let Some(found) = exploited(QUESTION) {
        return Err(unknown(format!(
            "an exploited advisory may affect it; `ward finding show F-{}`",
            found.number
        )));
    }
    known(&subject.sources.feeds)?;
    if !is_named(subject.row) {
        return Err(unknown(format!(
            "no advisory can match it; `ward device edit {} --vendor VENDOR --model MODEL`",
            subject.row.id
        )));
    }
    if needs_name(subject.row) {
        return Err(unknown(format!(
            "only its order number is known; `ward device edit {} --other-names NAME`",
            subject.row.id
        )));
    }
    Ok(Verdict::new(
        State::Passed,
        "no exploited advisory is known for it",
    ))
}
