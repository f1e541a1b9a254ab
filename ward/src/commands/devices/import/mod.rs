//! `ward device import`: reads a file, has its mapping confirmed, compares, and writes.

pub(super) mod file;
mod view;

use std::path::PathBuf;

use clap::Args;
use common::text::{counted_ungrouped, first_of};
use inventory::Snapshot;
use inventory::import::{self, Outcome, Overwrite, Plan};
use kms_client::Client;
use segments::care;

use self::file::{DeviceFile, MapArguments, unknown_values};
use self::view::ImportView;
use crate::backup_wait;
use crate::confirm;
use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_plain, print_warnings};
use crate::output::{Format, print};
use crate::table_file::{DateArguments, ReadArguments};

/// Which file, and how it is read.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The CSV or .xlsx file; - for standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Show what is new, what differs and what is unreadable, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    map: MapArguments,
    #[command(flatten)]
    dates: DateArguments,
    /// Take the proposed mapping, and ask nothing about unknown values.
    #[arg(long)]
    yes: bool,
    /// Do not enrol the devices of rows that match none.
    ///
    /// Otherwise a row without a device id gets one from its asset number, serial or MAC address.
    #[arg(long)]
    no_enroll: bool,
    /// Also take a software version that is older than the device's, or cannot be compared with it.
    ///
    /// Also needed for a version with a remark, for two versions, and for one that looks like a
    /// date or grows implausibly. 2.1 never replaces 2.10; use `ward device edit`.
    #[arg(long)]
    any_version: bool,
    /// Also take a serial or criticality that contradicts the device's, even for life support.
    #[arg(long)]
    overwrite: bool,
    /// Take the list's lower criticality for this device of life support; may be repeated.
    #[arg(long, value_name = "DEVICE")]
    lower: Vec<String>,
    #[command(flatten)]
    read: ReadArguments,
}

/// Imports the readable rows; fails afterwards if there are others.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let mut file = DeviceFile::read(
        client,
        &arguments.file,
        &arguments.map,
        &arguments.read,
        &arguments.dates,
    )
    .await?;
    if !arguments.dry_run && !arguments.yes {
        confirm_mapping(&mut file)?;
    }

    let list = file.list()?;
    let (declared, observed) = Snapshot::load_halves(client).await?;
    let snapshot = Snapshot::join(&declared, &observed);
    print_notices(&snapshot.notices, Format::Json);
    file.mapped.check_readable(&declared)?;
    let overwrite = Overwrite {
        version: arguments.any_version,
        identity: arguments.overwrite,
        lower: &arguments.lower,
    };
    let mut plan = Plan::new(&snapshot, &list.records, overwrite);
    drop(snapshot);
    let mut written = Ok(());
    if !arguments.dry_run {
        if let Err(error) = file.mapped.store_mapping(client).await {
            print_plain(format!("the mapping is not kept: {error}"));
        }
        print_warnings(care::guard_import(client, &plan, !arguments.no_enroll).await?);
        written = import::apply(client, &declared, &mut plan, !arguments.no_enroll).await;
        if !arguments.no_enroll && plan.with(Outcome::New).count() > 0 {
            backup_wait::warn_if_failing(client).await;
        }
    }
    let account = list.account(&plan, !arguments.no_enroll);
    let unknown_values = unknown_values(&list);
    let mapping = file.mapped.mapping.clone();
    // The text of a large plan needs as much memory as these.
    drop(list);
    drop((file, declared, observed));
    let view = ImportView::new(
        &plan,
        &mapping,
        account,
        unknown_values,
        arguments.dry_run,
        !arguments.no_enroll,
    );
    print(format, &view)?;
    warn_of_life_support(&plan);

    let again = "the import is incomplete, and can be repeated";
    written.map_err(|error| Failure::from(error).of(again))?;
    if !arguments.dry_run {
        check_complete(&plan, !arguments.no_enroll)?;
    }

    check_any_device(&plan)
}

/// Asks about new columns and unknown values. A script is not asked, and must confirm the columns.
fn confirm_mapping(file: &mut DeviceFile) -> Result<(), Failure> {
    if confirm::is_at_terminal() {
        if !file.mapped.is_confirmed {
            file.confirm()?;
        }
        return file.request_meanings();
    }

    if !file.mapped.is_confirmed {
        let sentence = "nothing was changed: the mapping above is only a proposal; take it with \
                        --yes, or correct it with --map 'COLUMN=FIELD'";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }

    Ok(())
}

fn warn_of_life_support(plan: &Plan) {
    let ids: Vec<_> = plan.not_lowered().collect();

    if !ids.is_empty() {
        print_plain(format!(
            "warning: the list's lower criticality is not taken for {}: correct the list, or name \
             each device that is not life support with --lower DEVICE",
            first_of(&ids, 10)
        ));
    }
}

/// Fails if a row or a cell was left out.
fn check_complete(plan: &Plan, enroll: bool) -> Result<(), Failure> {
    let taken = plan
        .rows
        .iter()
        .filter(|row| enroll || row.outcome != Outcome::New);
    let counts = [
        (plan.with(Outcome::Unreadable).count(), "unreadable row"),
        (taken.map(|row| row.left_out.len()).sum(), "cell"),
    ];

    let parts: Vec<_> = counts
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, noun)| counted_ungrouped(count, noun))
        .collect();
    if parts.is_empty() {
        return Ok(());
    }

    let parts = parts.join(" and ");
    let sentence = format!("left out: {parts}; see the reasons above, and import the file again");
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// Fails for a list of which no row can be used.
pub(super) fn check_any_device(plan: &Plan) -> Result<(), Failure> {
    if plan
        .rows
        .iter()
        .all(|row| matches!(row.outcome, Outcome::Unreadable | Outcome::Skipped))
    {
        let sentence = "no row of the file can be used; see the reason for each above";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(())
}
