//! Which objects a reader selects, and which segments that lets it skip.

use std::collections::BTreeSet;
use std::ops::Range;

use common::error::Result;
use envelope::context::{EncryptionContext, reserved};
use envelope::segment::{Fragment, RunHeader, index_name};
use memchr::memmem::Finder;

use super::index::Index;
use super::location::{ArchiveLocation, is_unanswered, unreadable};
use super::object::{Direction, EntryPosition, Filter, ObjectInfo, UnfinishedObject};
use super::runs::RunInfo;

/// Which objects to list or export. The default selects all; each field that is set selects fewer.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Query {
    /// Only those of this device.
    pub device: Option<String>,
    /// Only those whose first byte passed then, in milliseconds since 1970-01-01 UTC.
    pub period: Option<Range<u64>>,
    /// Only those of routes of this protocol.
    pub protocol: Option<String>,
    /// Only those that travelled in this direction.
    pub direction: Option<Direction>,
    /// Only messages of these kinds, in upper or lower case: `ORU^R01`, or `ORU` for all its
    /// events; `C-STORE-RQ`, or `C-STORE` for request and response. `ORU^*` is `ORU`, and the
    /// structure in `ORU^R01^ORU_R01` is ignored.
    pub messages: Vec<String>,
}

impl From<Filter> for Query {
    fn from(filter: Filter) -> Self {
        Self {
            device: filter.device,
            ..Self::default()
        }
    }
}

impl Query {
    /// Whether `messages` selects an object with this label `message`.
    #[must_use]
    pub fn selects_kind(&self, message: &str) -> bool {
        self.messages.is_empty() || self.messages.iter().any(|kind| is_of_kind(message, kind))
    }

    /// Whether every object of `device` is selected.
    pub(super) fn selects_whole_flows_of(&self, device: &str) -> bool {
        self.device.as_deref().is_none_or(|it| it == device)
            && self.period.is_none()
            && self.protocol.is_none()
            && self.direction.is_none()
            && self.messages.is_empty()
    }

    /// Whether a gap of `device` may hide objects that are selected. One without a device may be of
    /// any.
    pub(super) fn is_affected_by(&self, device: &str, from_ms: u64, to_ms: u64) -> bool {
        let overlaps = |period: &Range<u64>| from_ms < period.end && to_ms >= period.start;
        (device.is_empty() || self.device.as_deref().is_none_or(|it| it == device))
            && self.period.as_ref().is_none_or(overlaps)
    }

    /// Those segments of one series in which no object of the period begins, by their summaries.
    ///
    /// An object is written after its time: when its data key or its label has come, or a disk
    /// works again. And a clock can be set back. So a segment counts from the beginning of the one
    /// before it, and each is judged by itself: their times need not be in order.
    pub(super) fn segments_outside(
        &self,
        files: &ArchiveLocation,
        sequences: &[u64],
    ) -> Result<BTreeSet<u64>> {
        let Some(period) = &self.period else {
            return Ok(BTreeSet::new());
        };
        let times = sequences.iter().map(|sequence| times_of(files, *sequence));
        let times = times.collect::<Result<Vec<_>>>()?;
        let is_outside = |at: usize| {
            let [before, own, next] =
                [at.wrapping_sub(1), at, at + 1].map(|at| times.get(at).cloned().flatten());
            let begins = [&own, &next].into_iter().flatten().map(|it| it.start);
            let earliest = begins.fold(before.map_or(0, |it| it.start), u64::min);
            let latest = next.map_or(u64::MAX, |it| it.start);
            let latest = latest.max(own.map_or(0, |it| it.end));
            period.end <= earliest.saturating_sub(WRITE_DELAY_MS) || period.start > latest
        };
        let outside = (0..sequences.len()).filter(|at| is_outside(*at));
        Ok(outside.map(|at| sequences[at]).collect())
    }
}

/// When a segment was begun and last written, as far as its index or its header has it.
fn times_of(files: &ArchiveLocation, sequence: u64) -> Result<Option<Range<u64>>> {
    let index = Index::of(files, sequence);
    let times = match index.map_err(|it| unreadable(&files.path(&index_name(sequence)), it)) {
        Ok(Some(index)) => Ok(index.summary().begun_ms..index.summary().last_ms),
        Err(error) if is_unanswered(&error) => Err(error),
        Ok(None) | Err(_) => files.open_segment(sequence).map(|segment| {
            let begun_ms = segment.header().created_ms;
            begun_ms..begun_ms
        }),
    };
    match times {
        Err(error) if is_unanswered(&error) => Err(error),
        // Damage is reported when the segment is read.
        times => Ok(times.ok()),
    }
}

/// A query, prepared for many objects.
#[derive(Debug)]
pub(super) struct Matcher {
    query: Query,
    /// The period as objects write their time, which sorts as text.
    period: Option<Range<String>>,
    /// The encoded pair that names the device.
    device_pair: Option<Finder<'static>>,
    /// The encoded pair of a time, up to its value.
    time_key: Finder<'static>,
}

impl Matcher {
    pub(super) fn new(query: Query) -> Self {
        // Beyond the year 9999: behind every digit.
        let text = |ms| common::time::rfc3339(ms).unwrap_or_else(|| "~".to_owned());
        let device = query.device.as_deref();
        let device_pair = device.and_then(|device| encoded_pair(reserved::DEVICE, device));
        let time_pair = encoded_pair(reserved::TIME, TIME_EXAMPLE).expect("a short reserved pair");
        Self {
            period: query.period.as_ref().map(|it| text(it.start)..text(it.end)),
            device_pair: device_pair.map(|pair| Finder::new(&pair).into_owned()),
            time_key: Finder::new(&time_pair[..time_pair.len() - TIME_EXAMPLE.len()]).into_owned(),
            query,
        }
    }

    pub(super) fn query(&self) -> &Query {
        &self.query
    }

    /// The object that begins with `fragment`, if there is one and it is selected. In the segment
    /// the fragment has `length` object bytes.
    pub(super) fn select_object(
        &self,
        fragment: &Fragment<'_>,
        length: usize,
        position: EntryPosition,
    ) -> Option<UnfinishedObject> {
        if !fragment.first || !self.may_select(fragment.bytes) {
            return None;
        }

        let begun = UnfinishedObject::parse(fragment, length, position)?;
        let period = self.period.as_ref();
        let is_in_period = period.is_none_or(|it| it.contains(&begun.info.time));
        (is_in_period && self.selects_at_any_time(&begun.info)).then_some(begun)
    }

    /// The run, if its records are selected whenever [their time is](Self::selects_time).
    pub(super) fn select_run(&self, header: RunHeader, position: EntryPosition) -> Option<RunInfo> {
        RunInfo::parse(header, position).filter(|run| self.selects_at_any_time(&run.shared))
    }

    pub(super) fn selects_time(&self, at_ms: u64) -> bool {
        let period = self.query.period.as_ref();
        period.is_none_or(|it| it.contains(&at_ms))
    }

    /// Whether the object that begins with these bytes can be selected. For speed: to parse each
    /// prologue takes ten times as long as to read the archive.
    fn may_select(&self, first_bytes: &[u8]) -> bool {
        let is_in = |period: &Range<String>| {
            self.time_key.find_iter(first_bytes).any(|at| {
                let value = &first_bytes[at + self.time_key.needle().len()..];
                let time = &value[..value.len().min(TIME_EXAMPLE.len())];
                period.start.as_bytes() <= time && time < period.end.as_bytes()
            })
        };
        let device_pair = self.device_pair.as_ref();
        device_pair.is_none_or(|pair| pair.find(first_bytes).is_some())
            && self.period.as_ref().is_none_or(is_in)
    }

    fn selects_at_any_time(&self, info: &ObjectInfo) -> bool {
        let query = &self.query;
        let message = info.label.get("message").map_or("", String::as_str);
        query.device.as_ref().is_none_or(|it| *it == info.device)
            && query
                .protocol
                .as_ref()
                .is_none_or(|it| *it == info.protocol)
            && query.direction.is_none_or(|it| it == info.direction)
            && query.selects_kind(message)
    }
}

/// A pair as a prologue has it.
fn encoded_pair(key: &str, value: &str) -> Option<Vec<u8>> {
    let mut context = EncryptionContext::new();
    let count_bytes = context.encode().len();
    context.insert_reserved(key, value).ok()?;
    Some(context.encode().split_off(count_bytes))
}

/// Whether the parts of `kind` are the first parts of `message`.
fn is_of_kind(message: &str, kind: &str) -> bool {
    // No label has the third part of MSH-9, which follows from the other two.
    let kind = match kind.rsplit_once('^') {
        Some((first, structure)) if first.contains('^') && structure.len() >= 3 => first,
        Some(_) | None => kind,
    };
    let kind = kind.trim().trim_end_matches("^*").trim_end_matches('^');
    let separators = ['^', '-', '_', ' '];
    let mut parts = message.split(separators);
    let is_next = |part| parts.next().is_some_and(|it| it.eq_ignore_ascii_case(part));
    kind.split(separators).all(is_next)
}

const TIME_EXAMPLE: &str = "1970-01-01T00:00:00.000Z";

/// Longer than an object waits for its data key and its label.
const WRITE_DELAY_MS: u64 = 60_000;

#[cfg(test)]
mod tests;
