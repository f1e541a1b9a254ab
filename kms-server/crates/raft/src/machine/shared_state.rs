//! The live state: the memory index behind its lock, the receivers of changes, and the pinned
//! points.
//!
//! Written by the state machine alone; read by everyone through the replica.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, Weak,
};

use common::document::DocumentKind::{Port, Segment};
use kms_server_state::RecordId::{Identity, Incarnation};
use kms_server_state::{Change, Event, Index, Record, RecordId, Role, Write};
use tokio::sync::{broadcast, watch};

use super::journal::Journal;
use super::member_changes::MemberChanges;
use super::pin::SnapshotPin;
use crate::AppliedPosition;
use crate::limits::CHANGES_MAX;

#[derive(Debug)]
pub(crate) struct SharedState {
    index: RwLock<Index>,
    applied: watch::Sender<u64>,
    /// No device changed and no gateway was revoked after this index.
    devices_index: AtomicU64,
    changes: broadcast::Sender<Change>,
    member_changes: MemberChanges,
    pins: Mutex<Vec<Weak<SnapshotPin>>>,
    /// What the next increment of a backup must have.
    pub(crate) journal: Journal,
}

impl SharedState {
    /// The state as it was found on disk.
    pub(crate) fn new(index: Index, applied: &AppliedPosition) -> Self {
        Self {
            index: RwLock::new(index),
            applied: watch::Sender::new(applied.index()),
            devices_index: AtomicU64::new(applied.index()),
            changes: broadcast::Sender::new(CHANGES_MAX),
            member_changes: MemberChanges::default(),
            pins: Mutex::default(),
            journal: Journal::default(),
        }
    }

    pub(crate) fn index(&self) -> RwLockReadGuard<'_, Index> {
        // Writers only insert and remove whole records: a panic leaves none half-made.
        self.index.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The index has at least this much: entries are in it before this is published.
    pub(crate) fn applied_index(&self) -> u64 {
        *self.applied.borrow()
    }

    /// Where a device changed or a gateway was revoked last, or later.
    pub(crate) fn devices_index(&self) -> u64 {
        self.devices_index.load(Ordering::Acquire)
    }

    pub(crate) fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    pub(crate) fn watch_changes(&self) -> broadcast::Receiver<Change> {
        self.changes.subscribe()
    }

    pub(crate) fn watch_member_changes(&self, gateway_id: &str) -> broadcast::Receiver<Change> {
        self.member_changes.subscribe(gateway_id)
    }

    /// Writes what the entry at `log_index` changed, and returns the changes, which must be
    /// [published](Self::publish).
    pub(crate) fn put(&self, writes: Vec<Write>, log_index: u64) -> Vec<Change> {
        let event = |(id, _): &Write| event_of(id).or_else(|| port_event_of(id));
        let mut events: Vec<Event> = writes.iter().filter_map(event).collect();
        // A device's record and its containment may change at once; that is one change of it.
        events.dedup();
        let is_waited_for = |it: &Event| matches!(it, Event::Device(_) | Event::FormerGateway(_));
        if events.iter().any(is_waited_for) {
            self.devices_index.store(log_index, Ordering::Release);
        }
        self.journal.note(&writes, log_index);
        // Points are pinned in order with this. The last handle of a pin may be dropped here: after
        // the lock, because it may have to free a whole index.
        let pins = self.live_pins();
        let mut index = self.index_mut();
        for (id, record) in writes {
            for pin in &pins {
                pin.record(&id, index.get(&id));
            }
            index.put(id, record);
        }
        let change = |event| Change {
            index: log_index,
            event,
        };
        events.into_iter().map(change).collect()
    }

    /// Sends the changes up to `log_index`, then publishes that index: a reader that sees an index
    /// was sent every change up to it.
    pub(crate) fn publish(&self, changes: Vec<Change>, log_index: u64) {
        for change in changes {
            self.member_changes.send(&self.index(), &change);
            // One change of a service may concern more groups than the channel holds.
            if !matches!(change.event, Event::GroupRoutes(_)) {
                // Without a receiver there are no caches.
                drop(self.changes.send(change));
            }
        }
        self.applied.send_replace(log_index);
    }

    /// Replaces the whole state by a snapshot's.
    pub(crate) fn replace(&self, new: Index, applied: &AppliedPosition) {
        self.journal.forget_through(applied.index());
        let old = {
            let mut index = self.index_mut();
            let old = Arc::new(std::mem::replace(&mut *index, new));
            for pin in self.live_pins() {
                pin.record_all(&old);
            }
            old
        };
        self.devices_index.store(applied.index(), Ordering::Release);
        // Freeing a large index takes long: readers do not wait for it.
        drop(old);
        let change = Change {
            index: applied.index(),
            event: Event::Everything,
        };
        self.publish(vec![change], applied.index());
    }

    /// Pins the present point, which is `applied`.
    pub(crate) fn pin(&self, applied: AppliedPosition) -> Arc<SnapshotPin> {
        let pin = Arc::new(SnapshotPin::new(applied));
        self.pins().push(Arc::downgrade(&pin));
        pin
    }

    /// Takes the next records of a pinned point, at most `max` and perhaps none; `None` at the end.
    pub(crate) fn take_pinned(
        &self,
        pin: &SnapshotPin,
        max: usize,
    ) -> Option<Vec<(RecordId, Record)>> {
        let index = self.index();
        pin.take(&index, max)
    }

    fn live_pins(&self) -> Vec<Arc<SnapshotPin>> {
        let mut pins = self.pins();
        pins.retain(|pin| pin.strong_count() > 0);
        pins.iter().filter_map(Weak::upgrade).collect()
    }

    fn pins(&self) -> MutexGuard<'_, Vec<Weak<SnapshotPin>>> {
        self.pins.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn index_mut(&self) -> RwLockWriteGuard<'_, Index> {
        self.index.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Other documents have no event: an import of thousands would make every watcher resync.
fn port_event_of(id: &RecordId) -> Option<Event> {
    let RecordId::Document(key) = id else {
        return None;
    };
    let is_followed = key.kind == Segment.as_str() || key.kind == Port.as_str();
    is_followed.then(|| Event::PortRules(key.clone()))
}

/// The event for a change of this record, if there is one.
#[rustfmt::skip]
fn event_of(id: &RecordId) -> Option<Event> {
    match id {
        RecordId::Key(key_id) => Some(Event::Key(*key_id)),
        RecordId::Device(id) | RecordId::Containment(id) => Some(Event::Device(id.clone())),
        RecordId::Acknowledgement(device_id, _) | RecordId::RunAcknowledgements(device_id, _) => {
            Some(Event::Acknowledged(device_id.clone()))
        }
        RecordId::FormerGateway(id) | RecordId::HostOff(id) | RecordId::GatewayRuns(id) => {
            Some(Event::FormerGateway(id.clone()))
        }
        RecordId::GroupRevision(name) => Some(Event::GroupRoutes(name.clone())),
        RecordId::Policy(_) | RecordId::OperatorRoles(_) => Some(Event::Policy), // Roles permit.
        RecordId::RoutesRevision => Some(Event::Routes),
        RecordId::ManualSeal => Some(Event::Everything), // Caches must drop every key.
        RecordId::Gateway(gateway_id) => Some(Event::Gateway(gateway_id.clone())),
        Identity(role, id) | Incarnation(role, id) => Some(Event::Identity(*role, id.clone())),
        RecordId::Person(id) => Some(Event::Identity(Role::Operator, id.clone())),
        RecordId::Counters | RecordId::Cluster | RecordId::KeyVersion(..)
        | RecordId::KeyName(_) | RecordId::Node(_) | RecordId::Token(_)
        | RecordId::Idempotency(_) | RecordId::IdempotencyExpiry(..)
        | RecordId::AuditTrail(_) | RecordId::KeyTraits(_) | RecordId::PublicKey(..)
        | RecordId::KeyLabels(_) | RecordId::Alias(_) | RecordId::KeyAlias(..)
        | RecordId::KeyRotation(_) | RecordId::RotationDue(..) | RecordId::Import(_)
        | RecordId::ImportExpiry(..) | RecordId::KeyOrigin(_)
        | RecordId::ImportedMaterial(_) | RecordId::Quota(..) | RecordId::Approval(_)
        | RecordId::ApprovalExpiry(..) | RecordId::TokenMakers(_) | RecordId::Inviters(..)
        | RecordId::PolicyEnd(_) | RecordId::PolicyEnding(..) | RecordId::DeletedPolicy(_)
        | RecordId::Rewrap(_) | RecordId::RunningRewrap(_) | RecordId::RewrapProgress(..)
        | RecordId::ArchiveReport(_) | RecordId::KeyCensus(..)
        | RecordId::AnchoredArchives(_) | RecordId::HeldKeys(_) | RecordId::KeyRing
        | RecordId::DepartedNode(_) | RecordId::Changes | RecordId::Backup(_)
        | RecordId::Destruction(..) | RecordId::DestructionDue(..)
        | RecordId::UncertifiedDestruction(..) | RecordId::LastUse(..)
        | RecordId::AwaitedOrders(_) | RecordId::RouteEntry(_)
        | RecordId::RouteProgress(_) | RecordId::FlowEndOrders | RecordId::FormerOrders(_)
        | RecordId::GatewayGroup(_) | RecordId::TokenGroup(_) | RecordId::FormerGroups(_)
        | RecordId::TokenBinding(_) | RecordId::Binding(..) | RecordId::GatewaySettings(_)
        | RecordId::OperatorKey(_) | RecordId::TokenKeyEnd(_) | RecordId::UnusedLimit
        | RecordId::SettledByStatement(_) | RecordId::Document(_)
        | RecordId::DocumentBytes | RecordId::Secret(_) | RecordId::SecretValue(..)
        | RecordId::SecretDetails(_) | RecordId::HiddenVersion(..) | RecordId::SecretErasure
        | RecordId::SecretBytes | RecordId::LatestDate | RecordId::VersionFloor
        | RecordId::LoginProvider | RecordId::PersonLink(_) | RecordId::ArchiveFormat
        | RecordId::StoredCertificates(..) | RecordId::CancelledSteps
        | RecordId::DefaultAllowance | RecordId::OwnAllowance(_) | RecordId::PlainTextEnd(_)
        | RecordId::FormerRole(_) | RecordId::LocalOrders(_) | RecordId::UnarchivedSince(_)
        | RecordId::Hold(_) | RecordId::Archive(_) | RecordId::WrittenArchive(_)
        | RecordId::Schedule(_) | RecordId::AcceptedLoss(..) | RecordId::ArchiveEnd(_)
        | RecordId::AnnouncedBackup | RecordId::ConsoleLinks(_) | RecordId::KmipScope(_)
        | RecordId::KmipClient(_) | RecordId::KmipObject(..) | RecordId::KmipValue(..)
        | RecordId::KmipLastUse(..) | RecordId::KmipCertificate | RecordId::KmipPrivateKey(_)
        | RecordId::EverSavedChanges
        | RecordId::Authorities | RecordId::NextAuthority | RecordId::Renewals(..)
        | RecordId::RouteReport(_) | RecordId::TokenRoles(_) | RecordId::ReverseRoute(_) => None,
    }
}
