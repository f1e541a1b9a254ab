//! `ward firmware check`: whether a file may be installed.

use std::path::PathBuf;

use cases::checks::{FirmwareCheck, record_firmware};
use clap::{ArgGroup, Args};
use common::error::Error;
use common::reason::Reason as KmsReason;
use common::text::{first_of, series};
use firmware::{Approved, ImageFile, ImageView, model_hint};
use inventory::{Row, Snapshot};
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use super::copy::copy;
use super::feeds::refuse_listed;
use super::list::device;
use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_plain};
use crate::output::{Format, Output, print};

/// Which file, and for which devices.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("target").required(true).args(["device", "model"])))]
pub(crate) struct CheckArguments {
    /// The image.
    file: PathBuf,
    /// A device that is to get it; may be repeated.
    #[arg(long, value_name = "ID")]
    device: Vec<String>,
    /// All devices of this model are to get it.
    #[arg(long)]
    model: Option<String>,
    /// Accept a version that is older than a device's, or cannot be compared with it.
    #[arg(long, value_name = "REASON")]
    downgrade: Option<String>,
    /// Accept it even if the collector cannot be read, so that it is compared with no feed.
    #[arg(long, value_name = "REASON")]
    without_feeds: Option<String>,
    /// If it is approved, copy it into this folder; another file of its name is not replaced.
    #[arg(long, value_name = "DIR")]
    copy_to: Option<PathBuf>,
    /// Record the result in this case, for its step `firmware`; a refusal is a lapse.
    #[arg(long, value_name = "CASE")]
    case: Option<String>,
}

#[derive(Serialize)]
struct Checked {
    image: ImageView,
    devices: Vec<Installation>,
    downgrade_reason: Option<String>,
    /// Only if the feeds could not be read.
    without_feeds_reason: Option<String>,
    copied_to: Option<String>,
}

#[derive(Serialize)]
struct Installation {
    device_id: String,
    /// The versions that it has now.
    versions: Vec<String>,
    /// Why it needed `--downgrade`.
    downgrade: Option<String>,
}

pub(super) async fn check(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: CheckArguments,
) -> Result<(), Failure> {
    let file = ImageFile::open(&arguments.file)?;
    let checked = match Box::pin(check_file(client, format, approved, &arguments, &file)).await {
        Ok(checked) => checked,
        Err(failure) => {
            if let Some(case) = &arguments.case
                && *failure.reason() == Reason::NOT_APPROVED
            {
                let refused = FirmwareCheck::Refused {
                    sha256: &file.sha256(),
                    why: failure.sentence(),
                };
                print_recorded(
                    case,
                    Box::pin(record_refusal(client, case, &arguments, refused)).await,
                );
            }
            return Err(failure);
        }
    };

    print(format, &checked)?;
    if let Some(case) = &arguments.case {
        let ids = Vec::from_iter(checked.devices.iter().map(|it| it.device_id.clone()));
        let accepted = FirmwareCheck::Approved(&checked.image);
        let recorded = Box::pin(record_firmware(client, case, accepted, &ids)).await;
        print_recorded(case, recorded.map_err(Failure::from));
    }
    Ok(())
}

async fn check_file(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: &CheckArguments,
    file: &ImageFile,
) -> Result<Checked, Failure> {
    let image = approved.check(file).map_err(refusal)?;
    let waiver = arguments.without_feeds.as_deref();
    let without_feeds_reason = refuse_listed(client, file.sha256(), waiver).await?;

    let snapshot = Snapshot::load(client).await?;
    print_notices(&snapshot.notices, format);
    let reason = arguments
        .downgrade
        .clone()
        .filter(|it| !it.trim().is_empty());
    let mut devices = Vec::new();
    for row in targets(&snapshot, arguments)? {
        image.check_device(row).map_err(refusal)?;
        let downgrade = image.downgrade(row);
        if let (Some(why), None) = (&downgrade, &reason) {
            let failure = Failure::new(Reason::NOT_APPROVED, visible_value(why));
            return Err(failure.and("to install it anyway, add --downgrade REASON"));
        }
        let versions = approved.of_device(row).versions;
        devices.push(Installation {
            device_id: row.id.clone(),
            versions: versions.into_iter().map(|it| it.version).collect(),
            downgrade,
        });
    }
    let mut copied_to = None;
    if let Some(folder) = &arguments.copy_to {
        let name = arguments.file.file_name().unwrap_or_default();
        copy(file, folder, name)?;
        copied_to = Some(folder.join(name).display().to_string());
    }
    Ok(Checked {
        image,
        devices,
        downgrade_reason: reason,
        without_feeds_reason,
        copied_to,
    })
}

/// Returns the devices that the case lacks.
async fn record_refusal(
    client: &Client,
    case: &str,
    arguments: &CheckArguments,
    refused: FirmwareCheck<'_>,
) -> Result<Vec<String>, Failure> {
    let snapshot = Snapshot::load(client).await?;
    let rows = targets(&snapshot, arguments)?;
    let ids = Vec::from_iter(rows.iter().map(|row| row.id.clone()));
    Ok(Box::pin(record_firmware(client, case, refused, &ids)).await?)
}

/// The verdict on the file does not depend on the case.
fn print_recorded(case: &str, recorded: Result<Vec<String>, Failure>) {
    print_plain(match recorded {
        Ok(others) if others.is_empty() => format!("recorded in case {case}"),
        Ok(others) => format!(
            "recorded in case {case}, which lacks {}",
            first_of(&others, 5)
        ),
        Err(failure) => format!(
            "warning: recording it in case {case} has failed: {}",
            failure.sentence()
        ),
    });
}

/// At least one device.
fn targets<'a>(
    snapshot: &'a Snapshot,
    arguments: &CheckArguments,
) -> Result<Vec<&'a Row>, Failure> {
    let Some(model) = &arguments.model else {
        return arguments
            .device
            .iter()
            .map(|id| device(snapshot, id))
            .collect();
    };
    let rows = snapshot.rows.iter();
    let rows: Vec<_> = rows
        .filter(|it| it.is_in_service() && it.is_of_model(model))
        .collect();
    if rows.is_empty() {
        let hint = model_hint(model, &snapshot.rows);
        let sentence = format!("no device in `ward device list` is declared to be a {model}{hint}");
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            visible_value(&sentence),
        ));
    }
    Ok(rows)
}

fn refusal(error: Error) -> Failure {
    if error.reason() == KmsReason::VerifyFailed {
        return Failure::new(Reason::NOT_APPROVED, visible_value(error.message()));
    }
    error.into()
}

impl Output for Checked {
    fn text(&self) -> String {
        let mut lines = vec![format!("{}, {}", self.image.title(), self.image.why)];
        for device in &self.devices {
            let from = match device.versions.as_slice() {
                [] => "unknown".to_owned(),
                versions => series(versions, "or"),
            };
            let id = &device.device_id;
            let to = &self.image.version;
            let reason = device
                .downgrade
                .as_ref()
                .and(self.downgrade_reason.as_ref());
            let reason = reason.map(|reason| format!(" as a downgrade: {reason}"));
            lines.push(format!(
                "approved for {id} ({from} → {to}){}",
                reason.unwrap_or_default()
            ));
        }
        if let Some(reason) = &self.without_feeds_reason {
            lines.push(format!("not compared with the feeds: {reason}"));
        }
        lines.extend(
            self.copied_to
                .iter()
                .map(|path| format!("copied to {path}")),
        );
        lines
            .iter()
            .map(|line| visible_value(line).into_owned() + "\n")
            .collect()
    }
}
