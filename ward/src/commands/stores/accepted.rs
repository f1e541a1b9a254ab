//! What `ward store accept` has accepted, so that a disk that is not mounted is noticed.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use common::text::size;
use serde::Serialize;
use sys::disk::Space;

use crate::output::Output;

#[derive(Serialize)]
pub(super) struct AcceptedView {
    pub(super) accepted: String,
    /// `None` for the archive of a core that has archiving off.
    pub(super) store: Option<StoreView>,
    #[serde(skip)]
    pub(super) next: &'static str,
}

/// A location as it was before the command.
#[derive(Serialize)]
pub(super) struct StoreView {
    location: String,
    empty: bool,
    mount_point: Option<String>,
    free_bytes: Option<u64>,
}

impl StoreView {
    pub(super) fn of_url(url: &str, empty: bool) -> Self {
        Self {
            location: url.to_owned(),
            empty,
            mount_point: None,
            free_bytes: None,
        }
    }

    /// The folder need not exist.
    pub(super) fn of_folder(dir: &Path) -> Self {
        let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let existing = dir.ancestors().find_map(|it| it.canonicalize().ok());
        let mount_point = existing.as_deref().and_then(mount_point);
        let space = existing.as_deref().and_then(|it| Space::of(it).ok());

        let is_data = |name: &Path| {
            name != Path::new("lost+found") && name.extension().is_none_or(|it| it != "id")
        };
        let mut entries = dir.read_dir().into_iter().flatten().flatten();
        Self {
            location: dir.display().to_string(),
            empty: !entries.any(|entry| is_data(Path::new(&entry.file_name()))),
            mount_point: mount_point.map(|it| it.display().to_string()),
            free_bytes: space.map(|it| it.free_bytes),
        }
    }

    fn text(&self) -> String {
        let location = &self.location;
        let contents = if self.empty {
            format!("It begins as an empty store at {location}.\n")
        } else {
            format!("It continues with only what is at {location} now.\n")
        };
        let Some(mount_point) = &self.mount_point else {
            return contents;
        };

        let free = self
            .free_bytes
            .map(|it| format!(", with {} free", size(it)));
        format!(
            "{contents}That is on the file system mounted at {mount_point}{}.\n\
             If you meant another disk, mount it and accept again.\n",
            free.unwrap_or_default()
        )
    }
}

impl Output for AcceptedView {
    fn text(&self) -> String {
        let store = self.store.as_ref().map(StoreView::text).unwrap_or_default();
        format!(
            "The store `{}` is accepted.\n{store}{}\n",
            self.accepted, self.next
        )
    }
}

/// The highest folder above a canonical path that is on the same device.
fn mount_point(path: &Path) -> Option<&Path> {
    let device = path.metadata().ok()?.dev();
    let is_on_device = |dir: &&Path| dir.metadata().is_ok_and(|it| it.dev() == device);
    path.ancestors().take_while(is_on_device).last()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_store_is_named_with_its_file_system() {
        let disk = tempfile::tempdir().unwrap();
        std::fs::create_dir(disk.path().join("lost+found")).unwrap();
        for dir in [disk.path(), &disk.path().join("not/created")] {
            let text = StoreView::of_folder(dir).text();
            for part in ["an empty store", "mounted at /", " free"] {
                assert!(text.contains(part), "{text}");
            }
        }

        std::fs::write(disk.path().join("holds"), "").unwrap();
        assert!(!StoreView::of_folder(disk.path()).empty);
        assert_eq!(
            mount_point(Path::new("/proc/self")),
            Some(Path::new("/proc"))
        );
    }
}
