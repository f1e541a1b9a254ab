//! Limits of reading a report. Those of what is stored are in `collector_api::limits`.

/// A report, unpacked.
pub const REPORT_BYTES_MAX: u64 = 2 << 30;

/// The beginning by which a report is recognised. Qualys lists all targets above the header.
pub const HEAD_BYTES: u64 = 1 << 20;

/// One text or tag of XML, or one row of CSV: the most of a file that is in memory at a time.
pub(crate) const ITEM_BYTES_MAX: u64 = 16 << 20;

/// How deep the elements of XML are nested.
pub(crate) const DEPTH_MAX: usize = 32;

/// Reports that are joined in one file.
pub(crate) const REPORTS_MAX: usize = 100;

/// Hosts and lines that are skipped or refused. Nessus may list each address of a /16 as dead.
pub(crate) const OMITTED_MAX: usize = 200_000;

/// The open ports of one host, and the checks that have failed on it.
pub(crate) const HOST_LIST_MAX: usize = 256;

/// What a report calls a host.
pub(crate) const NAME_CHARS_MAX: usize = 253;
