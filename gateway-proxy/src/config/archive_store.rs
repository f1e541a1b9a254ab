//! Checks `[archive.store]`: where the closed segments of an archive are copied to.

use std::path::Path;
use std::time::Duration;

use archive::writer::{StoreLocation, UploadSettings};

use super::{ConfigError, file, meaningless};

/// `archive` is the folder of the original, and `local_retention` the checked `keep_local_days`.
pub(super) fn check(
    written: &file::ArchiveStore,
    archive: &Path,
    local_retention: Option<Duration>,
) -> Result<UploadSettings, ConfigError> {
    let refuse = |key: &str, message: &str| meaningless(format!("archive.{key}"), message.into());
    let Some(store) = written.location() else {
        return refuse("store", "name either a url or a folder");
    };

    if let Some(key) = unused_key(written) {
        let other = written.url.as_ref().map_or("folder", |_| "url");
        let message = format!("has no effect with `{other}`; remove it");
        return refuse(&format!("store.{key}"), &message);
    }

    match &store {
        StoreLocation::S3(settings) => {
            if let Err(error) = settings.place() {
                return refuse("store.url", &error.to_string());
            }
        }
        StoreLocation::Folder(settings) => {
            let dir = &settings.dir;
            if !dir.is_absolute() || dir.to_string_lossy().contains(char::is_control) {
                return refuse("store.folder", "write an absolute path");
            }
            if dir.starts_with(archive) || archive.starts_with(dir) {
                return refuse("store.folder", "name a folder apart from the archive's");
            }
        }
    }

    Ok(UploadSettings {
        store,
        local_retention,
    })
}

/// A key that only the other kind of store has.
fn unused_key(written: &file::ArchiveStore) -> Option<&'static str> {
    if written.url.is_some() {
        return written.reserve_gib.map(|_| "reserve_gib");
    }

    let of_s3 = [
        ("endpoint", written.endpoint.is_some()),
        ("region", written.region.is_some()),
        ("ca", written.ca.is_some()),
        ("credentials", written.credentials.is_some()),
        ("keep_local_days", written.local_retention_days.is_some()),
    ];
    let (key, _) = of_s3.into_iter().find(|(_, is_set)| *is_set)?;
    Some(key)
}
