//! Logs what is missing in the archive: a line for each gap, up to so many a minute. The archive
//! itself lists all of them.

use std::time::{Duration, Instant};

use envelope::segment::GapCause;

use super::metrics;
use super::origin::name_of;
use crate::tap::{Direction, FlowInfo};

/// So many lines a minute at most: a disk that fails makes a gap of each connection.
const LINES_MAX: u32 = 20;
const MINUTE: Duration = Duration::from_secs(60);

/// Informed of gaps, on the archive's thread: the device, or an empty text if that is unknown; the
/// cause; the bytes, or 0 if they are unknown. It must not block.
///
/// It may be called on a thread with its own descriptors, so it must not wake a task of tokio.
pub type GapListener = fn(&str, GapCause, u64);

/// Owned by the archive's thread.
pub(super) struct GapLog {
    listener: GapListener,
    /// When the minute began whose lines are counted.
    since: Instant,
    lines: u32,
    /// Gaps of that minute without a line.
    unlogged: u32,
}

impl GapLog {
    pub(super) fn new(listener: GapListener) -> Self {
        Self {
            listener,
            since: sys::clock::monotonic(),
            lines: 0,
            unlogged: 0,
        }
    }

    /// Bytes of a flow are not in the archive; 0 if their number is unknown. They may never have
    /// been forwarded.
    pub(super) fn bytes(
        &mut self,
        flow: &FlowInfo,
        direction: Direction,
        bytes: u64,
        cause: GapCause,
    ) {
        (self.listener)(flow.device.as_str(), cause, bytes);
        if self.may_log(sys::clock::monotonic()) {
            tracing::warn!(
                flow = %flow.flow, device = %flow.device, direction = name_of(direction), bytes,
                cause = metrics::name_of(cause),
                "bytes of a connection are missing in the archive"
            );
        }
    }

    /// Whole flows of a device are not in the archive.
    pub(super) fn flows(&mut self, device: &str, flows: u32, cause: GapCause) {
        (self.listener)(device, cause, 0);
        if self.may_log(sys::clock::monotonic()) {
            tracing::warn!(
                device,
                flows,
                cause = metrics::name_of(cause),
                "whole connections are missing in the archive"
            );
        }
    }

    /// Logs how many gaps had no line, once their minute has elapsed.
    pub(super) fn sum_up(&mut self, now: Instant) {
        if now < self.since + MINUTE {
            return;
        }
        if self.unlogged > 0 {
            tracing::warn!(
                gaps = self.unlogged,
                "more is missing in the archive: `ward archive gaps` lists all of it"
            );
        }
        (self.since, self.lines, self.unlogged) = (now, 0, 0);
    }

    /// Whether there may be another line.
    fn may_log(&mut self, now: Instant) -> bool {
        self.sum_up(now);
        let has_capacity = self.lines < LINES_MAX;
        if has_capacity {
            self.lines += 1
        } else {
            self.unlogged += 1
        }
        has_capacity
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: the lines of a minute are never counted again from zero.
    #[test]
    fn the_number_of_lines_is_limited_for_each_minute() {
        let mut log = GapLog::new(|_, _, _| {});
        let begun = log.since;
        for minute in 0..3 {
            let now = begun + minute * MINUTE;
            let logged = (0..50).filter(|_| log.may_log(now)).count();
            assert_eq!((logged, log.unlogged), (LINES_MAX as usize, 50 - LINES_MAX));
        }
    }
}
