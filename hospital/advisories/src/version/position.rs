//! Where a version lies relative to a range.

use std::cmp::Ordering;

use super::range::{Bound, Inclusion, Interval, Range};
use super::value::Version;

/// The answer of a range. Of the answers of its parts the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Position {
    Below,
    /// After an interval or a series.
    Above,
    /// After single versions, which do not say where the vulnerability ends.
    AfterList,
    /// Before a single version or a series, and not named.
    Unlisted,
    /// At a bound, where the text or the version is not exact enough.
    Unclear,
    /// A service pack or a later part of a version that is named.
    Extends,
    /// In an interval or a series.
    Inside,
    Listed,
}

impl Range {
    /// The position, and the version of the range that decides it. `None` if the range is numbered
    /// in another scheme.
    pub(crate) fn position<'a>(&'a self, version: &'a Version) -> Option<(Position, &'a Version)> {
        if let Some(excluded) = self.excluded.iter().find(|it| version.is(it)) {
            return Some((Position::Below, excluded));
        }
        if self.intervals.is_empty() && self.listed.is_empty() {
            return Some((Position::Inside, version));
        }
        let intervals = self.intervals.iter();
        let intervals = intervals.map(|it| self.in_interval(it, version));
        let listed = self.listed.iter();
        let listed = listed.map(|it| Some((self.at_listed(it, version)?, it)));
        let mut best = None::<(Position, &Version)>;
        let mut has_unknown = false;
        for found in intervals.chain(listed) {
            has_unknown |= found.is_none();
            best = best.into_iter().chain(found).max_by_key(|it| it.0);
        }
        // The same numbers with a tail of unknown order are no other scheme.
        let is_unordered = |named: &&Version| {
            (version.has_numbers_of(named)
                || version.may_renumber(named)
                || named.may_renumber(version))
                && version.compare(named).is_none()
        };
        if best.is_none_or(|(position, _)| position < Position::Unclear)
            && let Some(named) = self.versions().find(is_unordered)
        {
            return Some((Position::Unclear, named));
        }
        let is_renumbered = |remarked: &&Version| {
            remarked.reaches(version)
                && remarked.depth() > 1
                && self
                    .versions()
                    .all(|named| version.shared_depth(named) < version.shared_depth(remarked))
        };
        if let Some(remarked) = self.remarked.iter().find(is_renumbered) {
            let position = match self.intervals.as_slice() {
                _ if self.remarked.len() > 1 => Position::Unlisted,
                [
                    Interval {
                        low: None,
                        high: Some(high),
                    },
                ] => {
                    let bound = Bound {
                        version: remarked.clone(),
                        inclusion: high.inclusion,
                    };
                    self.at_high(&bound, version)?
                }
                [] if version.is(remarked) => Position::Listed,
                _ => Position::Unlisted,
            };
            best = best
                .filter(|(own, _)| *own > position)
                .or(Some((position, remarked)));
        }
        // A range for programs has one scheme, so a part that cannot be compared may contain it.
        best.filter(|(it, _)| !(has_unknown && self.is_complete && *it < Position::Inside))
    }

    /// All versions that it names, as a bound or by themselves.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &Version> {
        let bounds = self
            .intervals
            .iter()
            .flat_map(|interval| [&interval.low, &interval.high]);
        bounds
            .flatten()
            .map(|bound| &bound.version)
            .chain(&self.listed)
    }

    /// Whether it lies within one release train, and the version is of another.
    pub(crate) fn is_other_train(&self, version: &Version) -> bool {
        let [
            Interval {
                low: Some(low),
                high: Some(high),
            },
        ] = self.intervals.as_slice()
        else {
            return false;
        };
        version.shared_depth(&high.version) < low.version.shared_depth(&high.version)
    }

    pub(crate) fn ends(&self) -> impl Iterator<Item = &Version> {
        self.intervals
            .iter()
            .filter_map(|interval| Some(&interval.high.as_ref()?.version))
    }

    /// The ends that are not in their intervals, such as the 2.4 of "before 2.4".
    pub(crate) fn first_after(&self) -> impl Iterator<Item = &Version> {
        let ends = self.intervals.iter().filter_map(|it| it.high.as_ref());
        ends.filter(|end| end.inclusion == Inclusion::Excluded)
            .map(|end| &end.version)
    }

    fn at_listed(&self, listed: &Version, version: &Version) -> Option<Position> {
        let order = version.compare(listed)?;
        let is_coarse = version.is_series() || (version.depth() == 1 && !listed.is_series());
        Some(match order {
            Ordering::Equal if is_coarse && version.depth() < listed.depth() => Position::Unclear,
            Ordering::Equal if listed.is_series() => Position::Inside,
            Ordering::Equal => Position::Listed,
            Ordering::Less
                if version.depth() < listed.depth() && version.may_abbreviate(listed) =>
            {
                Position::Unclear
            }
            Ordering::Less if version.has_numbers_of(listed) => Position::Unclear,
            Ordering::Greater if version.is_build_of(listed) => Position::Extends,
            Ordering::Less if self.is_complete => Position::Below,
            Ordering::Less => Position::Unlisted,
            Ordering::Greater if self.is_complete || listed.is_series() => Position::Above,
            Ordering::Greater if version.extends(listed) => Position::Extends,
            Ordering::Greater => Position::AfterList,
        })
    }

    /// Whether it has more than single versions.
    pub(crate) fn has_interval(&self) -> bool {
        !self.intervals.is_empty()
    }

    fn in_interval<'a>(
        &self,
        interval: &'a Interval,
        version: &'a Version,
    ) -> Option<(Position, &'a Version)> {
        if let Some(low) = &interval.low
            && let position @ (Position::Below | Position::Unclear) = self.at_low(low, version)?
        {
            return Some((position, &low.version));
        }
        match &interval.high {
            Some(high) => Some((self.at_high(high, version)?, &high.version)),
            None => Some((Position::Inside, version)),
        }
    }

    fn at_high(&self, high: &Bound, version: &Version) -> Option<Position> {
        let bound = &high.version;
        let is_coarse = version.is_series() && version.depth() < bound.depth();
        Some(match (version.compare(bound)?, high.inclusion) {
            (Ordering::Less, Inclusion::Excluded) if version.lacks_build_of(bound) => {
                Position::Unclear
            }
            (Ordering::Less, _) if version.is_truncation_of(bound) => Position::Unclear,
            (Ordering::Less, _) => Position::Inside,
            (Ordering::Equal, _) if is_coarse => Position::Unclear,
            (Ordering::Equal, Inclusion::Included) => Position::Inside,
            (Ordering::Equal, Inclusion::Unclear) => Position::Unclear,
            _ if version.is_smaller_fraction(bound) => Position::Unclear,
            (_, Inclusion::Excluded) if version.may_precede(bound) => Position::Unclear,
            (_, Inclusion::Excluded) => Position::Above,
            (Ordering::Greater, Inclusion::Included) if version.is_build_of(bound) => {
                Position::Extends
            }
            (Ordering::Greater, _) if !self.is_complete && version.may_pad(bound) => {
                Position::Unclear
            }
            (Ordering::Greater, _) if self.is_complete || !version.extends(bound) => {
                Position::Above
            }
            // "16 through 20" are major versions.
            (Ordering::Greater, Inclusion::Included) if bound.depth() == 1 => Position::Extends,
            // Whether "4.1 and prior" means 4.1.3 is open.
            (Ordering::Greater, _) => Position::Unclear,
        })
    }

    fn at_low(&self, low: &Bound, version: &Version) -> Option<Position> {
        let is_coarse = version.is_series() && version.depth() < low.version.depth();
        let is_shorter = version.depth() < low.version.depth();
        let may_be_bound =
            (is_shorter || !self.is_complete) && version.may_abbreviate(&low.version);
        Some(match version.compare(&low.version)? {
            Ordering::Less if may_be_bound || version.has_numbers_of(&low.version) => {
                Position::Unclear
            }
            Ordering::Less if low.version.is_smaller_fraction(version) => Position::Unclear,
            Ordering::Less => Position::Below,
            Ordering::Equal if is_coarse => Position::Unclear,
            Ordering::Equal if low.inclusion == Inclusion::Excluded => Position::Below,
            Ordering::Equal | Ordering::Greater => Position::Inside,
        })
    }
}
