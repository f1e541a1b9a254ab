//! Reads a file of routes, compares it with the cluster, and lets the cluster check the changes.

mod columns;
mod plan;

use common::error::Error;
use kms_client::Client;
use routes::{CHANGE_ENTRIES_MAX, ROUTES_MAX};
use spreadsheet::{Options, Origin, Sheet};

pub use self::columns::Columns;
use self::columns::HEADER;
pub use self::plan::{Comparison, LEFT_OUT, Plan, PlannedRow};

/// Finds the table of routes in a file.
pub fn table(bytes: &[u8], options: &Options) -> Result<(Columns, Sheet), Error> {
    let invalid = |error: spreadsheet::Error| {
        if matches!(error, spreadsheet::Error::TooManyRows { .. }) {
            return Error::invalid(format!(
                "{error}; one import may have {CHANGE_ENTRIES_MAX} changes, and a cluster \
                 {ROUTES_MAX} routes"
            ));
        }
        Error::invalid(error.to_string())
    };
    let sheet = Sheet::read(bytes, options, Origin::Ward, &Columns::is_known, ROWS_MAX);
    let mut sheet = sheet
        .map_err(invalid)?
        .ok_or_else(|| Error::invalid(format!("no line names the columns: {HEADER}")))?;
    let columns = Columns::of(&sheet.header)?;
    sheet.check_not_empty().map_err(invalid)?;
    let now_ms = sys::clock::wall_ms();
    sheet.skip(|header, row| inventory::import::disposal(header, row, now_ms));
    if sheet.rows.is_empty() {
        return Err(Error::invalid(
            "the status of every row says that its device is disposed",
        ));
    }
    Ok((columns, sheet))
}

/// Adds what the cluster would refuse to the plan; returns the devices that it would enrol.
pub async fn check(
    client: &Client,
    plan: &mut Plan,
    is_dry_run: bool,
) -> Result<Vec<String>, Error> {
    if plan.changes().move_devices {
        plan.refuse_hidden_moves(&client.list_devices().await?);
    }
    let changes = plan.changes();
    match changes.routes.len() + changes.services.len() {
        0 => Ok(Vec::new()),
        1..=CHANGE_ENTRIES_MAX => {
            let (mut checked, denied) = client.check_routes_with_denials(&changes).await?;
            // A real attempt goes to the cluster, which refuses and audits it.
            if is_dry_run {
                checked.errors.extend(denied);
            }
            plan.add_errors(checked.errors);
            Ok(checked.new_devices)
        }
        count => Err(Error::invalid(format!(
            "the file has {count} changes, and one import may have {CHANGE_ENTRIES_MAX}: split it"
        ))),
    }
}

/// All routes of a cluster, and as many rows that are repeated, disposed or no data.
const ROWS_MAX: usize = 2 * ROUTES_MAX;
