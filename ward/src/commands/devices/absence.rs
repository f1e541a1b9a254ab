//! `ward device absence`.

use std::time::Duration;

use clap::Args;
use inventory::{Declared, edit};
use kms_client::Client;
use kms_client::model::Absence;
use serde::Serialize;
use sys::terminal::visible_value;

use super::arguments::DeviceArguments;
use super::view::AbsenceView;
use crate::duration;
use crate::error::Failure;
use crate::known_device::known;
use crate::notices::print_notices;
use crate::output::{Format, Output, line, print};
use crate::screen;
use crate::time::{Period, TypedTime};

/// Which device, and when; without options its absences are shown.
#[derive(Args, Debug)]
pub(crate) struct AbsenceArguments {
    #[command(flatten)]
    device: DeviceArguments,
    /// How long it is away, such as 4h or 7d.
    #[arg(long = "for", value_name = "TIME", group = "period", value_parser = duration::span)]
    lasts: Option<Duration>,
    /// Until when it is away, such as 2027-01-15, which includes that day.
    #[arg(long, alias = "until", value_name = "TIME", group = "period")]
    to: Option<TypedTime>,
    /// When it leaves [default: now].
    #[arg(long, value_name = "TIME", requires = "period")]
    from: Option<TypedTime>,
    /// Why, such as 'in the workshop'.
    #[arg(long, value_name = "WHY", requires = "period")]
    reason: Option<String>,
    /// End its current absence, and remove those that have not begun.
    #[arg(long, conflicts_with = "period")]
    end: bool,
}

/// Adds or ends an absence, and prints those that are not over.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &AbsenceArguments,
) -> Result<(), Failure> {
    let id = arguments.device.id.as_str();
    let mut ended = Vec::new();
    let absences = match arguments.absence()? {
        Some(absence) => known(client, id, edit::add_absence(client, id, &absence)).await?,
        None if arguments.end => {
            if screen::get().is_some() {
                ended = not_over(&load(client, id).await?);
            }
            known(client, id, edit::end_absences(client, id)).await?
        }
        None => load(client, id).await?,
    };
    let view = AbsencesView {
        device_id: id,
        absences: not_over(&absences),
    };
    for absence in ended {
        line(format_args!(
            "ended the absence {}",
            visible_value(&absence.text)
        ))?;
    }
    print(format, &view)
}

async fn load(client: &Client, id: &str) -> Result<Vec<Absence>, Failure> {
    let declared = known(client, id, Declared::load_device(client, id)).await?;
    print_notices(&declared.notices, Format::Json);
    let devices = declared.devices.iter();
    Ok(devices
        .flat_map(|it| declared.absences(it).to_vec())
        .collect())
}

fn not_over(absences: &[Absence]) -> Vec<AbsenceView> {
    let now_ms = sys::clock::wall_ms();
    let absences = absences.iter().filter(|it| it.period_ms.end > now_ms);
    absences.map(AbsenceView::from).collect()
}

impl AbsenceArguments {
    fn absence(&self) -> Result<Option<Absence>, Failure> {
        let now_ms = sys::clock::wall_ms();
        let period = Period::new(self.from.as_ref(), self.to.as_ref(), now_ms)?;
        let from_ms = period.from_ms.unwrap_or(now_ms);
        let lasts = self
            .lasts
            .map(|lasts| lasts.min(LASTS_MAX).as_secs() * 1_000);
        let to_ms = period.to_ms.or(lasts.map(|lasts_ms| from_ms + lasts_ms));
        Ok(to_ms.map(|to_ms| Absence {
            period_ms: from_ms..to_ms,
            reason: self.reason.clone().unwrap_or_default(),
        }))
    }
}

#[derive(Serialize)]
struct AbsencesView<'a> {
    device_id: &'a str,
    absences: Vec<AbsenceView>,
}

impl Output for AbsencesView<'_> {
    fn text(&self) -> String {
        let id = self.device_id;
        if self.absences.is_empty() {
            return format!("{id} has no planned absence\n");
        }
        let line = |it: &AbsenceView| format!("{id} is absent {}\n", visible_value(&it.text));
        self.absences.iter().map(line).collect()
    }
}

/// A longer absence is cut to this, so that its end is a date.
const LASTS_MAX: Duration = Duration::from_hours(100 * 365 * 24);
