//! The faults of an archive or a state folder that is not as the gateway left it.

use std::io;
use std::sync::Arc;

use archive::writer::{RegisterCopy, SegmentFolder, WriterConfig};
use common::status::Status;

use super::{Cause, Health};

impl Health {
    pub(crate) fn set_state_fault(&self, sentence: Option<String>) {
        self.0.state_fault.store(sentence.map(Arc::new));
    }

    pub(crate) fn set_save_failure(&self, error: Option<io::Error>) {
        let sentence = error.map(|error| {
            format!(
                "the state folder cannot be written ({error}), so this gateway confirms no \
                 order, and would forget new ones at a restart; free space or repair the disk"
            )
        });
        self.0.save_failure.store(sentence.map(Arc::new));
    }

    pub(crate) fn set_adopted_archives(&self, archives: Vec<SegmentFolder>) {
        self.0.adopted.store(Arc::new(archives));
    }

    pub(crate) fn expect_adoptions(&self, folders: &[WriterConfig]) {
        let registers = folders.iter().map(|it| it.register.clone());
        self.0.adoptions.store(Arc::new(registers.collect()));
    }

    /// `None` without an archive.
    pub(crate) fn ledger_status(&self) -> Option<Status> {
        self.0.archive.load_full().map(|it| it.ledger_status())
    }

    /// Each with its sentence.
    pub(super) fn store_faults(&self) -> impl Iterator<Item = (Cause, Arc<String>)> + use<> {
        let archive = self.0.archive.load_full().and_then(|it| it.fault());
        let archive = archive.map(|sentence| (Cause::ArchiveMissing, sentence));

        let damage = self.0.archive.load_full().and_then(|it| it.damage());
        let damage = damage.or_else(|| self.0.adopted.load().iter().find_map(adopted_damage));
        let damage = damage.map(|sentence| (Cause::ArchiveDamaged, sentence));

        let ledger = self.ledger_status().filter(Status::is_bad);
        let ledger = ledger.map(|status| (Cause::LedgerDiverged, Arc::new(status.to_string())));

        let clock = self.0.archive.load_full().and_then(|it| it.clock_fault());
        let clock = clock.map(|sentence| (Cause::ClockWrong, sentence));

        let adoptions = self.0.adoptions.load();
        let adoption = adoptions.iter().find_map(RegisterCopy::adoption_fault);
        let adoption = adoption.map(|sentence| (Cause::AdoptionFailed, sentence));

        let copy = self.0.archive.load_full().and_then(|it| it.upload_fault());
        let copy = copy.map(|sentence| (Cause::CopyFailing, sentence));

        let state = self.0.state_fault.load_full();
        let state = state.map(|sentence| (Cause::StateMissing, sentence));

        let unsaved = self.0.save_failure.load_full();
        let unsaved = unsaved.map(|sentence| (Cause::StateNotSaved, sentence));
        [
            archive, damage, ledger, clock, adoption, copy, state, unsaved,
        ]
        .into_iter()
        .flatten()
    }
}

fn adopted_damage(archive: &SegmentFolder) -> Option<Arc<String>> {
    let damage = archive.damage()?;
    let dir = archive.dir().display();
    Some(Arc::new(format!("in the adopted folder {dir}, {damage}")))
}
