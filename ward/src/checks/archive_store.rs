//! Checks `[archive.store]`: writes a small file there, and removes it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use archive::maintenance::upload::FolderStore;
use archive::reader::{S3Store, StoreSettings};
use archive::writer::{FolderSettings, StoreLocation};
use gateway_proxy::config::file::ArchiveStore;

use super::hanging::hangs;
use crate::report::Report;

pub(super) fn report(report: &mut Report, written: &ArchiveStore, archive: &Path) {
    match written.location() {
        Some(StoreLocation::S3(settings)) => try_s3(report, settings),
        Some(StoreLocation::Folder(settings)) => try_folder(report, settings, archive),
        // The check of the settings reports that.
        None => {}
    }
}

fn try_s3(report: &mut Report, settings: StoreSettings) {
    let subject = "archive.store";
    let url = settings.url.clone();
    let tried = match S3Store::new(settings).and_then(|store| store.trial()) {
        Ok(tried) => tried,
        Err(error) => return report.error(subject, &error),
    };
    report.ok(subject, format!("{url} can be written"));
    if tried.replaces {
        let finding = format!("{url} overwrites existing files in conditional writes");
        let remedy = "the store ignores If-None-Match, so that two archives in one place are \
                      noticed late: give each core a url of its own";
        report.warn(subject, finding, remedy);
    }
    if tried.keeps_versions {
        let finding = format!("{url} keeps versions of what is removed, or does not list them");
        let remedy = "what expires here is hidden there, and removed once the store permits \
                      that: let the bucket's retention end with that of the archive, and permit \
                      s3:ListBucketVersions and s3:DeleteObjectVersion";
        report.warn(subject, finding, remedy);
    }
}

/// Only warns: a core starts and serves without its share.
fn try_folder(report: &mut Report, settings: FolderSettings, archive: &Path) {
    let subject = "archive.store.folder";
    let remedy = "until that is corrected, new segments get no copy";
    let folder = settings.dir.clone();
    let shown = folder.display();

    if hangs(&folder) {
        return report.warn(subject, format!("{shown} does not answer"), remedy);
    }
    if let Err(error) = FolderStore::new(settings).probe() {
        return report.warn(subject, error.to_string(), remedy);
    }
    report.ok(subject, format!("{shown} can be written"));

    let disk_of = |path: &Path| path.metadata().ok().map(|it| it.dev());
    if !hangs(archive) && disk_of(&folder) == disk_of(archive) {
        let finding = format!("{shown} is on the same disk as the archive");
        report.warn(subject, finding, "mount a share of another machine there");
    }
}
