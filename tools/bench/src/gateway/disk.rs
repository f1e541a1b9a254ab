//! What the archive's disk can do in the same run, which limits the goals of Ward as installed.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use cluster_harness::statistics::median;
use tokio::runtime::Runtime;

/// The figures of one round, or the medians of all.
#[derive(Clone, Copy)]
pub struct Disk {
    /// Bulk that is written and synced.
    pub gbit: f64,
    /// The median time to append a small record and sync it.
    pub sync_us: f64,
}

impl Disk {
    /// Measures the disk of `dir`; its rate with `bin/minimal_archive.rs`.
    ///
    /// # Errors
    /// When that program is not built, or `dir` cannot be written.
    pub fn measure(runtime: &Runtime, dir: &Path) -> io::Result<Self> {
        let mut append = crate::kms::disk::caller(dir).map_err(io::Error::other)?;
        let mut syncs_us = Vec::new();
        for _ in 0..SYNCS {
            let begun = sys::clock::monotonic();
            runtime.block_on(append()).map_err(io::Error::other)?;
            syncs_us.push(begun.elapsed().as_secs_f64() * 1e6);
        }
        let mut command = Command::new(std::env::current_exe()?.with_file_name("minimal_archive"));
        command.arg("--disk").arg(dir).stderr(Stdio::inherit());
        let printed = command.output().map(|it| it.stdout).unwrap_or_default();
        let gbit = String::from_utf8_lossy(&printed).trim().parse::<f64>();
        let failed = |_| io::Error::other(format!("{command:?} failed, or is not built"));
        Ok(Self {
            gbit: gbit.map_err(failed)?,
            sync_us: median(syncs_us.into_iter()),
        })
    }

    /// The medians; not numbers where no round measured the disk.
    pub fn medians(rounds: &[Self]) -> Self {
        Self {
            gbit: median(rounds.iter().map(|it| it.gbit)),
            sync_us: median(rounds.iter().map(|it| it.sync_us)),
        }
    }
}

const SYNCS: usize = 500;
