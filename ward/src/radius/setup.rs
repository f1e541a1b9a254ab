//! Writes the files that connect FreeRADIUS to Ward. They do nothing until a site calls them.

use std::path::{Path, PathBuf};

use super::entries::{Answers, EntriesFile};
use super::settings::Folder;
use crate::error::{Failure, Reason};

/// Returns the files that it has written. Existing entries and settings stay.
pub(crate) fn install(folder: &Folder) -> Result<Vec<PathBuf>, Failure> {
    let module = folder.path.join("mods-enabled/ward");
    let policy = folder.path.join("policy.d/ward");
    if ![&module, &policy]
        .iter()
        .all(|path| path.parent().is_some_and(Path::is_dir))
    {
        let sentence = format!(
            "{} has no mods-enabled and policy.d that you can read: install FreeRADIUS 3, run this \
             as root, or name its folder with --freeradius",
            folder.path.display()
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }

    // In this order, FreeRADIUS can start after each of them.
    let no_entries = EntriesFile::new(&Answers::new(), false).text;
    let initial = [
        (folder.entries_file(), no_entries.as_str()),
        (folder.reload_file(), RELOAD),
        (folder.settings_file(), SETTINGS),
    ];
    let missing = initial.into_iter().filter(|(path, _)| !path.exists());

    let mut written = Vec::new();
    for (path, text) in missing.chain([(module, MODULE), (policy, POLICY)]) {
        let parent = path.parent().unwrap_or(&folder.path);

        sys::file::create_dirs(parent, 0o750)
            .and_then(|()| sys::file::write_atomic(&path, text.as_bytes(), FILE_MODE))
            .map_err(|error| Failure::io("the files are incomplete", &error))?;
        written.push(path);
    }
    Ok(written)
}

pub(super) const FILE_MODE: u32 = 0o640;

const RELOAD: &str = "# `ward vlan follow` gives this file a new date before each reload.\n";
const MODULE: &str = include_str!("../../../deploy/freeradius/module");
const POLICY: &str = include_str!("../../../deploy/freeradius/policy");
const SETTINGS: &str = include_str!("../../../deploy/freeradius/ward.toml");
