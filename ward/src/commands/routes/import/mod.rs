//! `ward route import`: reads a file, compares it with the cluster, lets the cluster check the
//! changes, and stores all of them or none.

mod report;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use clap::Args;
use common::error::Error;
use common::text::counted;
use kms_client::Client;
use route_changes::contained::{self, Stage};
use route_changes::exposed;
use route_changes::import::{Plan, check, table};
use route_changes::rollout::Change;

use self::report::ImportView;
use super::enforce;
use crate::critical_devices::CriticalArguments;
use crate::error::Failure;
use crate::output::{Format, print, print_note};
use crate::rollout::{WaitArgument, roll_out};
use crate::table_file::{self, ReadArguments};

/// Which file.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The CSV or .xlsx file; - for standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Show what is new, what differs and what is wrong, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// End audit mode without 14 days in which the rules would have refused nothing.
    #[arg(long)]
    anyway: bool,
    #[command(flatten)]
    critical: CriticalArguments,
    #[command(flatten)]
    wait: WaitArgument,
    #[command(flatten)]
    read: ReadArguments,
}

/// Imports the file; fails if any row is wrong, also in a dry run.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let in_file = |error: Error| Failure::from(error).of(arguments.file.display());
    let bytes = table_file::read(&arguments.file)?;
    let (columns, sheet) = table(&bytes, &arguments.read.options()).map_err(in_file)?;
    if !columns.ignored.is_empty() {
        let ignored = columns.ignored.join(", ");
        print_note(format_args!("these columns are ignored: {ignored}"));
    }
    let before = &route_changes::lookup::list(client, None).await?;
    let mut plan = Plan::new(before, &columns, &sheet.rows);
    enforce::check_import(client, &mut plan, &arguments.critical, arguments.anyway).await?;
    let including = &arguments.critical.apply(client);
    let new_devices = check(including, &mut plan, arguments.dry_run).await?;
    warn_of_numbers(&new_devices);
    let errors = errors(&plan);
    if errors.is_some() || arguments.dry_run {
        print(format, &ImportView::new(&sheet, &plan, &new_devices, None))?;
        let warnings = contained::warnings(client, &plan.changes(), Stage::Planned).await;
        warnings.into_iter().for_each(print_note);
        let warnings = exposed::warnings(before, &plan.changes());
        warnings.into_iter().for_each(print_note);
        if errors.is_none() {
            print_note("nothing was changed: repeat it without --dry-run");
        }
        return errors.map(Error::invalid).map(in_file).map_or(Ok(()), Err);
    }
    let change = Change {
        before,
        device: None,
        changes: plan.changes(),
        unchanged: plan.unchanged(),
    };
    let rollout = roll_out(including, change, arguments.wait).await?;
    let view = ImportView::new(&sheet, &plan, &new_devices, Some(&rollout));
    print(format, &view)?;
    Ok(rollout.check()?)
}

/// The sentence for a plan with errors.
fn errors(plan: &Plan) -> Option<String> {
    let lines = plan.rows.iter().map(|row| (row.line, &row.errors));
    let in_rows =
        lines.flat_map(|(line, all)| all.iter().map(move |it| format!("line {line}: {it}")));
    let mut errors = in_rows.chain(plan.other_errors.iter().cloned());
    let first = errors.next()?;
    Some(match errors.count() as u64 {
        0 => format!("nothing was changed: {first}"),
        more => format!(
            "nothing was changed: {}, the first is {first}",
            counted(more + 1, "error")
        ),
    })
}

/// An id of digits is valid, but may be what a spreadsheet has left of another.
fn warn_of_numbers(new_devices: &[String]) {
    let is_number = |id: &&String| id.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(id) = new_devices.iter().find(is_number) {
        print_note(format_args!(
            "warning: check the ids that are numbers, such as {id}: spreadsheets drop leading \
             zeros, and store dates as numbers"
        ));
    }
}
