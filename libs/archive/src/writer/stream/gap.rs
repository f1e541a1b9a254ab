//! The gap that is open in one direction: written from time to time while it grows.

use std::time::Instant;

use envelope::segment::{Entry, Gap, GapCause, Range, UNKNOWN_OFFSET};

use super::WriteContext;
use crate::tap::{Direction, FlowInfo};
use crate::writer::limits::{GAP_LOG_INTERVAL, GAP_REPORT_INTERVAL};
use crate::writer::metrics;
use crate::writer::origin::index;

/// The part of a gap that is not written yet.
pub(super) struct OpenGap {
    cause: GapCause,
    /// The device archives no payloads. That is no fault, and is neither logged nor counted.
    is_omission: bool,
    range: Range,
    from_ms: u64,
    reported: Instant,
    /// Missing bytes since the last line in the log.
    unlogged_bytes: u64,
    last_logged: Instant,
}

impl OpenGap {
    /// Begins at offset `from` and at the time `from_ms`, without a byte yet.
    pub(super) fn begin(
        cause: GapCause,
        is_omission: bool,
        from: u64,
        from_ms: u64,
        context: &WriteContext<'_>,
    ) -> Self {
        Self {
            cause,
            is_omission,
            range: Range { from, to: from },
            from_ms: from_ms.min(context.now_ms),
            reported: context.now,
            unlogged_bytes: 0,
            last_logged: context.now,
        }
    }

    /// Whether bytes that are missing for `cause` from offset `from` on belong to it.
    pub(super) fn continues(&self, cause: GapCause, from: u64) -> bool {
        self.cause == cause && self.range.to == from
    }

    /// Takes the bytes up to offset `to`.
    pub(super) fn grow(&mut self, to: u64) {
        self.range.to = to;
    }

    /// The first offset that is not written.
    pub(super) fn begins(&self) -> u64 {
        self.range.from
    }

    /// When it is to be written although it grows.
    pub(super) fn due(&self) -> Instant {
        self.reported + GAP_REPORT_INTERVAL
    }

    /// Whether it is an omission that has not grown since it was written.
    pub(super) fn is_idle_omission(&self) -> bool {
        self.is_omission && self.range.is_empty()
    }

    /// Writes the missing range; the gap continues behind that.
    pub(super) fn report(
        &mut self,
        info: &FlowInfo,
        direction: Direction,
        context: &mut WriteContext<'_>,
    ) {
        self.reported = context.now;
        if self.range.is_empty() {
            return;
        }
        let mut ranges = [Range::EMPTY; 2];
        ranges[index(direction)] = self.range;
        let to_ms = context.now_ms.max(self.from_ms);
        let entry = Gap {
            cause: self.cause,
            from_ms: self.from_ms,
            to_ms,
            ranges,
            flows: u32::from(self.is_omission),
            device: info.device.as_str().to_owned(),
        };
        context.writer.append(&Entry::Gap(info.flow, entry));
        let is_known = self.range.to != UNKNOWN_OFFSET;
        let bytes = if is_known {
            self.range.to - self.range.from
        } else {
            0
        };
        self.range.from = self.range.to;
        self.from_ms = to_ms;
        if self.is_omission {
            return;
        }

        metrics::gap(self.cause, bytes);
        self.unlogged_bytes += bytes;
        if !is_known {
            context.gap_log.bytes(info, direction, 0, self.cause);
        }
        if context.now >= self.last_logged + GAP_LOG_INTERVAL {
            self.log(info, direction, context);
        }
    }

    /// Logs how much is missing since the last line.
    pub(super) fn log(
        &mut self,
        info: &FlowInfo,
        direction: Direction,
        context: &mut WriteContext<'_>,
    ) {
        let bytes = std::mem::take(&mut self.unlogged_bytes);
        self.last_logged = context.now;
        if bytes > 0 {
            context.gap_log.bytes(info, direction, bytes, self.cause);
        }
    }
}
