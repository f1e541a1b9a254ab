//! Converts holds, locations, ends and retention schedules to and from their messages.

use common::register::ArchiveLocation;
use common::register::end::{ArchiveEnd, NewestSegment, StoredEnds};
use common::register::hold::{Hold, HoldId};
use common::register::retention::{
    PendingDeletion, Period, Schedule, ShorterPeriod, StoredSchedule,
};

use crate::v1;

impl From<&Hold> for v1::Hold {
    fn from(hold: &Hold) -> Self {
        Self {
            device_id: hold.id.device.clone(),
            case: hold.id.case.clone(),
            time: hold.id.time.clone(),
            by: hold.by.clone(),
        }
    }
}

impl From<v1::Hold> for Hold {
    fn from(hold: v1::Hold) -> Self {
        let id = HoldId {
            device: hold.device_id,
            case: hold.case,
            time: hold.time,
        };
        Self { id, by: hold.by }
    }
}

impl From<&NewestSegment> for v1::NewestSegment {
    fn from(segment: &NewestSegment) -> Self {
        Self {
            sequence: segment.sequence,
            segment_id: segment.segment_id.to_vec().into(),
            created_ms: segment.created_ms,
        }
    }
}

impl v1::NewestSegment {
    /// The segment; `None` unless its id has 16 bytes.
    #[must_use]
    pub fn parse(&self) -> Option<NewestSegment> {
        Some(NewestSegment {
            sequence: self.sequence,
            segment_id: self.segment_id.as_ref().try_into().ok()?,
            created_ms: self.created_ms,
        })
    }
}

impl From<v1::StoredEnds> for StoredEnds {
    fn from(ends: v1::StoredEnds) -> Self {
        let parse = |all: &[v1::NewestSegment]| -> Vec<_> {
            all.iter().filter_map(v1::NewestSegment::parse).collect()
        };
        let copy = |end: &v1::CopyEnd| {
            let archive_id = end.archive_id.as_ref().try_into().ok()?;
            Some((archive_id, parse(&end.segments)))
        };

        Self {
            own: ArchiveEnd {
                segments: parse(&ends.own),
                number: ends.number,
                reported_ms: ends.reported_ms,
            },
            copies: ends.copies.iter().filter_map(copy).collect(),
        }
    }
}

impl From<&ArchiveLocation> for v1::ArchiveLocation {
    fn from(location: &ArchiveLocation) -> Self {
        Self {
            archive_id: location.archive_id.to_vec().into(),
            folder: location.folder.clone(),
            store: location.store.clone(),
        }
    }
}

impl v1::ArchiveLocation {
    /// The location; `None` without the id of an archive.
    #[must_use]
    pub fn parse(self) -> Option<ArchiveLocation> {
        Some(ArchiveLocation {
            archive_id: self.archive_id.as_ref().try_into().ok()?,
            folder: self.folder,
            store: self.store,
        })
    }
}

impl v1::ArchiveSchedule {
    /// The message for this schedule of an archive.
    #[must_use]
    pub fn new(archive_id: &[u8; 16], stored: &StoredSchedule) -> Self {
        let own = |(device, period): (&String, &Period)| (device.clone(), (*period).into());
        let schedule = v1::RetentionSchedule {
            others: Some(stored.schedule.others.into()),
            devices: stored.schedule.devices.iter().map(own).collect(),
        };

        Self {
            archive_id: archive_id.to_vec().into(),
            revision: stored.revision,
            schedule: Some(schedule),
        }
    }
}

impl From<v1::ArchiveSchedule> for StoredSchedule {
    fn from(message: v1::ArchiveSchedule) -> Self {
        let periods = message.schedule.unwrap_or_default();
        let own = |(device, period): (String, v1::RetentionPeriod)| (device, period.into());
        let schedule = Schedule {
            others: periods.others.unwrap_or_default().into(),
            devices: periods.devices.into_iter().map(own).collect(),
        };

        Self {
            revision: message.revision,
            schedule,
        }
    }
}

impl From<Period> for v1::RetentionPeriod {
    fn from(period: Period) -> Self {
        Self {
            days: period.days,
            shorter_days: period.shorter.map(|shorter| shorter.days),
            shorter_since_ms: period.shorter.map_or(0, |shorter| shorter.since_ms),
        }
    }
}

impl From<v1::RetentionPeriod> for Period {
    fn from(period: v1::RetentionPeriod) -> Self {
        let since_ms = period.shorter_since_ms;
        Self {
            days: period.days,
            shorter: period
                .shorter_days
                .map(|days| ShorterPeriod { days, since_ms }),
        }
    }
}

impl v1::PendingDeletion {
    /// The message for what is pending in an archive.
    #[must_use]
    pub fn new(archive_id: &[u8; 16], pending: PendingDeletion) -> Self {
        Self {
            archive_id: archive_id.to_vec().into(),
            due_ms: pending.due_ms,
            records: pending.records.into_iter().collect(),
        }
    }
}

impl From<v1::PendingDeletion> for PendingDeletion {
    fn from(pending: v1::PendingDeletion) -> Self {
        Self {
            due_ms: pending.due_ms,
            records: pending.records.into_iter().collect(),
        }
    }
}
