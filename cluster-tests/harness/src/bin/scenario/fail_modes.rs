//! What is printed of fail modes.

use std::path::Path;

use cluster_harness::scenario::fail_modes::{Cause, run};

pub(super) fn print(ward: &Path, dir: &Path) {
    let Some(rows) = run(ward, dir, &Cause::ALL) else {
        return;
    };
    println!(
        "{:<20} {:<6} {:<20} {:<20} {:>9}  {:<13} {:>6}  alarm",
        "outage", "device", "live connection", "new connection", "archived", "gap", "served"
    );
    for row in rows {
        let (got, archived) = row.messages;
        let gaps: Vec<_> = row.gaps.into_iter().collect();
        println!(
            "{:<20} {:<6} {:<20} {:<20} {:>9}  {:<13} {:>4.1} s  {} {}",
            row.cause.to_string(),
            row.device,
            row.live,
            row.new,
            format!("{archived} of {got}"),
            gaps.join(", "),
            row.recovered_after.as_secs_f64(),
            row.alarm.0,
            row.alarm.1,
        );
    }
}
