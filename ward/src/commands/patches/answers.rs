//! `ward patch edit` and `import`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{ArgGroup, Args};
use common::text::{counted, grouped};
use findings::patch::{Answer, Plan, WorkList, read_answers};
use inventory::day::parse_day;
use kms_client::Client;
use serde::Serialize;
use spreadsheet::Account;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};
use crate::route::DeviceName;
use crate::table_file::{self, DateArguments, ReadArguments};

/// Which fix, on which devices, in which state.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("devices").required(true))]
pub(crate) struct SetArguments {
    /// The advisory, such as ICSMA-20-049-01, or its finding, such as F-31.
    advisory: String,
    /// `forbidden` is by the vendor; `mitigated` is by a measure outside of Ward.
    #[arg(value_parser = ["available", "planned", "forbidden", "mitigated", "installed", "none"])]
    state: String,
    /// The device; may be repeated.
    #[arg(long, value_name = "ID", group = "devices")]
    device: Vec<DeviceName>,
    /// All devices that the advisory affects now.
    #[arg(long, group = "devices")]
    all: bool,
    /// The day for which it is planned.
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = due)]
    due: Option<String>,
    /// Its number in the maintenance system; '' empties it.
    #[arg(long, value_name = "NUMBER")]
    work_order: Option<String>,
    /// Such as the vendor's letter, or the measure that was taken; '' empties it. It is the column
    /// `note` of the work list.
    #[arg(long = "reason", alias = "note", value_name = "TEXT")]
    note: Option<String>,
    /// With `installed`: it becomes the device's declared version.
    #[arg(long, value_name = "VERSION", required_if_eq("state", "installed"))]
    new_version: Option<String>,
}

/// Which file.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The CSV or .xlsx file; `-` is standard input.
    file: PathBuf,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    dates: DateArguments,
    #[command(flatten)]
    read: ReadArguments,
}

#[derive(Serialize)]
struct PlanView<'a> {
    #[serde(flatten)]
    plan: &'a Plan,
    dry_run: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<Account>,
}

/// Changes all the devices, or none if one is refused.
pub(super) async fn set(
    client: &Client,
    format: Format,
    list: &WorkList,
    arguments: &SetArguments,
) -> Result<(), Failure> {
    let advisory = &arguments.advisory;
    let affected = list.items.iter().filter(|it| it.is_named(advisory));
    let affected: BTreeSet<_> = affected.map(|it| &*it.device).collect();
    let devices: Vec<_> = if arguments.all {
        affected.into_iter().collect()
    } else {
        arguments.device.iter().map(DeviceName::as_str).collect()
    };
    let answer = Answer {
        advisory: advisory.clone(),
        state: Some(arguments.state.clone()),
        due: arguments.due.clone(),
        work_order: arguments.work_order.clone(),
        note: arguments.note.clone(),
        new_version: arguments.new_version.clone(),
        ..Answer::default()
    };
    let plan = Plan::for_devices(list, &devices, &answer);
    let plan = &plan.map_err(|error| Failure::from(error).and("nothing was changed"))?;
    Box::pin(plan.store(client)).await?;
    print(
        format,
        &PlanView {
            plan,
            dry_run: false,
            account: None,
        },
    )
}

pub(super) async fn import(
    client: &Client,
    format: Format,
    list: &WorkList,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let invalid =
        |problem| Failure::new(Reason::INVALID_ARGUMENT, problem).of(arguments.file.display());
    let bytes = table_file::read(&arguments.file)?;
    let options = arguments.read.options();
    let order = arguments.dates.order();
    let (plan, account) =
        read_answers(list, &bytes, &options, order).map_err(|error| invalid(error.to_string()))?;
    let plan = &plan;
    let dry_run = arguments.dry_run;
    if !dry_run {
        let stored = Box::pin(plan.store(client)).await;
        stored.map_err(|it| Failure::from(it).and("the file can be imported again"))?;
    }
    print(
        format,
        &PlanView {
            plan,
            dry_run,
            account: Some(account),
        },
    )?;
    match plan.refused.len() as u64 {
        0 => Ok(()),
        count => Err(invalid(format!(
            "{} left out; correct the file, and import it again",
            counted(count, "row")
        ))),
    }
}

fn due(text: &str) -> Result<String, &'static str> {
    parse_day(text, None).map_err(|_| "write a day as YYYY-MM-DD")
}

impl Output for PlanView<'_> {
    fn text(&self) -> String {
        let plan = self.plan;
        let changes = plan.changes.iter().map(|change| {
            let it = &change.entry;
            let due = if it.due.is_empty() { "" } else { ", due " };
            let before = &change.before;
            let after = it.state.as_str();
            format!(
                "{} {}: {before} → {after}{due}{}",
                it.device, it.advisory, it.due
            )
        });
        let installations = plan.installations.iter();
        let installations = installations
            .map(|it| format!("{}: version {} → {}", it.device, it.before, it.version));
        let account = self.account.iter();
        let account: String = account
            .map(|account| table_file::account_text(account, |_| false))
            .collect();
        let lines = changes.chain(installations);
        let lines: String = lines
            .map(|it| format!("{}\n", visible_value(&it)))
            .collect();
        format!(
            "{lines}{} changed, {} installed, {} unchanged, {} refused{}\n{account}",
            grouped(plan.changes.len() as u64),
            grouped(plan.installations.len() as u64),
            grouped(plan.unchanged as u64),
            grouped(plan.refused.len() as u64),
            if self.dry_run {
                "; nothing was stored (--dry-run)"
            } else {
                ""
            }
        )
    }
}
