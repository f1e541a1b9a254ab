//! Prints how soon each fault of a device is noticed.

use std::path::Path;

use cluster_harness::scenario::outages;

pub(super) fn run(ward: &Path, dir: &Path, faults: &[String]) {
    let names: Vec<_> = faults.iter().map(String::as_str).collect();
    let mut missed = Vec::new();
    let finished = outages::run(ward, dir, &names, |outcome| {
        let name = outcome.name;
        let diagnosis = outcome.diagnosis.replace('\n', " ");
        if let Some(time) = outcome.noticed_after {
            println!("{name}: {} s: {diagnosis}", time.as_secs());
        } else {
            println!("{name}: MISSED, well by {:?}: {diagnosis}", outcome.well);
            missed.push(name);
        }
    });
    finished.expect("faketime is installed");
    assert!(missed.is_empty(), "missed: {missed:?}");
}
