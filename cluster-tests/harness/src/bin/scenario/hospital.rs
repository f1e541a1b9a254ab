//! What is printed of a generated hospital.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, value_parser};
use cluster_harness::scenario::archive_size;
use cluster_harness::scenario::hospital::measure::{self, Figures};
use cluster_harness::scenario::hospital::{Case, Hospital, Size};
use cluster_harness::stack::Plan;

/// The time of a single list varies too much.
const DEVICE_LISTS: usize = 7;

#[derive(Args)]
pub(super) struct Arguments {
    /// Devices. A cluster has at most 10 000 routes, so further devices have none there.
    #[arg(default_value_t = 10_000, value_parser = value_parser!(u32).range(10..=100_000))]
    devices: u32,
    /// Days of history.
    #[arg(long, default_value_t = 365, value_parser = value_parser!(u64).range(2..=365))]
    days: u64,
    /// Fill the `ward up` that runs on this folder, instead of starting one.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Report the present only after the history of all edges, to time that alone.
    #[arg(long)]
    history_first: bool,
    /// Then measure for so long what the reports of the present cost the collector.
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(60..))]
    load: Option<u64>,
    /// Go on reporting until SIGINT or SIGTERM, for a look at the tool and the console.
    #[arg(long)]
    stay: bool,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: Arguments) {
    let own = dir.join("data");
    let stack = (arguments.data_dir.is_none()).then(|| Plan::new(ward, &own).nodes(1).start());
    let data_dir = arguments.data_dir.unwrap_or(own);
    let size = Size {
        devices: arguments.devices as usize,
        days: arguments.days,
        is_history_first: arguments.history_first,
    };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(Box::pin(async {
        let hospital = Hospital::generate(&data_dir, size).await;
        if let Some(seconds) = arguments.load {
            print_load(&hospital, &data_dir, seconds).await;
        }
        let figures = measure::run(&hospital, &data_dir).await;
        print(&hospital, size, &figures.expect("the collector answers"));
        for _ in 0..DEVICE_LISTS {
            let minimal = Box::pin(measure::minimal_device_list(&data_dir)).await;
            print_device_list(&Plan::new(ward, &data_dir), minimal.expect("both answer"));
        }
        if arguments.stay {
            let stop = sys::shutdown::requested(false);
            println!(
                "reporting until Ctrl-C: export WARD_HOME={}",
                data_dir.display()
            );
            stop.await.expect("signals can be handled");
        }
    }));
    if let Some(stack) = stack {
        stack.stop();
    }
}

async fn print_load(hospital: &Hospital, data_dir: &Path, seconds: u64) {
    // A minute after their start, the counters of the edges are spread over the minute.
    tokio::time::sleep(Duration::from_secs(60)).await;
    let load = measure::load(hospital, data_dir, seconds).await;
    let load = load.expect("the collector answers");
    println!(
        "the present, {seconds} s: {:.3} cores, {} records, reports at most {:.1?} old",
        load.cores, load.records, load.report_age_max
    );
}

fn print_device_list(plan: &Plan, minimal: Duration) {
    let list = archive_size::measure(plan, "device list", Duration::from_secs(300));
    let exit = list
        .exit_code
        .map_or_else(|| "ended".to_owned(), |code| format!("exit {code}"));
    println!(
        "ward device list: {:.2?}, at most {} MiB, {exit}; merely fetching: {minimal:.2?}",
        list.took,
        list.peak_kib / 1024
    );
}

fn print(hospital: &Hospital, size: Size, figures: &Figures) {
    let mb = |bytes: u64| bytes as f64 / 1e6;
    println!(
        "{} devices, {} conversations, {} days: reported in {:.1?}",
        figures.devices, figures.conversations, size.days, hospital.history_took
    );
    println!(
        "table of {:.1} MB: the first {:.1?}, then {:.1?}",
        mb(figures.table_bytes as u64),
        figures.first_table,
        figures.table
    );
    println!(
        "one device with {} points of counters: {:.1?}, at most {:.1?}",
        figures.points, figures.one_device, figures.one_device_max
    );
    println!(
        "resident {:.0} MB, at most {:.0} MB; disk {:.1} MB",
        mb(figures.resident_bytes),
        mb(figures.resident_bytes_max),
        mb(figures.disk_bytes)
    );
    for case in [Case::New, Case::Silent, Case::Refused, Case::Plaintext] {
        let ids = hospital.with_case(case);
        println!(
            "{case:?}: {} ({})",
            ids.len(),
            ids[..ids.len().min(3)].join(", ")
        );
    }
}
