//! Limits of the report. Together they bound every row to less than a page.

use common::time::DAY_MS;

pub(crate) const TREND_MONTHS_MAX: usize = 12;

/// Open findings that are described.
pub(crate) const WORST_ROWS_MAX: usize = 5;

/// Acceptances that are printed; the figures have all.
pub(crate) const ACCEPTANCE_ROWS_MAX: usize = 6;

/// An acceptance that ends within so many days ends before the next report.
pub(crate) const ENDING_DAYS: u64 = 30;

/// If the newest advisory or KEV catalog is older, the report says that later ones may be missing.
pub(crate) const FEED_AGE_DAYS_MAX: u64 = 90;

/// The printed part of a name.
pub(crate) const NAME_CHARS_MAX: usize = 70;

/// The printed part of a reason or a title.
pub(crate) const TEXT_CHARS_MAX: usize = 200;

/// Events that a report reads in one call.
pub(crate) const REPORT_PAGE_EVENTS: u32 = 10_000;

/// Calls for the events of one report.
pub(crate) const REPORT_PAGES_MAX: usize = 20;

// The difference report.

/// The period of the first report.
pub(crate) const FIRST_REPORT_MS: u64 = 31 * DAY_MS;

/// A report counts what was seen within this time as there, also if its period is shorter.
pub(crate) const REPORT_RECENT_MS: u64 = 7 * DAY_MS;

/// Documents that hold the text of one report.
pub(crate) const REPORT_PARTS_MAX: usize = 128;
