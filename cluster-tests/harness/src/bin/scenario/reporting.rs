//! What is printed of the reports of gateways.

use std::path::{Path, PathBuf};

use clap::{Subcommand, value_parser};
use cluster_harness::scenario::reporting::{captures, outage, programs};

#[derive(Subcommand)]
pub(super) enum Reporting {
    /// Packet captures replayed through the pair: each reported fact against tshark's field.
    Captures {
        /// A folder with .pcap or .pcapng files of HL7, DICOM or MQTT.
        folder: PathBuf,
    },
    /// Real programs as devices: their fingerprints, and whether a patient's name is reported.
    Fingerprints,
    /// The collector is away while gateways are killed; then an event log is restored from a copy.
    CollectorOutage {
        /// Messages, each followed by a kill of both gateways.
        #[arg(default_value_t = 7, value_parser = value_parser!(u8).range(2..))]
        days: u8,
    },
}

pub(super) fn run(ward: &Path, dir: &Path, scenario: Reporting) {
    match scenario {
        Reporting::Captures { folder } => print_captures(ward, dir, &folder),
        Reporting::Fingerprints => print_programs(ward, dir),
        Reporting::CollectorOutage { days } => print_outage(&outage::run(ward, dir, days.into())),
    }
}

fn print_captures(ward: &Path, dir: &Path, folder: &Path) {
    let Some(all) = captures::run(ward, dir, folder) else {
        return println!("skipped: {}", captures::TOOLS);
    };
    let mut equal = 0;
    let mut different = 0;
    for compared in &all {
        println!("{}", compared.name);
        for fact in compared.expected.union(&compared.reported) {
            let is_in = [&compared.expected, &compared.reported].map(|it| it.contains(fact));
            let (verdict, count) = match is_in {
                [true, true] => ("equal", &mut equal),
                [true, false] => ("ONLY TSHARK", &mut different),
                [false, _] => ("ONLY WARD", &mut different),
            };
            *count += 1;
            println!("  {verdict}: {fact}");
        }
    }
    println!(
        "{} connections: {equal} facts are equal, {different} are not",
        all.len()
    );
    assert_eq!(different, 0);
}

fn print_programs(ward: &Path, dir: &Path) {
    let Some(report) = programs::run(ward, dir) else {
        return println!("skipped: {}", programs::TOOLS);
    };
    for (device, fingerprint) in &report.fingerprints {
        println!("{device:12}{fingerprint}");
    }
    for it in &report.searched {
        println!(
            "{}: patient's name {}, control {}",
            it.name, it.has_canary, it.has_control
        );
    }
}

fn print_outage(report: &outage::Report) {
    let edge = &report.edge;
    println!(
        "flows, bytes sent, bytes received: {:?}; counted: {:?}",
        report.sent, report.counted
    );
    println!(
        "numbers 1 to {}: {} stored, {} lost (record {} was damaged); {} starts after a crash",
        edge.last_sequence, edge.records, edge.lost, report.damaged, report.crashes
    );
    for event in report.gaps.iter().chain(&report.restores) {
        println!("{}: {}", event.kind, event.message);
    }
}
