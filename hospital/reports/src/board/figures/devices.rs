//! Divides the devices in service into groups that add up.

use collector_api::v1::FindingTotals;
use inventory::{Protection, Snapshot};
use serde::Serialize;

/// Devices by their worst open finding.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Exposure {
    pub(crate) time_ms: u64,
    /// The sum of the next five.
    pub(crate) devices: u64,
    pub(crate) exploited: u64,
    /// Critical or high.
    pub(crate) other_serious: u64,
    /// Without a score.
    pub(crate) unrated: u64,
    /// Medium or low.
    pub(crate) lesser: u64,
    pub(crate) none_open: u64,
    /// This and the next three are in any of the five groups.
    pub(crate) accepted: u64,
    pub(crate) unmatched: u64,
    /// With an open question, and not known to be affected by an advisory.
    pub(crate) questions: u64,
    /// All with an open question.
    pub(crate) undecided: u64,
    /// Those whose operating system is not known; `None` if they were not counted.
    pub(crate) unknown_systems: Option<u64>,
    /// Those whose system is known, but was not compared with the weaknesses that attackers use.
    pub(crate) unchecked_systems: Option<u64>,
    /// How many advisories were matched.
    pub(crate) advisories: u64,
}

/// Devices by the weakest protection of their traffic.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Encryption {
    /// The sum of the next four.
    pub(crate) devices: u64,
    pub(crate) end_to_end: u64,
    pub(crate) all_but_last_metre: u64,
    pub(crate) unprotected: u64,
    pub(crate) no_traffic: u64,
    /// Hosts that are not enrolled, and so are none of `devices`.
    pub(crate) unknown_hosts: u64,
}

impl Exposure {
    pub(super) fn new(totals: &FindingTotals) -> Self {
        Self {
            time_ms: totals.time_ms,
            devices: totals.devices,
            exploited: totals.exploited_devices,
            other_serious: (totals.urgent_devices).saturating_sub(totals.exploited_devices),
            unrated: totals.unrated_devices,
            lesser: totals
                .open_devices
                .saturating_sub(totals.urgent_devices + totals.unrated_devices),
            none_open: totals.devices.saturating_sub(totals.open_devices),
            accepted: totals.accepted_devices,
            unmatched: totals.unmatched_devices,
            questions: totals.question_devices,
            undecided: totals.undecided_devices.unwrap_or(totals.question_devices),
            unknown_systems: totals.unknown_system_devices,
            unchecked_systems: totals.unchecked_system_devices,
            advisories: totals.advisories,
        }
    }

    /// Whether the operating system of some device was not checked.
    pub(crate) fn has_unchecked_systems(&self) -> bool {
        [self.unknown_systems, self.unchecked_systems] != [Some(0); 2]
    }

    /// Known to be exploited, critical or high.
    pub(crate) fn serious(&self) -> u64 {
        self.exploited + self.other_serious
    }
}

impl Encryption {
    pub(super) fn new(snapshot: &Snapshot) -> Self {
        let mut counts = Self::default();
        for row in &snapshot.rows {
            counts.unknown_hosts += u64::from(!row.is_enrolled());
            if !row.is_in_service() {
                continue;
            }
            counts.devices += 1;
            *match row.protection {
                Protection::EndToEnd => &mut counts.end_to_end,
                Protection::AllButLastMetre => &mut counts.all_but_last_metre,
                Protection::Plaintext | Protection::PastWard | Protection::NotEnrolled => {
                    &mut counts.unprotected
                }
                Protection::NotKnown => &mut counts.no_traffic,
            } += 1;
        }
        counts
    }
}
