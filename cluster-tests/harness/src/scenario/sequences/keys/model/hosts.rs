//! Which processes run and which volumes are there, and so which steps can happen.

use std::collections::BTreeSet;

use crate::scenario::sequences::key_action::{Command, Event, KeyAction, Kmip};
use crate::scenario::sequences::keys::layout::{Process, Volume, receiver_of};
use crate::scenario::sequences::step::Step;

#[derive(Clone, Debug, Default)]
pub(crate) struct Hosts {
    pub(crate) stopped: BTreeSet<Process>,
    /// The cores that are not enrolled.
    pub(crate) absent: BTreeSet<Process>,
    pub(crate) unmounted: BTreeSet<Volume>,
    /// Those of them that hang instead.
    pub(super) hanging: BTreeSet<Volume>,
    pub(crate) is_disk_full: bool,
    /// An operator has given up the archive's disk, so the archive is on the host's own.
    pub(super) is_disk_abandoned: bool,
    /// Of the first core's present host and disk.
    pub(super) has_snapshot: bool,
    pub(super) has_array: bool,
}

impl Hosts {
    pub(crate) fn has_node(&self) -> bool {
        !self.stopped.contains(&Process::Node)
    }

    pub(crate) fn is_enrolled(&self, process: Process) -> bool {
        !self.absent.contains(&process)
    }

    pub(crate) fn runs(&self, process: Process) -> bool {
        self.is_enrolled(process) && !self.stopped.contains(&process)
    }

    pub(crate) fn is_mounted(&self, volume: Volume) -> bool {
        !self.unmounted.contains(&volume)
    }

    pub(super) fn mount(&mut self, volume: Volume) {
        self.unmounted.remove(&volume);
        self.hanging.remove(&volume);
    }

    pub(crate) fn can_back_up(&self) -> bool {
        self.has_node() && self.is_mounted(Volume::Backups)
    }

    pub(crate) fn can_archive(&self, core: Process) -> bool {
        self.has_node() && self.runs(core) && self.has_working_disk(core)
    }

    fn has_working_disk(&self, core: Process) -> bool {
        core != Process::Core || (self.is_mounted(Volume::Archive) && !self.is_disk_full)
    }

    /// An impossible step is not drawn. In a shortened list it counts as refused.
    pub(crate) fn is_possible(&self, action: KeyAction, step: &Step) -> bool {
        // A step that Ward has suggested may name an archive instead.
        let core = step.argument(0).parse().ok();
        let has_folder = self.is_enrolled(Process::Core);

        match action {
            KeyAction::Command(Command::BackupRestore) => true,
            KeyAction::Command(Command::ArchiveHold | Command::ArchiveRelease) => {
                !self.hanging.contains(&Volume::Archive) && (has_folder || self.has_node())
            }
            KeyAction::Command(Command::ApplyRetention) => {
                self.has_node() && core.is_some_and(|core| self.is_enrolled(core))
            }
            KeyAction::Command(Command::DeclareLost) => self.has_node() && core.is_some(),
            KeyAction::Command(Command::StoreAccept) => {
                let volume = step.parsed(0);
                let has_host = volume == Volume::Backups || has_folder;

                self.has_node() && has_host && !self.hanging.contains(&volume)
            }
            KeyAction::Command(Command::BackupRemove) => self.can_back_up(),
            KeyAction::Command(_) | KeyAction::Request(_) => self.has_node(),
            KeyAction::Event(event) => self.can_happen(event, step),
            KeyAction::Kmip(Kmip::AddArray) => self.can_back_up() && !self.has_array,
            KeyAction::Kmip(_) => self.has_node() && self.has_array,
        }
    }

    fn can_happen(&self, event: Event, step: &Step) -> bool {
        let has_core = self.is_enrolled(Process::Core);
        let has_disk = has_core && self.is_mounted(Volume::Archive) && !self.is_disk_abandoned;
        let can_copy = has_core && self.has_working_disk(Process::Core);

        match event {
            Event::Send => self.runs(receiver_of(step)),
            Event::Wait | Event::Days => true,
            Event::Stop | Event::Set | Event::Adopt => self.runs(step.parsed(0)),
            Event::Start => self.stopped.contains(&step.parsed(0)),
            Event::Unmount | Event::Hang => match step.parsed(0) {
                Volume::Archive => has_disk,
                Volume::Backups => self.is_mounted(Volume::Backups),
            },
            Event::Mount => !self.is_mounted(step.parsed(0)),
            Event::Fill => has_disk && !self.is_disk_full,
            Event::Free => self.is_disk_full,
            Event::Practise => self.is_mounted(Volume::Backups),

            // These need backups, so that no restore takes back an enrolment or a revocation.
            Event::EnrolCore => self.can_back_up() && !self.is_enrolled(step.parsed(0)),
            Event::LoseCore => {
                let core = step.parsed(0);
                self.can_back_up() && self.is_enrolled(core) && self.has_working_disk(core)
            }
            Event::CopyHost => can_copy,
            Event::RevertHost => can_copy && self.has_snapshot,
        }
    }
}
