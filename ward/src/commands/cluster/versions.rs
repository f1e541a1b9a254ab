//! Which version each process runs, in `ward cluster status`.

use std::time::Duration;

use common::text::first_of;
use common::version::{ProgramReport, RESTART_REMEDY, by_program};
use kms_client::Client;

use super::collector_report::CollectorReport;

/// Asks the collector, which does not report to the nodes. `None` if the cluster names none.
pub(super) async fn of_collector(client: &Client) -> Option<ProgramReport> {
    CollectorReport::load(client, WAIT_MAX).await.program()
}

/// A paragraph with a line for each program, and the processes that run it.
pub(super) fn text(
    members: &[(String, ProgramReport)],
    collector: Option<&ProgramReport>,
) -> String {
    let mut processes = members.to_vec();
    processes.extend(collector.map(|program| ("collector".to_owned(), program.clone())));

    let mut text = String::from("\n");
    for (program, names) in by_program(processes) {
        // What is left of an upgrade is listed in full.
        let shown = if program.is_current() {
            CURRENT_NAMES_SHOWN
        } else {
            names.len()
        };
        text += &format!("{program}: {}\n", first_of(&names, shown));

        if program.is_replaced == Some(true) {
            text += &format!("  each still runs the former file: {RESTART_REMEDY}\n");
        }
    }
    text
}

const CURRENT_NAMES_SHOWN: usize = 10;
const WAIT_MAX: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use common::version::VERSION;

    use super::*;

    #[test]
    fn every_process_that_is_left_to_upgrade_is_named() {
        let listed = |is_replaced| {
            let program = ProgramReport::checked(Some(VERSION), Some(is_replaced));
            let boxes = (1..=200).map(|number| (format!("box-{number}"), program.clone()));
            text(&boxes.collect::<Vec<_>>(), Some(&ProgramReport::default()))
        };

        assert!(listed(false).starts_with("\nversion unknown: collector\n"));
        assert!(listed(false).ends_with("box-10 and 190 more\n"));
        assert!(listed(true).contains("box-200\n  each still runs the former file"));
    }
}
