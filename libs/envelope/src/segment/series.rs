//! A series: the segments of an archive that have the same high 32 bits in their numbers. Segments
//! follow each other only within a series (ADR 0099).

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use crate::FormatError;

/// Names a series of segments. In text it is 8 lower-case hexadecimal digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Series(u32);

impl Series {
    /// The series of messages at the default retention, and the only one of format 1's writer.
    pub const DEFAULT: Self = Self(0);

    /// Returns the series for a retention of `days`, or without a limit. It is never the default.
    #[must_use]
    pub fn new(days: Option<u64>, is_imaging: bool) -> Self {
        let days = match days {
            Some(days) => u32::from(u16::try_from(days.max(1)).unwrap_or(u16::MAX)),
            None => UNLIMITED_DAYS,
        };
        Self(2 * days + u32::from(is_imaging))
    }

    /// Returns the series of the segment with this number.
    #[must_use]
    pub fn of(sequence: u64) -> Self {
        Self((sequence >> u32::BITS) as u32)
    }

    /// Returns the number of its first segment.
    #[must_use]
    pub fn first(self) -> u64 {
        self.sequence(1)
    }

    /// Returns all numbers that its segments can have.
    #[must_use]
    pub fn sequences(self) -> RangeInclusive<u64> {
        self.first()..=self.sequence(u32::MAX)
    }

    /// Groups numbers of segments by their series, and sorts each group.
    #[must_use]
    pub fn group(sequences: impl IntoIterator<Item = u64>) -> BTreeMap<Self, Vec<u64>> {
        let mut groups: BTreeMap<Self, Vec<u64>> = BTreeMap::new();
        for sequence in sequences {
            groups.entry(Self::of(sequence)).or_default().push(sequence);
        }
        for group in groups.values_mut() {
            group.sort_unstable();
        }
        groups
    }

    fn sequence(self, position: u32) -> u64 {
        (u64::from(self.0) << u32::BITS) | u64::from(position)
    }
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

impl FromStr for Series {
    type Err = FormatError;

    fn from_str(text: &str) -> Result<Self, FormatError> {
        let series = u32::from_str_radix(text, 16).ok().map(Self);
        let canonical = series.filter(|series| series.to_string() == text);
        canonical.ok_or(FormatError::NotCanonical { what: WHAT })
    }
}

/// One more than the most days that a series can name.
const UNLIMITED_DAYS: u32 = 65_536;

const WHAT: &str = "the number of a series of segments";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_and_imaging_name_the_series() {
        let cases = [
            (Some(7), true, "0000000f"),
            (Some(7), false, "0000000e"),
            (Some(0), false, "00000002"),
            (Some(65_536), false, "0001fffe"),
            (Some(u64::MAX), true, "0001ffff"),
            (None, false, "00020000"),
        ];
        for (days, is_imaging, text) in cases {
            let series = Series::new(days, is_imaging);
            assert_eq!(series.to_string(), text);
            assert_eq!(text.parse(), Ok(series));
        }
    }

    #[test]
    fn a_series_has_one_text() {
        for text in ["", "f", "0000000F", "+000000f", "00000000f", "0000000f\n"] {
            assert!(text.parse::<Series>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn segments_are_numbered_and_grouped_by_series() {
        let images = Series::new(Some(7), true);
        assert_eq!(images.sequences(), 0xf_0000_0001..=0xf_ffff_ffff);
        assert_eq!(*Series::of(u64::MAX).sequences().end(), u64::MAX);

        let groups = Series::group([0xf_0000_0002, 0xffff_ffff, 0xf_0000_0001, 1]);
        let expected = [
            (Series::DEFAULT, vec![1, 0xffff_ffff]),
            (images, vec![0xf_0000_0001, 0xf_0000_0002]),
        ];
        assert_eq!(groups, BTreeMap::from(expected));
    }
}
