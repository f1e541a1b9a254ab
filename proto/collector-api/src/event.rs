//! The kinds of stored events.

use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::Event;

/// What an event reports. `subject`, `before` and `after` are empty unless a kind names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum EventKind {
    /// A device had its first flow.
    DeviceNew,
    /// A device had its first flow to the service `subject`; also follows `device_new`.
    ConversationNew,
    /// A device states another software version in the fact `subject`: `before`, `after`.
    VersionChanged,
    /// Another fact, `subject`, has a new value: `before`, `after`.
    FactChanged,
    /// The service `subject` has another server for this device: `before`, `after`.
    PeerChanged,
    /// The TLS of a device or of its server has changed for the service `subject`: `before`,
    /// `after`.
    TlsChanged,
    /// A flow to the service `subject` went past the tunnel in plain text.
    PlaintextFallback,
    /// Another device states the same EUI-64, which is `after`; `subject` is the fact.
    DuplicateHardware,
    /// Another device states the same AE title, which is `after`; `subject` is the fact.
    DuplicateAeTitle,
    /// Connections or messages were refused; the event has `refused`.
    Refused,
    /// The server of the service `subject` has rejected messages or sessions; `after` is the code.
    Rejected,
    /// A gateway has ended flows; `subject` is the reason.
    FlowsCut,
    /// The archive lacks bytes of a device; `subject` is the reason.
    ArchiveGap,
    /// A device that sent regularly has stopped.
    Silent,
    /// A device that was reported as silent sends again.
    ActiveAgain,
    /// A gateway has started; `after` is its version.
    GatewayStarted,
    /// Numbers of a gateway's log did not arrive: `before` is the first, `after` the last.
    SequenceGap,
    /// A gateway reports that it has lost events; `subject` is the reason.
    EventsLost,
    /// The store lacks records that a collector has acknowledged: it is new, or was restored.
    /// `before` is the first of their numbers, `after` the last.
    StoreLost,
    /// A gateway uses numbers again for other records, as after a restore from a copy.
    LogRestored,
    /// A gateway's clock differs from the collector's by more than a minute.
    ClockWrong,
    /// A gateway has sent records that are malformed, or about devices that it does not serve.
    RecordsIgnored,
    /// Somebody has added the feed `subject`, or files to it.
    FeedAdded,
    /// Somebody has removed the feed `subject`, or an advisory of it.
    FeedRemoved,
    /// A file has other content for the advisory `subject`; `before` and `after` are SHA-256 in
    /// hex.
    AdvisoryChanged,
    /// The store or its disk is full, and its oldest detail was deleted early.
    DetailDeleted,
    /// Rules in audit mode would have refused messages to the service `subject`; `after` is their
    /// kind.
    Audited,
    /// A device behaves unusually; `subject` is the rule, and the event has `alarm`.
    Alarm,
    /// A gateway has admitted flows with the service `subject` under the level `observe`.
    FlowsObserved,
    /// A gateway's host has lacked the firewall rules `subject`, for at least `before` and at most
    /// `after` milliseconds.
    FirewallGap,
}

/// The events that say that others are missing.
pub const LOSSES: [EventKind; 4] = [
    EventKind::StoreLost,
    EventKind::SequenceGap,
    EventKind::EventsLost,
    EventKind::DetailDeleted,
];

impl EventKind {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Event {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn kind(&self) -> Option<EventKind> {
        self.kind.parse().ok()
    }

    #[must_use]
    pub fn is(&self, kind: EventKind) -> bool {
        self.kind == kind.as_str()
    }
}
