//! The figures of a report; `ward report --output json` prints them.

mod acceptances;
mod devices;
mod incidents;
mod safeguards;
mod weaknesses;

use common::time::DAY_MS;
use jiff::tz::TimeZone;
use kms_client::health::AreaState;
use serde::Serialize;

pub(super) use self::acceptances::{Acceptance, DecisionCounts};
pub(super) use self::devices::{Encryption, Exposure};
use self::incidents::Incidents;
pub(super) use self::safeguards::{Alarms, Firmware, Routes, Safeguards, Segments};
pub(super) use self::weaknesses::{PatchCounts, Weakness};
use super::month::Month;
use super::sources::Sources;
use crate::limits::{FEED_AGE_DAYS_MAX, TREND_MONTHS_MAX, WORST_ROWS_MAX};

/// The figures of one month, and of the day on which they are made.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// Whose report it is; may be empty.
    pub(super) organization: String,
    pub(super) month: Month,
    #[serde(skip)]
    pub(super) zone: TimeZone,
    /// By the collector's clock.
    pub(super) created_ms: u64,
    /// The month's last totals; `None` if the collector has none of it.
    pub(super) exposure: Option<Exposure>,
    /// From the first month with totals to `month`.
    pub(super) trend: Vec<TrendPoint>,
    /// Those made in the month.
    pub(super) decisions: DecisionCounts,
    /// Those in force today, the first to end first; then the others that were made in the month.
    pub(super) acceptances: Vec<Acceptance>,
    /// Those of the month; `None` if they could not be read, or the month has no totals.
    pub(super) alarms: Option<Alarms>,
    pub(super) today: Today,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct TrendPoint {
    pub(super) month: Month,
    pub(super) exposure: Option<Exposure>,
}

/// What is known only of the time at which the report is made.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Today {
    pub(super) exposure: Exposure,
    pub(super) encryption: Encryption,
    pub(super) safeguards: Safeguards,
    /// This and the next are `None` if they could not be read.
    pub(super) backups: Option<AreaState>,
    pub(super) cases: Option<Incidents>,
    /// Without questions.
    pub(super) open_findings: u64,
    pub(super) worst: Vec<Weakness>,
    /// Whether there are open exploited weaknesses, and all their patches are planned and not late.
    #[serde(skip)]
    pub(super) is_exploited_scheduled: bool,
    /// Of the devices that an advisory affects, open or accepted.
    pub(super) patches: PatchCounts,
    /// 0 without one.
    pub(super) newest_advisory_ms: u64,
    /// The date of the KEV catalog.
    pub(super) kev_ms: Option<u64>,
    pub(super) warnings: Vec<String>,
}

impl Report {
    /// Counts. No I/O, and no clock but the collector's.
    #[must_use]
    pub fn new(sources: &Sources<'_>, organization: &str) -> Self {
        let today = Today::new(sources);
        let created_ms = sources.findings.now_ms;
        let exposure = |month: Month| {
            if month == Month::of(created_ms) {
                return Some(today.exposure);
            }
            let range_ms = month.range_ms();
            let mut days = sources.days.iter();
            let last = days.rfind(|it| range_ms.contains(&it.time_ms));
            last.map(Exposure::new)
        };
        let months = (0..TREND_MONTHS_MAX).rev();
        let trend = months.map(|it| sources.month.minus(it)).map(|month| {
            let exposure = exposure(month);
            TrendPoint { month, exposure }
        });
        let events = exposure(sources.month).and(sources.safeguards.events.as_ref());
        Self {
            organization: organization.trim().to_owned(),
            month: sources.month,
            zone: sources.zone.clone(),
            created_ms,
            exposure: exposure(sources.month),
            trend: trend.skip_while(|it| it.exposure.is_none()).collect(),
            decisions: DecisionCounts::new(sources),
            acceptances: Acceptance::list(sources),
            alarms: events.map(|it| Alarms::new(it, sources.month)),
            today,
        }
    }

    #[must_use]
    pub fn month(&self) -> Month {
        self.month
    }

    /// The month before, if it has totals.
    pub(super) fn previous(&self) -> Option<(Month, Exposure)> {
        let point = self.trend.iter().rev().nth(1)?;
        Some((point.month, point.exposure?))
    }

    /// Whether later advisories or entries of the KEV catalog are probably missing today.
    pub(super) fn has_old_feeds(&self) -> bool {
        let oldest_ms = (self.today.newest_advisory_ms).min(self.today.kev_ms.unwrap_or(u64::MAX));
        self.created_ms.saturating_sub(oldest_ms) > FEED_AGE_DAYS_MAX * DAY_MS
    }

    /// Whether that month is over.
    pub(super) fn is_past(&self) -> bool {
        self.month < Month::of(self.created_ms)
    }
}

impl Today {
    fn new(sources: &Sources<'_>) -> Self {
        let listed = &sources.findings;
        let open = Weakness::list_open(&listed.findings, listed.now_ms);
        let occurrences = listed.findings.iter().flat_map(|it| &it.occurrences);
        let cases = sources.safeguards.cases.as_deref();
        let dates = sources.feeds.iter().map(|it| it.newest_advisory_ms);
        let exploited: Vec<_> = open.iter().filter(|it| it.is_exploited()).collect();
        let is_exploited_scheduled =
            !exploited.is_empty() && exploited.iter().all(|it| it.patches.planned == it.devices);
        Self {
            exposure: Exposure {
                time_ms: listed.now_ms,
                ..listed
                    .totals
                    .as_ref()
                    .map(Exposure::new)
                    .unwrap_or_default()
            },
            encryption: Encryption::new(sources.snapshot),
            safeguards: Safeguards::new(sources),
            backups: sources.safeguards.backups,
            cases: cases.map(|all| Incidents::new(all, listed.now_ms)),
            open_findings: open.len() as u64,
            worst: open.into_iter().take(WORST_ROWS_MAX).collect(),
            is_exploited_scheduled,
            patches: PatchCounts::new(occurrences, listed.now_ms),
            newest_advisory_ms: dates.max().unwrap_or(0),
            kev_ms: sources.feeds.iter().filter_map(|it| it.kev_ms).max(),
            warnings: (listed.totals.iter())
                .flat_map(|totals| &totals.stale_sources)
                .chain(&listed.warnings)
                .chain(&sources.safeguards.errors)
                .cloned()
                .collect(),
        }
    }
}
