//! The archive's disk and the share for backups. Each is a FUSE mount, so that it can hang or be
//! taken away from under a process, and hides what was written to its mount point meanwhile.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use strum::IntoEnumIterator;
use testkit::Share;

use crate::cluster::disk::Disk;
use crate::process::files::create_private_folder;
use crate::scenario::sequences::keys::layout::Volume;

pub(super) struct Volumes {
    dir: PathBuf,
    /// Dropped before the disk below one of them.
    mounted: BTreeMap<Volume, Share>,
    disk: Disk,
}

impl Volumes {
    pub(super) fn new(dir: &Path) -> Self {
        let disk = Disk::new(dir, "archive", &dir.join("media/archive"), DISK_BYTES);
        let mut volumes = Self {
            dir: dir.to_owned(),
            mounted: BTreeMap::new(),
            disk: disk.expect("a loop device"),
        };

        for volume in Volume::iter() {
            create_private_folder(&volumes.medium(volume).join(FOLDER));
            volumes.mount(volume);
        }
        volumes
    }

    /// The folder in Ward's settings.
    pub(super) fn folder(&self, volume: Volume) -> PathBuf {
        self.mount_point(volume).join(FOLDER)
    }

    /// One that hangs answers again.
    pub(super) fn mount(&mut self, volume: Volume) {
        if let Some(share) = self.mounted.get(&volume) {
            share.resume();

            // Otherwise a server that has ended would count as a fault of Ward.
            let device_of = |path: &Path| fs::metadata(path).expect("a folder").dev();
            let is_mounted = device_of(&self.mount_point(volume)) != device_of(&self.dir);
            assert!(is_mounted, "the server of the {volume} share has ended");
            return;
        }

        create_private_folder(&self.mount_point(volume));
        let share = Share::mount(&self.medium(volume), &self.mount_point(volume));
        self.mounted.insert(volume, share);
    }

    pub(super) fn hang(&self, volume: Volume) {
        self.mounted[&volume].hang();
    }

    /// Returns whether it was mounted.
    pub(super) fn unmount(&mut self, volume: Volume) -> bool {
        self.mounted.remove(&volume).is_some()
    }

    /// Mounts a new, empty share. The former one must be unmounted, and is lost.
    pub(super) fn replace_share(&mut self) {
        let medium = self.medium(Volume::Backups);

        fs::remove_dir_all(&medium).expect("the former share");
        create_private_folder(&medium.join(FOLDER));
        self.mount(Volume::Backups);
    }

    pub(super) fn fill(&self, percent: u64) {
        let file = self.truncate_filler();
        let space = fstatvfs(&file).expect("a mounted disk");

        // Allocating is much faster than writing.
        let blocks = space.f_bavail - space.f_blocks * (100 - percent) / 100;
        fallocate(&file, FallocateFlags::empty(), 0, blocks * space.f_frsize).expect("free space");

        if percent == 100 {
            self.disk.fill();
        }
    }

    pub(super) fn free(&self) {
        self.truncate_filler();
        self.disk.empty();
    }

    fn truncate_filler(&self) -> File {
        File::create(self.medium(Volume::Archive).join("scans")).expect("a file")
    }

    fn medium(&self, volume: Volume) -> PathBuf {
        self.dir.join(format!("media/{volume}"))
    }

    fn mount_point(&self, volume: Volume) -> PathBuf {
        self.dir.join(format!("mnt/{volume}"))
    }
}

const FOLDER: &str = "ward";
const DISK_BYTES: u64 = 512 << 20;
