//! Measures the periods without rules, from the kernel's notifications. Times are since the boot.
//!
//! A removal counts once the same part is added again, by whomever. One that a check of the rules
//! does not undo was of a part that nothing needs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gateway_proxy::firewall::{FirewallGap, Layer};

use crate::host::firewall::netlink::notifications::Part;

#[derive(Default)]
pub(super) struct Gaps {
    removed: BTreeMap<Part, Loss>,
    /// What was found missing without a notification.
    unobserved: Option<Loss>,
    /// What has returned while other parts are still missing, and when the last of it did.
    restored: Option<(Loss, Duration)>,
    /// When a table was first replaced since the last check began.
    replaced: Option<Duration>,
    /// Until they are recorded.
    pub(super) ended: Vec<FirewallGap>,
}

#[derive(Clone)]
pub(super) struct Loss {
    pub(super) since: Duration,
    pub(super) layers: BTreeSet<Layer>,
    pub(super) had_backstop: bool,
    pub(super) is_upper_bound: bool,
}

impl Gaps {
    pub(super) fn removed(&mut self, part: Part, at: Duration, had_backstop: bool) {
        let layer = match part {
            Part::Table(_) => Layer::Nftables,
            Part::RoutingRule { .. } | Part::Route { .. } => Layer::Routing,
            Part::Filter { .. } | Part::Policies(_) => Layer::Backstop,
        };
        self.removed.entry(part).or_insert(Loss {
            since: at,
            layers: [layer].into(),
            had_backstop,
            is_upper_bound: false,
        });
    }

    pub(super) fn added(&mut self, part: &Part, at: Duration) {
        if matches!(part, Part::Table(_)) {
            self.replaced.get_or_insert(at);
        }

        for part in part.all_versions().iter().chain([part]) {
            if let Some(loss) = self.removed.remove(part) {
                self.restore(loss, at);
            }
        }
        self.end_if_complete();
    }

    /// It lasts until the next check that succeeds.
    pub(super) fn found(&mut self, loss: Loss) {
        self.unobserved = Some(loss.merged(self.unobserved.take()));
    }

    /// A check that began then has read the tables. Outdated ones lack rules since their load.
    pub(super) fn listed(&mut self, began: Duration, are_outdated: bool, had_backstop: bool) {
        let since = self.replaced.take().unwrap_or(began);
        if are_outdated {
            self.found(Loss {
                since,
                layers: [Layer::Nftables].into(),
                had_backstop,
                is_upper_bound: true,
            });
        }
    }

    /// The notification that a part has returned may be among the lost ones.
    pub(super) fn overflowed(&mut self) {
        for mut loss in std::mem::take(&mut self.removed).into_values() {
            loss.is_upper_bound = true;
            self.found(loss);
        }
    }

    /// A load of other rules has deleted the former backstop, which the next change may need again.
    pub(super) fn forget_former_versions(&mut self) {
        self.removed.retain(|part, _| part.all_versions().is_none());
    }

    /// A check has found or loaded all rules, and its notifications were passed on.
    pub(super) fn checked(&mut self, began: Duration, ended: Duration) {
        self.removed.retain(|_, loss| loss.since >= began);
        if let Some(loss) = self.unobserved.take() {
            self.restore(loss, ended);
        }
        self.end_if_complete();
    }

    pub(super) fn missing_since(&self) -> Option<Duration> {
        let losses = self.removed.values().chain(&self.unobserved);
        losses.map(|loss| loss.since).min()
    }

    pub(super) fn lacks_table(&self) -> bool {
        self.removed.keys().any(|it| matches!(it, Part::Table(_)))
    }

    pub(super) fn has_lost_backstop(&self) -> bool {
        let mut losses = self.removed.values().chain(&self.unobserved);
        losses.any(|loss| loss.had_backstop && loss.layers.contains(&Layer::Backstop))
    }

    fn restore(&mut self, loss: Loss, at: Duration) {
        let former = self.restored.take().map(|(former, _)| former);
        self.restored = Some((loss.merged(former), at));
    }

    fn end_if_complete(&mut self) {
        let is_complete = self.missing_since().is_none();
        let Some((loss, until)) = self.restored.take_if(|_| is_complete) else {
            return;
        };

        let age_ms = sys::clock::boottime().saturating_sub(until).as_millis() as u64;
        let has_backstop = loss.had_backstop && !loss.layers.contains(&Layer::Backstop);
        self.ended.push(FirewallGap {
            ended_ms: sys::clock::wall_ms().saturating_sub(age_ms),
            duration_ms: until.saturating_sub(loss.since).as_micros().div_ceil(1_000) as u64,
            is_upper_bound: loss.is_upper_bound,
            failed_closed: has_backstop || !loss.layers.contains(&Layer::Nftables),
            missing: loss.layers,
        });
    }
}

impl Loss {
    fn merged(mut self, other: Option<Self>) -> Self {
        if let Some(other) = other {
            self.since = self.since.min(other.since);
            self.layers.extend(other.layers);
            self.had_backstop &= other.had_backstop;
            self.is_upper_bound |= other.is_upper_bound;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for each millisecond: two tables and a filter are removed (`a`, `b`, `f`) or added
    /// (capitals), all filters are removed (`q`), notifications are lost (`!`), a check ends (`=`).
    /// It has found the tables current (`+`) or outdated (`-`).
    /// A gap has its length, whether that is an upper bound, and whether the box failed closed.
    #[track_caller]
    fn check(steps: &str, expected: &[(u64, bool, bool)]) {
        let mut gaps = Gaps::default();
        for (step, at) in steps.chars().zip((0..).map(Duration::from_millis)) {
            let part = match step.to_ascii_lowercase() {
                letter @ ('f' | 'q') => Part::Filter {
                    interface: 2,
                    priority: 1,
                    handle: (letter == 'f').then_some(1),
                },
                letter => Part::Table(letter.into()),
            };
            match step {
                'a'..='z' => gaps.removed(part, at, true),
                'A'..='Z' => gaps.added(&part, at),
                '+' | '-' => gaps.listed(at, step == '-', true),
                '!' => gaps.overflowed(),
                '=' => gaps.checked(at, at),
                _ => {}
            }
        }

        let summary = |it: &FirewallGap| (it.duration_ms, it.is_upper_bound, it.failed_closed);
        assert_eq!(Vec::from_iter(gaps.ended.iter().map(summary)), expected);
    }

    #[test]
    fn a_gap_lasts_from_the_first_removal_until_all_parts_are_back() {
        check("ab.A.B..=", &[(5, false, true)]);
        check("aA..a.A=", &[(1, false, true), (2, false, true)]);
        check("q.F", &[(2, false, true)]);
        check("afAF", &[(3, false, false)]);
    }

    #[test]
    fn a_reload_and_a_part_that_nothing_needs_are_no_gap() {
        check("ABF=!=", &[]);
        check("f=..F=", &[]);
        check("f.aA.=", &[(1, false, true)]);
    }

    #[test]
    fn an_older_copy_of_the_tables_is_a_gap_from_its_load_on() {
        check("A+=..A..-A=+=", &[(5, true, true)]);
    }

    #[test]
    fn after_lost_notifications_the_length_is_an_upper_bound() {
        check("a!..=", &[(4, true, true)]);
    }
}
