//! What the state machine does, without openraft's traits: apply a chunk, install a snapshot.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kms_server_state::commands::Command;
use kms_server_state::{ApplyEffect, FORMAT_FIRST, FORMAT_VERSION, Write};
use openraft::alias::{EntryOf, SnapshotMetaOf, StoredMembershipOf};
use openraft::entry::{EntryPayload, RaftEntry};
use openraft::storage::EntryResponder;
use sys::crash::{self, Point};

use crate::snapshot::{SnapshotFile, SnapshotFolder};
use crate::{
    AppliedPosition, ApplyResult, SharedState, SnapshotPin, Store, TypeConfig, UnsupportedSnapshot,
};

/// The state in memory; on disk, as a snapshot file and, on sled, what changed since.
#[derive(Debug)]
pub(crate) struct AppliedState {
    pub(crate) state: SharedState,
    pub(crate) folder: SnapshotFolder,
    store: Mutex<Store>,
    /// Whether something failed because the disk is full: openraft passes on only the text of an
    /// error.
    disk_full: AtomicBool,
    closing: AtomicBool,
    /// The newest format that this program knows.
    format_known: u32,
    /// A newer one that the log or a snapshot needs; 0 for none.
    format_found: AtomicU32,
}

impl AppliedState {
    pub(crate) fn new(store: Store, state: SharedState, folder: SnapshotFolder) -> Self {
        Self {
            state,
            folder,
            store: Mutex::new(store),
            disk_full: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            format_known: FORMAT_VERSION,
            format_found: AtomicU32::new(0),
        }
    }

    /// The same, of a program that knows this format.
    pub(crate) fn knowing(self, format_known: u32) -> Self {
        Self {
            format_known,
            ..self
        }
    }

    pub(crate) fn format_known(&self) -> u32 {
        self.format_known
    }

    /// The format that ended this replica because its program does not know it.
    pub(crate) fn found_newer_format(&self) -> Option<u32> {
        let found = self.format_found.load(Ordering::Acquire);
        (found != 0).then_some(found)
    }

    /// Notes the format that ends this replica.
    pub(crate) fn note_newer_format(&self, found: u32) {
        self.format_found.store(found, Ordering::Release);
    }

    /// Refuses a format that this program does not know: what it would write there is wrong.
    fn check_format(&self, found: u32) -> io::Result<()> {
        if found <= self.format_known {
            return Ok(());
        }
        self.note_newer_format(found);
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "the cluster's format is newer than this program",
        ))
    }

    pub(crate) fn applied(&self) -> AppliedPosition {
        self.store().applied().clone()
    }

    /// The size of the stored changes that a snapshot would make obsolete. Waits for apply.
    pub(crate) fn changed_bytes(&self) -> u64 {
        self.store().changed_bytes()
    }

    pub(crate) fn format(&self) -> u32 {
        let index = self.state.index();
        index
            .cluster()
            .map_or(FORMAT_FIRST, |cluster| cluster.format_version)
    }

    /// Pins the present point for a snapshot. In order with apply.
    pub(super) fn pin(&self) -> Arc<SnapshotPin> {
        let applied = self.store().pin();
        self.state.pin(applied)
    }

    /// Calls `read` between two entries, with the position of the first. Apply waits meanwhile.
    pub(crate) fn between_entries<T>(&self, read: impl FnOnce(&AppliedPosition) -> T) -> T {
        read(self.store().applied())
    }

    /// Applies entries in order: each to the index in memory and to the store's batch. Then they
    /// are published and answered.
    ///
    /// The index may be read meanwhile. What it has is committed, and sled only saves the next
    /// start from applying it again.
    pub(crate) fn apply(&self, chunk: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        crash::at(Point::Unapplied);
        let mut store = self.store();
        let mut changes = Vec::new();
        let mut answers = Vec::with_capacity(chunk.len());
        let mut ended = Ok(());
        for (entry, responder) in chunk {
            let (answer, writes) = match self.execute(&entry) {
                Ok(done) => done,
                // The entries before it are applied.
                Err(error) => {
                    ended = Err(error);
                    break;
                }
            };
            store.add(entry.log_id(), membership_of(&entry), &writes);
            changes.extend(self.state.put(writes, entry.index()));
            answers.extend(responder.map(|responder| (responder, answer)));
        }
        let last = store.applied().index();
        crash::at(Point::Indexed);
        store.write_full_batch();
        crash::at(Point::Stored);
        self.state.publish(changes, last);
        crash::at(Point::Published);
        for (responder, answer) in answers {
            responder.send(answer);
        }
        ended
    }

    /// Replaces the state by a snapshot's. The snapshot is durable, and the newest one, before
    /// that.
    pub(crate) fn install(
        &self,
        meta: &SnapshotMetaOf<TypeConfig>,
        file: &SnapshotFile,
    ) -> io::Result<()> {
        let loaded = file.load();
        if let Err(error) = &loaded
            && let Some(UnsupportedSnapshot(version)) = UnsupportedSnapshot::of(error)
        {
            self.note_newer_format(version);
        }
        let (found, index) = loaded?;
        if found != *meta {
            let what = "the snapshot is not the one that was announced";
            return Err(io::Error::new(io::ErrorKind::InvalidData, what));
        }
        if let Some(cluster) = index.cluster() {
            self.check_format(cluster.format_version)?;
        }
        self.folder.store(meta, file)?;
        let applied = AppliedPosition::from(meta);
        crash::at(Point::SnapshotInstalled);
        let shed = self.store().restart(applied.clone());
        crash::at(Point::StoreRestarted);
        self.state.replace(index, &applied);
        shed.drop_trees();
        Ok(())
    }

    /// Stores a snapshot that was built here, durably, and deletes what it makes obsolete.
    pub(super) fn store_snapshot(
        &self,
        meta: &SnapshotMetaOf<TypeConfig>,
        file: &SnapshotFile,
    ) -> io::Result<SnapshotFile> {
        let stored_file = self.folder.store(meta, file)?;
        let shed = self.store().shed(meta.last_log_id);
        crash::at(Point::GenerationsLeft);
        shed.drop_trees();
        Ok(stored_file)
    }

    /// Notes if an error that ends Raft means that the disk is full.
    pub(super) fn note<T>(&self, result: io::Result<T>) -> io::Result<T> {
        if matches!(&result, Err(error) if sys::file::is_full(error)) {
            self.disk_full.store(true, Ordering::Release);
        }
        result
    }

    pub(crate) fn found_disk_full(&self) -> bool {
        self.disk_full.load(Ordering::Acquire)
    }

    /// Ends everything that waits for disk space.
    pub(crate) fn close(&self) {
        self.closing.store(true, Ordering::Release);
    }

    pub(super) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Acquire)
    }

    /// Hands what sled buffers to the kernel.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.store().flush()
    }

    /// Applies an entry: returns the answer and what changes.
    fn execute(&self, entry: &EntryOf<TypeConfig>) -> io::Result<(ApplyResult, Vec<Write>)> {
        Ok(match &entry.payload {
            EntryPayload::Blank | EntryPayload::Membership(_) => (ApplyResult::Nothing, Vec::new()),
            EntryPayload::Normal(proposal) => {
                let effect = kms_server_state::apply(&self.state.index(), entry.index(), proposal);
                if let Command::RaiseFormat(raise) = &proposal.command
                    && effect.answer.is_ok()
                {
                    // Before it is stored: only a newer program can continue from here. A refused
                    // command raises nothing.
                    self.check_format(raise.version)?;
                }
                answer_of(effect)
            }
        })
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        // Its summary is replaced in one step, after the batch.
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The membership that begins with an entry, if one does.
fn membership_of(entry: &EntryOf<TypeConfig>) -> Option<StoredMembershipOf<TypeConfig>> {
    let EntryPayload::Membership(membership) = &entry.payload else {
        return None;
    };
    let begins = Some(entry.log_id());
    Some(StoredMembershipOf::<TypeConfig>::new(
        begins,
        membership.clone(),
    ))
}

fn answer_of(effect: ApplyEffect) -> (ApplyResult, Vec<Write>) {
    let index = effect.answered_at;
    let answer = match effect.answer {
        Ok(outcome) => ApplyResult::Done { index, outcome },
        Err(refusal) => ApplyResult::Refused(refusal),
    };
    (answer, effect.writes.into_vec())
}
