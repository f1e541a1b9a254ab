//! Values of the register of holds, archives and retention periods.

use common::register::ArchiveLocation;
use common::register::end::{ArchiveEnd, NewestSegment};
use common::register::hold::Hold;
use common::register::retention::{Period, Schedule, ShorterPeriod, StoredSchedule};

use super::{key, text};
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::Hold(Box::new(hold().id)),
        RecordId::Archive([1; 16]),
        RecordId::WrittenArchive(text("core")),
        RecordId::Schedule([1; 16]),
        RecordId::AcceptedLoss(key(1), 2),
        RecordId::ArchiveEnd([1; 16]),
        RecordId::AnnouncedBackup,
    ]
}

pub(super) fn records() -> Vec<Record> {
    let archive = |custody| {
        Record::Archive(Box::new(ArchiveRecord {
            location: location(),
            gateway_id: text("core"),
            custody,
            written_ms: 3,
        }))
    };
    vec![
        Record::Hold(Box::new(HoldRecord {
            hold: hold(),
            entered_by: text("gateway/core"),
            released_by: Some(text("operator/bob")),
        })),
        archive(Custody::Writer),
        archive(Custody::Adopted {
            gateway_id: text("other"),
            since_ms: 2,
            accepts_loss: true,
        }),
        archive(Custody::Lost {
            operator: text("bob"),
        }),
        Record::WrittenArchive(Some([1; 16])),
        Record::Schedule(Box::new(schedule())),
        Record::AcceptedLoss(Box::new(loss())),
        Record::ArchiveEnd(Box::new(ArchiveEnd {
            segments: end(),
            number: 6,
            reported_ms: 7,
        })),
        Record::AnnouncedBackup(8),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let report = ReportArchive {
        gateway_id: text("other"),
        session: [2; 16],
        whole: true,
        damaged: 3,
        keys: Vec::new(),
        rewraps: Vec::new(),
    };
    let destruction = ScheduleDestruction {
        key_id: key(1),
        version: 2,
        wait_s: 3,
    };
    vec![
        set_hold(),
        Command::ReleaseHolds(ReleaseHolds(vec![hold().id])),
        Command::RegisterArchive(Box::new(RegisterArchive {
            gateway_id: text("core"),
            location: Some(location()),
            follows_register: true,
        })),
        Command::AdoptArchive(Box::new(AdoptArchive {
            gateway_id: text("other"),
            location: location(),
            accepted_loss: Some(3),
        })),
        Command::ReportAdoptedArchive(Box::new(ReportAdoptedArchive {
            archive_id: [1; 16],
            report,
        })),
        Command::DeclareArchiveLost(DeclareArchiveLost { name: text("core") }),
        Command::SetSchedule(Box::new(SetSchedule {
            archive_id: [1; 16],
            next: schedule(),
        })),
        Command::ScheduleLoss(Box::new(ScheduleLoss {
            destruction,
            loss: loss(),
        })),
        report_end(),
        Command::AnnounceBackup(AnnounceBackup(8)),
    ]
}

fn report_end() -> Command {
    Command::ReportArchiveEnd(Box::new(ReportArchiveEnd {
        gateway_id: text("core"),
        archive_id: [1; 16],
        segments: end(),
        continued_copies: vec![[5; 16]],
        number: 6,
    }))
}

fn end() -> Vec<NewestSegment> {
    vec![NewestSegment {
        sequence: 2,
        segment_id: [3; 16],
        created_ms: 4,
    }]
}

pub(super) fn set_hold() -> Command {
    Command::SetHold(Box::new(SetHold(hold())))
}

fn hold() -> Hold {
    Hold::new("pump", "case", "time", "alice")
}

fn location() -> ArchiveLocation {
    ArchiveLocation {
        archive_id: [1; 16],
        folder: text("folder"),
        store: text("store"),
    }
}

fn schedule() -> StoredSchedule {
    let shorter = ShorterPeriod {
        days: 3,
        since_ms: 4,
    };
    let others = Period {
        days: Some(5),
        shorter: Some(shorter),
    };
    let devices = [(text("pump"), Period::default())].into();
    StoredSchedule {
        revision: 2,
        schedule: Schedule { others, devices },
    }
}

fn loss() -> AcceptedLoss {
    AcceptedLoss {
        data_keys: 4,
        uncounted: vec![text("core")],
    }
}
