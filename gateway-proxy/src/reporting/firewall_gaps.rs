//! Logs the periods without firewall rules, which another process has noted, as events.

use std::io;
use std::path::PathBuf;

use collector_api::v1::{self, record::Event};
use serde::{Deserialize, Serialize};

use super::observation::QUEUE_FULL;
use crate::firewall::{FirewallGap, GapLog, WatchedFile, read_json};

pub(super) struct FirewallGaps {
    state_dir: PathBuf,
    file: WatchedFile,
    has_news: bool,
    /// For a disk that does not take the saved one.
    cursor: Cursor,
}

/// How many gaps of which log are events already.
#[derive(Clone, Copy, Default, Deserialize, Serialize)]
struct Cursor {
    created_ms: u64,
    count: u64,
}

impl FirewallGaps {
    pub(super) fn new(state_dir: PathBuf) -> Self {
        Self {
            file: WatchedFile::new(GapLog::path(&state_dir)),
            state_dir,
            has_news: false,
            cursor: Cursor::default(),
        }
    }

    /// Passes the new ones to `append`. A crash may repeat them, and loses none.
    pub(super) fn log(&mut self, append: impl FnOnce(Vec<v1::Record>)) {
        if self.file.has_changed() || self.has_news {
            self.has_news = self.try_log(append).is_err();
        }
    }

    fn try_log(&mut self, append: impl FnOnce(Vec<v1::Record>)) -> io::Result<()> {
        // After an upgrade, a predecessor runs next to this process.
        let path = self.state_dir.join("firewall-gaps-reported.json");
        let lock = std::fs::File::create(path.with_extension("lock"))?;
        lock.try_lock()?;
        let log = GapLog::load_or_new(&self.state_dir);

        let cursors = [self.cursor, read_json(&path).unwrap_or_default()];
        let of_log = cursors.iter().filter(|it| it.created_ms == log.created_ms);
        let reported = of_log.map(|cursor| cursor.count).max().unwrap_or(0);
        if reported >= log.count {
            return Ok(());
        }

        append(records(&log, log.count - reported));
        self.cursor = Cursor {
            created_ms: log.created_ms,
            count: log.count,
        };
        sys::file::write_atomic(&path, &serde_json::to_vec(&self.cursor)?, 0o600)
    }
}

/// For the last `count` gaps.
fn records(log: &GapLog, count: u64) -> Vec<v1::Record> {
    let stored = log.latest.len() as u64;
    let new = log
        .latest
        .iter()
        .skip(stored.saturating_sub(count) as usize);
    let mut records: Vec<_> = new.map(|it| record(it.ended_ms, event(it))).collect();

    if count > stored {
        let lost = v1::EventsLost {
            count: count - stored,
            reason: QUEUE_FULL.to_owned(),
            ..v1::EventsLost::default()
        };
        records.push(record(sys::clock::wall_ms(), Event::EventsLost(lost)));
    }
    records
}

fn event(gap: &FirewallGap) -> Event {
    Event::FirewallGap(v1::FirewallGap {
        duration_ms: gap.duration_ms,
        upper_bound: gap.is_upper_bound,
        missing: gap.missing_names(),
        failed_closed: gap.failed_closed,
    })
}

fn record(time_ms: u64, event: Event) -> v1::Record {
    v1::Record {
        time_ms,
        event: Some(event),
        ..v1::Record::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_gap_is_logged_once_across_restarts_or_counted_as_lost() {
        let dir = tempfile::tempdir().unwrap();
        let logged_after = |log: &mut GapLog, count: u64| {
            for ended_ms in 0..count {
                log.push(FirewallGap {
                    ended_ms,
                    ..FirewallGap::default()
                });
            }
            log.save(dir.path()).unwrap();

            let mut logged = Vec::new();
            FirewallGaps::new(dir.path().to_owned()).log(|records| logged = records);
            logged
        };

        let mut log = GapLog::load_or_new(dir.path());
        for count in [100, 0, 2] {
            let logged = logged_after(&mut log, count);
            assert!(logged.iter().map(|record| record.time_ms).eq(0..count));
        }

        let mut logged = logged_after(&mut log, 1_000);
        let Some(Event::EventsLost(lost)) = logged.pop().unwrap().event else {
            panic!("no loss is named");
        };
        assert_eq!(lost.count + logged.len() as u64, 1_000);

        assert_eq!(
            logged_after(&mut GapLog::default(), 1).len(),
            1,
            "a new log"
        );
    }
}
