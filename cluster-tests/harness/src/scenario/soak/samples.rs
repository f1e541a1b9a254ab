//! Samples the processes and latencies of a soak, and judges the slope of each series.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Pid;

use crate::process::usage;
use crate::stack::Stack;
use crate::statistics::{percentile, slope};

pub(super) struct Sampler {
    /// The ids are those of the start: `ward up` restarts a process, which would hide its leak.
    processes: Vec<(String, Pid)>,
    memory: Memory,
    data_dir: PathBuf,
    /// Those since the last sample, by load.
    latencies: BTreeMap<&'static str, Vec<Duration>>,
    points: BTreeMap<(&'static str, String), Vec<(f64, f64)>>,
    csv: File,
}

/// Which memory of a process is sampled.
#[derive(Clone, Copy)]
pub(super) enum Memory {
    Resident,
    Anonymous,
}

/// One measure of one process or load.
pub(super) struct Series {
    pub(super) measure: &'static str,
    pub(super) subject: String,
    /// Seconds since the start, and the value; not a number where it could not be read.
    pub(super) points: Vec<(f64, f64)>,
}

/// How a slope compares with its bound, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Growth {
    WithinBound,
    Unknown,
    BeyondBound,
}

impl Sampler {
    pub(super) fn new(stack: &Stack, memory: Memory, out: &Path) -> Self {
        let csv = fs::create_dir_all(out).and_then(|()| File::create(out.join("samples.csv")));
        let mut csv = csv.unwrap_or_else(|error| panic!("{}: {error}", out.display()));
        writeln!(csv, "seconds,measure,subject,value").expect("space for the samples");
        let with_pid = |name: String| (name.clone(), stack.pid(&name));
        Self {
            processes: stack.processes().into_iter().map(with_pid).collect(),
            memory,
            data_dir: stack.dir().to_owned(),
            latencies: BTreeMap::new(),
            points: BTreeMap::new(),
            csv,
        }
    }

    /// Samples these processes too.
    pub(super) fn include(&mut self, processes: impl IntoIterator<Item = (String, Pid)>) {
        self.processes.extend(processes);
    }

    pub(super) fn record(&mut self, load: &'static str, latency: Duration) {
        self.latencies.entry(load).or_default().push(latency);
    }

    pub(super) fn sample(&mut self, now: Duration) {
        for (name, pid) in self.processes.clone() {
            let measures = measure_process(pid, self.memory, &self.data_dir.join(&name));
            let measures = measures.unwrap_or_else(|| panic!("{name} ended after {now:.0?}"));
            for (measure, value) in measures {
                self.add(now, measure, &name, value);
            }
        }
        for (load, mut latencies) in std::mem::take(&mut self.latencies) {
            latencies.sort();
            for (measure, percent) in [("p50_ms", 50), ("p99_ms", 99)] {
                let latency = percentile(&latencies, percent).expect("one was recorded");
                self.add(now, measure, load, latency.as_secs_f64() * 1e3);
            }
        }
    }

    /// All series, sorted by measure.
    pub(super) fn into_series(self) -> Vec<Series> {
        let all = self.points.into_iter();
        all.map(|((measure, subject), points)| Series {
            measure,
            subject,
            points,
        })
        .collect()
    }

    fn add(&mut self, now: Duration, measure: &'static str, subject: &str, value: f64) {
        let seconds = now.as_secs_f64();
        let line = format!("{seconds:.1},{measure},{subject},{value:.3}\n");
        self.csv
            .write_all(line.as_bytes())
            .expect("space for the samples");
        let points = self.points.entry((measure, subject.to_owned()));
        points.or_default().push((seconds, value));
    }
}

impl Series {
    /// `None` where the measure has no bound.
    pub(super) fn growth(&self) -> Option<Growth> {
        let bound = self.bound_per_hour()?;
        Some(match self.slope_per_hour() {
            Some(per_hour) if per_hour <= bound => Growth::WithinBound,
            Some(_) => Growth::BeyondBound,
            None => Growth::Unknown,
        })
    }

    fn bound_per_hour(&self) -> Option<f64> {
        let found = BOUNDS_PER_HOUR.iter().find(|it| it.0 == self.measure);
        found.map(|(_, bound)| *bound)
    }

    /// After the warm-up; `None` where the run is too short.
    fn slope_per_hour(&self) -> Option<f64> {
        let first = self
            .points
            .partition_point(|(seconds, _)| *seconds < WARM_UP.as_secs_f64());
        let points = &self.points[first..];
        let (last, _) = points.last()?;
        if *last < RUN_MIN.as_secs_f64() || points.len() < POINTS_MIN {
            return None;
        }
        Some(slope(points)? * 3600.0)
    }
}

impl fmt::Display for Series {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.points.last().map_or(f64::NAN, |(_, value)| *value);
        write!(out, "{:<14}{:<19}{last:>10.2}", self.measure, self.subject)?;
        match self.slope_per_hour() {
            Some(per_hour) => write!(out, "{per_hour:>+12.2}")?,
            None => write!(out, "{:>12}", "unknown")?,
        }
        match self.bound_per_hour().zip(self.growth()) {
            Some((bound, growth)) => write!(out, "  at most {bound}: {growth}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::WithinBound => "within the bound",
            Self::Unknown => "unknown",
            Self::BeyondBound => "BEYOND THE BOUND",
        })
    }
}

/// `None` when the process has ended.
fn measure_process(pid: Pid, memory: Memory, folder: &Path) -> Option<[(&'static str, f64); 5]> {
    let count = |what: &str| Some(fs::read_dir(format!("/proc/{pid}/{what}")).ok()?.count() as f64);
    let (measure, bytes) = match memory {
        Memory::Resident => (MEMORY, usage::resident_bytes(pid)?),
        Memory::Anonymous => (ANONYMOUS, usage::anonymous_bytes(pid)?),
    };

    Some([
        (measure, bytes as f64 / MIB),
        // Only root can list those of a process that is not dumpable.
        (DESCRIPTORS, count("fd").unwrap_or(f64::NAN)),
        ("threads", count("task")?),
        ("disk_mib", usage::disk_bytes(folder) as f64 / MIB),
        ("cpu_seconds", usage::cpu_time(&[pid]).as_secs_f64()),
    ])
}

/// The slopes of a shorter run are unknown.
pub const RUN_MIN: Duration = Duration::from_mins(30);
/// Caches and pools fill meanwhile.
const WARM_UP: Duration = Duration::from_mins(10);
const POINTS_MIN: usize = 10;
/// For each process. They are about 120 bytes a message, and a descriptor for every third rotation
/// of the root key. Anonymous memory has room for the index of the Raft log, and the allocator.
const BOUNDS_PER_HOUR: [(&str, f64); 3] = [(MEMORY, 8.0), (DESCRIPTORS, 2.0), (ANONYMOUS, 1.5)];
const ANONYMOUS: &str = "anonymous_mib";
const MEMORY: &str = "memory_mib";
const DESCRIPTORS: &str = "descriptors";
const MIB: f64 = 1_048_576.0;

#[cfg(test)]
mod tests {
    use super::*;

    fn growth(measure: &'static str, minutes: u32, value: fn(f64) -> f64) -> Option<Growth> {
        let points = (0..=minutes)
            .map(f64::from)
            .map(|it| (it * 60.0, value(it)));
        let series = Series {
            measure,
            subject: "core".to_owned(),
            points: points.collect(),
        };
        series.growth()
    }

    #[test]
    fn growth_is_judged_after_the_warm_up_of_a_run_that_is_long_enough() {
        let within = Some(Growth::WithinBound);
        let beyond = Some(Growth::BeyondBound);
        assert_eq!(growth(MEMORY, 120, |minute| minute * 7.0 / 60.0), within);
        assert_eq!(growth(MEMORY, 120, |minute| minute * 9.0 / 60.0), beyond);
        assert_eq!(growth(ANONYMOUS, 60, |minute| minute * 2.0 / 60.0), beyond);
        assert_eq!(growth(MEMORY, 30, |minute| minute.min(10.0) * 50.0), within);
        assert_eq!(
            growth(DESCRIPTORS, 120, |minute| (minute / 10.0).floor()),
            beyond
        );
        assert_eq!(growth(MEMORY, 29, |_| 1.0), Some(Growth::Unknown));
        assert_eq!(
            growth(DESCRIPTORS, 120, |_| f64::NAN),
            Some(Growth::Unknown)
        );
        assert_eq!(growth("disk_mib", 120, |minute| minute), None);
    }
}
