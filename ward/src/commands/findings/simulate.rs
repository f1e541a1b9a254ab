//! `ward finding simulate`.

use std::path::PathBuf;

use alarms::volume::{SimulatedAlarm, simulate};
use clap::Args;
use common::text::counted;
use serde::Serialize;

use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};
use crate::table_file::{self, ReadArguments};
use crate::text::Table;

/// Which traffic.
#[derive(Args, Debug)]
pub(crate) struct SimulateArguments {
    /// A table with the columns time, device, service, flows, bytes_sent and bytes_received, or -
    /// for standard input. Each row is added to the hour of its time, which is RFC 3339.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    read: ReadArguments,
}

pub(super) fn run(format: Format, arguments: &SimulateArguments) -> Result<(), Failure> {
    let invalid = |sentence: String| {
        let sentence = format!("{}: {sentence}", arguments.file.display());
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    };
    let bytes = table_file::read(&arguments.file)?;
    let simulation = simulate(&bytes, &arguments.read.options());
    let simulation = simulation.map_err(|error| invalid(error.to_string()))?;
    print(format, &Alarms(simulation.alarms))?;
    let account = simulation.account;
    if format == Format::Text || !account.rows.is_empty() {
        let text = table_file::account_text(&account, |_| false);
        text.lines().for_each(print_note);
    }
    if simulation.compared_rows == 0 {
        print_note("No row was compared: that needs traffic on 7 of the 28 days before it.");
    }
    if account.refused > 0 {
        let rows = counted(account.refused as u64, "row");
        return Err(invalid(format!(
            "{rows} did not count: correct the lines above"
        )));
    }
    Ok(())
}

#[derive(Serialize)]
#[serde(transparent)]
struct Alarms(Vec<SimulatedAlarm>);

impl Output for Alarms {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return "No alarms.\n".to_owned();
        }
        let mut table = Table::new(&["TIME", "ALARM"]);
        for alarm in &self.0 {
            let sentence = alarm.excess.sentence(&alarm.device, &alarm.service);
            table.row([alarm.time.clone(), sentence]);
        }
        table.text()
    }
}
