//! Limits of the report. Together they bound every row to less than a page.

pub(super) const TREND_MONTHS_MAX: usize = 12;

/// Open findings that are described.
pub(super) const WORST_ROWS_MAX: usize = 5;

/// Acceptances that are printed; the figures have all.
pub(super) const ACCEPTANCE_ROWS_MAX: usize = 6;

/// An acceptance that ends within so many days ends before the next report.
pub(super) const ENDING_DAYS: u64 = 30;

/// If the newest advisory or KEV catalog is older, the report says that later ones may be missing.
pub(super) const FEED_AGE_DAYS_MAX: u64 = 90;

/// The printed part of a name.
pub(super) const NAME_CHARS_MAX: usize = 70;

/// The printed part of a reason or a title.
pub(super) const TEXT_CHARS_MAX: usize = 200;
