//! What a process reports of one disk, and the thresholds by which everybody judges it.

use std::fmt;

use serde::{Deserialize, Serialize};
use sys::disk::Space;

use super::history::{DAY_S, RECENT_S};
use crate::text::{counted, grouped, size};

/// The file system of a folder that a process writes to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReport {
    /// What the folder is for, such as `archive`. It is no path.
    pub folder: String,
    pub free_bytes: u64,
    /// 0 if there is no recent measurement.
    pub total_bytes: u64,
    pub free_inodes: u64,
    /// 0 if the number of files has no limit.
    pub total_inodes: u64,
    /// Until only the headroom is left. `None` if the disk was not seen to fill.
    pub time_left_s: Option<u64>,
    /// The length of the history behind that forecast; 0 if it is too short for one.
    pub observed_s: u64,
}

/// The state of a disk, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskLevel {
    Good,
    Unknown,
    /// Little space or time is left, and everything still works.
    Low,
    /// Writes are refused, or will be at any moment.
    Full,
}

impl DiskReport {
    #[must_use]
    pub fn level(&self) -> DiskLevel {
        let space = self.space();

        // An archive stops just above the headroom, and that has to count.
        let is_full = self.free_bytes < with_margin(space.headroom_bytes())
            || self.free_inodes < with_margin(space.headroom_inodes());

        if !self.is_measured() {
            DiskLevel::Unknown
        } else if is_full {
            DiskLevel::Full
        } else if self.lacks_space() || self.lacks_time() {
            DiskLevel::Low
        } else {
            DiskLevel::Good
        }
    }

    #[must_use]
    pub fn lacks_space(&self) -> bool {
        self.free_bytes < self.low_bytes() || self.free_inodes < self.low_inodes()
    }

    /// Whether it is full within two weeks. A short history may show a single copy or build.
    #[must_use]
    pub fn lacks_time(&self) -> bool {
        self.has_trend() && self.time_left_s.is_some_and(|left_s| left_s < LOW_TIME_S)
    }

    /// Whether its free space is so far above the threshold that a finding does not open again
    /// with the next write.
    #[must_use]
    pub fn has_ample_space(&self) -> bool {
        self.is_measured()
            && self.free_bytes >= with_margin(self.low_bytes())
            && self.free_inodes >= with_margin(self.low_inodes())
    }

    /// The same for its forecast. A process that has just started has no evidence of that.
    #[must_use]
    pub fn has_ample_time(&self) -> bool {
        let is_ample = |left_s| left_s >= with_margin(LOW_TIME_S);
        self.has_trend() && self.time_left_s.is_none_or(is_ample)
    }

    /// A sentence with the remedy, if it is low or full.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        (self.level() >= DiskLevel::Low).then(|| format!("{self}; {DISK_REMEDY}"))
    }

    /// Its metrics by name, each for the label `folder`. What is not known is NaN.
    #[must_use]
    pub fn gauges(&self) -> [(&'static str, f64); 6] {
        let known = |is_known: bool, value: f64| if is_known { value } else { f64::NAN };
        let measured = |value: u64| known(self.is_measured(), value as f64);
        let has_reached = |level| measured(u64::from(self.level() >= level));

        let free_inodes = known(self.total_inodes > 0, self.free_inodes as f64);
        let left_s = self
            .time_left_s
            .map_or(f64::INFINITY, |left_s| left_s as f64);
        [
            ("ward_disk_free_bytes", measured(self.free_bytes)),
            ("ward_disk_size_bytes", measured(self.total_bytes)),
            ("ward_disk_free_inodes", free_inodes),
            (
                "ward_disk_time_left_seconds",
                known(self.observed_s > 0, left_s),
            ),
            ("ward_disk_low", has_reached(DiskLevel::Low)),
            ("ward_disk_full", has_reached(DiskLevel::Full)),
        ]
    }

    fn is_measured(&self) -> bool {
        self.total_bytes > 0
    }

    fn has_trend(&self) -> bool {
        self.observed_s >= RECENT_S
    }

    fn low_bytes(&self) -> u64 {
        low_threshold(self.total_bytes, LOW_BYTES)
    }

    fn low_inodes(&self) -> u64 {
        low_threshold(self.total_inodes, LOW_INODES)
    }

    fn space(&self) -> Space {
        Space {
            free_bytes: self.free_bytes,
            total_bytes: self.total_bytes,
            free_inodes: self.free_inodes,
            total_inodes: self.total_inodes,
        }
    }

    fn forecast_text(&self) -> String {
        // The level ignores a short history, and the text must not contradict the level.
        if !self.has_trend() {
            return "days left not known yet".to_owned();
        }

        match self.time_left_s.map(|left_s| left_s / DAY_S) {
            None => "not filling".to_owned(),
            Some(0) => "less than 1 day left".to_owned(),
            Some(1_000..) => "more than 999 days left".to_owned(),
            Some(days) => format!("{} left", counted(days, "day")),
        }
    }
}

impl fmt::Display for DiskReport {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = self.level();
        write!(out, "{} disk", self.folder)?;
        match level {
            DiskLevel::Good => {}
            DiskLevel::Low => out.write_str(" is running out of space")?,
            DiskLevel::Full => out.write_str(" is nearly full")?,
            DiskLevel::Unknown => {
                return out.write_str(" is not measured: it is missing, read-only or hanging");
            }
        }

        let free = size(self.free_bytes);
        write!(out, ": {free} of {} free", size(self.total_bytes))?;
        if self.free_inodes < self.low_inodes() {
            let free = grouped(self.free_inodes);
            write!(
                out,
                ", {free} of {} inodes free",
                grouped(self.total_inodes)
            )?;
        }

        // A full disk has stopped filling, which would read as good news.
        if level != DiskLevel::Full {
            write!(out, ", {}", self.forecast_text())?;
        }
        Ok(())
    }
}

/// The `usual` amount, but between 3 and 20 % of the disk. A percentage alone would warn of large
/// disks that last for years.
fn low_threshold(total: u64, usual: u64) -> u64 {
    usual.clamp(total / 100 * 3, total / 5)
}

fn with_margin(threshold: u64) -> u64 {
    threshold + threshold / 4
}

/// What to do about a disk that is low or full.
pub const DISK_REMEDY: &str = "free some space, or enlarge the disk";

const LOW_BYTES: u64 = 2 << 30;
const LOW_INODES: u64 = 10_000;
const LOW_TIME_S: u64 = 14 * DAY_S;

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(free_mb: u64, total_mb: u64) -> DiskReport {
        DiskReport {
            folder: "archive".to_owned(),
            free_bytes: free_mb * 1_000_000,
            total_bytes: total_mb * 1_000_000,
            ..DiskReport::default()
        }
    }

    #[test]
    fn the_thresholds_suit_small_and_large_disks() {
        for (free_mb, total_mb, expected) in [
            (25, 100, DiskLevel::Good),
            (15, 100, DiskLevel::Low),
            (9, 100, DiskLevel::Full),
            (3_000, 60_000, DiskLevel::Good),
            (2_000, 60_000, DiskLevel::Low),
            (500_000, 10_000_000, DiskLevel::Good),
            (100_000, 10_000_000, DiskLevel::Low),
            (280, 10_000_000, DiskLevel::Full),
            (0, 0, DiskLevel::Unknown),
        ] {
            let report = disk(free_mb, total_mb);
            assert_eq!(report.level(), expected, "{report}");
        }
    }

    #[test]
    fn an_empty_disk_can_lack_inodes() {
        for (free_inodes, expected) in [(150, DiskLevel::Low), (0, DiskLevel::Full)] {
            let report = DiskReport {
                free_inodes,
                total_inodes: 1_000,
                ..disk(100, 100)
            };
            assert_eq!(report.level(), expected);
            assert!(report.warning().unwrap().contains("inodes free"));
        }
    }

    #[test]
    fn a_short_history_neither_warns_nor_reassures() {
        let report = |days: u64, observed_s| DiskReport {
            time_left_s: Some(days * DAY_S),
            observed_s,
            ..disk(50, 100)
        };

        assert!(report(13, 600).to_string().ends_with("not known yet"));
        assert_eq!(report(13, 600).level(), DiskLevel::Good);
        assert!(!report(100, 600).has_ample_time());

        assert!(report(13, RECENT_S).to_string().ends_with("13 days left"));
        assert_eq!(report(13, RECENT_S).level(), DiskLevel::Low);
        assert_eq!(report(14, RECENT_S).level(), DiskLevel::Good);
        assert!(report(100, RECENT_S).has_ample_time());
    }

    #[test]
    fn a_disk_that_is_not_measured_gives_no_good_news() {
        let report = disk(0, 0);
        assert!(report.gauges().iter().all(|(_, value)| value.is_nan()));
        assert!(!report.has_ample_space());
    }
}
