//! Prints time and memory of the commands that read a large archive and a long audit log, or
//! the disk space of an object.

use std::path::Path;
use std::time::Duration;

use clap::{Args, value_parser};
use cluster_harness::scenario::archive_disk;
use cluster_harness::scenario::archive_size::{self, Size};

#[derive(Args)]
pub(super) struct Arguments {
    /// Objects, each an HL7 message.
    #[arg(default_value_t = 100_000)]
    objects: usize,
    /// Bytes that are added to each message.
    #[arg(long, default_value_t = 100)]
    padding: usize,
    /// Devices that send in turns.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u16).range(1..=500))]
    devices: u16,
    /// Days of hourly audit files.
    #[arg(long, default_value_t = 36)]
    audit_days: u64,
    /// Seconds after which a command is ended.
    #[arg(long, default_value_t = 600)]
    timeout: u64,
    /// Measure the disk space of an object instead: each device sends once a minute for so long.
    #[arg(long, value_parser = value_parser!(u16).range(1..))]
    #[arg(conflicts_with_all = ["objects", "audit_days", "timeout"])]
    disk_minutes: Option<u16>,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let size = Size {
        objects: arguments.objects,
        padding_bytes: arguments.padding,
        devices: arguments.devices.into(),
        audit_hours: arguments.audit_days * 24,
        timeout: Duration::from_secs(arguments.timeout),
    };
    if let Some(minutes) = arguments.disk_minutes {
        println!("{}", archive_disk::run(ward, dir, size, minutes.into()));
        return;
    }

    println!(" seconds  peak MiB   exit  command");
    archive_size::run(ward, dir, size, |measured| {
        let exit = measured
            .exit_code
            .map_or_else(|| "ended".to_owned(), |code| code.to_string());
        println!(
            "{:>8.2}  {:>8}  {exit:>5}  {}",
            measured.took.as_secs_f64(),
            measured.peak_kib / 1024,
            measured.name
        );
    });
}
