//! The time by which nodes, gateways and the collector delete: the wall clock, without the jumps
//! that neither the monotonic clock nor an operator has confirmed (ADR 0066).

mod reading;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::reading::{ClockReading, Interval, TOLERANCE_MS};

/// The name of the document of the kind `clock` that has an operator's last confirmation. Its body
/// is a decimal number of milliseconds since 1970-01-01 UTC.
pub const CONFIRMATION: &str = "confirmed";

/// The end of a sentence that says what is postponed.
pub const UNCONFIRMED: &str = "a clock has jumped or a host was off; if the clocks are right now, \
                               run `ward cluster confirm-time`";

/// The wall clock of this process, with its jumps. Clones share them.
#[derive(Clone, Debug)]
pub struct ConfirmedClock {
    path: PathBuf,
    history: Arc<Mutex<History>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct History {
    boot_id: String,
    /// `CLOCK_BOOTTIME` at the time of `reading`.
    boottime_ms: u64,
    /// The confirmation that was applied last.
    confirmed_ms: u64,
    /// Its time has followed `CLOCK_BOOTTIME` since the last jump, so small steps add up to one.
    reading: ClockReading,
}

impl ConfirmedClock {
    /// Continues with the file in `dir`. Without a readable one, the time is confirmed up to
    /// `newest_ms`, the newest date in the caller's data, or wholly if it has no data.
    #[must_use]
    pub fn open(dir: &Path, newest_ms: Option<u64>) -> Self {
        Self::open_with(dir, || newest_ms)
    }

    /// As [`open`](Self::open), but reads the caller's data only without a readable file.
    #[must_use]
    pub fn open_with(dir: &Path, newest_ms: impl FnOnce() -> Option<u64>) -> Self {
        let path = dir.join(FILE);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let mut history = toml::from_str(&text).unwrap_or_else(|_| History {
            boot_id: sys::clock::boot_id(),
            boottime_ms: boottime_ms(),
            confirmed_ms: 0,
            reading: ClockReading::first(sys::clock::wall_ms(), newest_ms()),
        });
        history.restart(sys::clock::boot_id(), boottime_ms());
        let history = Arc::new(Mutex::new(history));
        Self { path, history }
    }

    /// Whether a process has run such a clock in `dir`.
    #[must_use]
    pub fn is_stored_in(dir: &Path) -> bool {
        dir.join(FILE).exists()
    }

    #[must_use]
    pub fn read(&self) -> ClockReading {
        self.history().observe(sys::clock::wall_ms(), boottime_ms())
    }

    /// Applies an operator's statement that it is at least `time_ms`, once; 0 is no statement.
    pub fn confirm(&self, time_ms: u64) {
        let mut history = self.history();
        history.observe(sys::clock::wall_ms(), boottime_ms());
        history.confirm(time_ms);
    }

    /// Looks for jumps and writes the file, for as long as the process runs.
    pub async fn run(&self, on_error: impl Fn(io::Error)) -> Infallible {
        let mut saved = Vec::new();
        let mut due = sys::clock::monotonic();
        loop {
            let former = self.read().former;
            let now = sys::clock::monotonic();
            if now >= due || former != saved {
                (saved, due) = (former, now + SAVE_INTERVAL);
                let clock = self.clone();
                if let Ok(Err(error)) = tokio::task::spawn_blocking(move || clock.save()).await {
                    on_error(error);
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    fn save(&self) -> io::Result<()> {
        let text = toml::to_string(&*self.history()).map_err(io::Error::other)?;
        sys::file::write_atomic(&self.path, text.as_bytes(), 0o600)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl History {
    /// Another boot confirms no time: it may be that of another host, which ran all along.
    fn restart(&mut self, boot_id: String, boottime_ms: u64) {
        if boot_id.is_empty() || boot_id != self.boot_id {
            (self.boot_id, self.boottime_ms) = (boot_id, boottime_ms);
        }
    }

    fn observe(&mut self, wall_ms: u64, boottime_ms: u64) -> ClockReading {
        let elapsed_ms = boottime_ms.saturating_sub(self.boottime_ms);
        self.boottime_ms = boottime_ms;
        self.reading.now_ms = self.reading.now_ms.saturating_add(elapsed_ms);
        if wall_ms.abs_diff(self.reading.now_ms) > STEP_MAX_MS {
            self.reading.jump(wall_ms);
        }
        ClockReading {
            now_ms: wall_ms,
            ..self.reading.clone()
        }
    }

    /// Only once, so that a mistaken confirmation does not cover a later jump.
    fn confirm(&mut self, time_ms: u64) {
        if time_ms != 0 && time_ms != self.confirmed_ms {
            self.confirmed_ms = time_ms.min(i64::MAX.cast_unsigned());
            self.reading.confirm(time_ms);
        }
    }
}

fn boottime_ms() -> u64 {
    u64::try_from(sys::clock::boottime().as_millis()).unwrap_or(u64::MAX)
}

const FILE: &str = "confirmed-time.toml";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most running time that a restart of the host loses.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);
/// A greater difference between the two clocks is a jump.
const STEP_MAX_MS: u64 = 5_000;
