//! Limits and periods of feeds.

use std::time::Duration;

use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};

// What is stored.

pub(crate) const FEEDS_MAX: usize = 256;
/// Of all feeds together; also the files of one folder, and the links of one address.
pub const DOCUMENTS_MAX: usize = 50_000;
/// Of all feeds together, and at most a quarter of the store.
pub(crate) const STORED_BYTES_MAX: u64 = 512 << 20;
/// A file with fewer scores, as from FIRST's API, does not replace a complete one.
pub(crate) const EPSS_COMPLETE_MIN: usize = 50_000;
pub(crate) const REMARKS_MAX: usize = 1_000;
pub(crate) const NAME_BYTES_MAX: usize = 64;
/// A path, a file's name, an address, an `ETag`.
pub(crate) const PATH_BYTES_MAX: usize = 1_024;
pub(crate) const CA_BYTES_MAX: usize = 512 << 10;
pub(crate) const CREDENTIALS_BYTES_MAX: usize = 64 << 10;

/// The files of one upload, or of one transaction.
pub const BATCH_FILES_MAX: usize = 1_000;
/// Files are collected until they have this size.
pub const BATCH_BYTES: usize = 8 << 20;

// Folders.

/// A file is read once it is unchanged between two scans.
pub(crate) const SCAN_INTERVAL: Duration = Duration::from_millis(1_500);
/// A scan that finds no further file for so long, as when a file server is away, is reported.
pub(crate) const SCAN_TIMEOUT: Duration = Duration::from_secs(120);
/// A scan reads files for so long, and leaves the rest to the next.
pub(crate) const SCAN_READING_MAX: Duration = Duration::from_secs(30);
/// With CVE records, which do not count towards `DOCUMENTS_MAX` until they are stored.
pub(crate) const FOLDER_ENTRIES_MAX: usize = 900_000;
/// A folder with more CVE records is uploaded only if the collector cannot read it itself.
pub const UPLOADED_RECORDS_MAX: u64 = 1_000;

/// The pause after a scan without changes: a millisecond for each CVE record.
pub(crate) fn scan_pause(record_files: u64) -> Duration {
    SCAN_INTERVAL.max(Duration::from_millis(record_files))
}

// Addresses.

pub(crate) const EVERY_MIN_MS: u64 = MINUTE_MS;
pub(crate) const EVERY_MAX_MS: u64 = 30 * DAY_MS;
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(300);
/// One attempt with all its documents; the next continues where it ended.
pub(crate) const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3_600);
pub(crate) const REDIRECTS_MAX: usize = 5;
/// The ROLIE feeds or directories of one provider.
pub(crate) const INDEXES_MAX: usize = 32;
/// An attempt ends after so many documents in a row have failed.
pub(crate) const FAILED_DOWNLOADS_MAX: u32 = 3;
/// After the first failure, unless the address is requested more often anyway.
pub(crate) const BACKOFF_FIRST_MS: u64 = MINUTE_MS;
pub(crate) const BACKOFF_MAX_MS: u64 = 6 * HOUR_MS;
pub(crate) const RETRY_AFTER_MAX_MS: u64 = DAY_MS;
/// Publishers correct documents without changing their date, so each is requested this often.
pub(crate) const REVALIDATE_MS: u64 = DAY_MS;
/// Between checks that each followed feed has its task.
pub(crate) const SUPERVISION_INTERVAL: Duration = Duration::from_secs(60);

// TAXII.

/// The `limit` of a request; a server may send fewer.
pub(crate) const TAXII_PAGE_OBJECTS: usize = 1_000;
/// This and the next two limit one attempt, whose objects are in memory until the last page.
pub(crate) const TAXII_PAGES_MAX: usize = 2_000;
pub(crate) const TAXII_BYTES_MAX: usize = 128 << 20;
pub(crate) const TAXII_READ_MAX: Duration = Duration::from_mins(20);
/// Pages are joined to files of up to this size.
pub(crate) const TAXII_FILE_BYTES: usize = 4 << 20;
/// After so many attempts with new objects the whole collection is read, and replaces them.
pub(crate) const TAXII_INCREMENTS_MAX: usize = 48;
/// The API roots, and the collections, that an error lists.
pub(crate) const TAXII_LISTED_MAX: usize = 10;
/// For objects that were sent and are pending.
pub(crate) const TAXII_PENDING_MAX: Duration = Duration::from_secs(60);

// Dates.

/// Nothing shows that an older copy still has all advisories of its source.
pub(crate) const COPY_OLD_MS: u64 = 30 * DAY_MS;
/// CISA changes KEV every few days, FIRST changes EPSS every day.
pub(crate) const SCORES_OLD_MS: u64 = 30 * DAY_MS;
pub(crate) const ADVISORIES_OLD_MS: u64 = 365 * DAY_MS;
/// A document that is dated further ahead is wrong, and does not exclude its successors.
pub(crate) const DATE_AHEAD_MAX_MS: u64 = 2 * DAY_MS;

const _: () = assert!(
    BATCH_BYTES + advisories::FILE_BYTES_MAX + BATCH_FILES_MAX * 2 * PATH_BYTES_MAX
        < collector_api::limits::MESSAGE_BYTES_MAX
);
