//! Durations as they are typed and shown: a whole number and one unit.

use std::time::Duration;

use common::duration::UNITS;
pub(super) use common::duration::{read, written};
use common::time::rounded;

use crate::screen;

/// Writes a duration in days, hours, minutes or seconds, rounded down to at least 2 of the unit:
/// `2 min` on a screen, as the console does, and `2m` in a pipe.
pub(crate) fn approximate(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let in_pipe = match UNITS[1..].iter().find(|(_, unit_s)| seconds >= 2 * unit_s) {
        Some((unit, unit_s)) => format!("{}{unit}", seconds / unit_s),
        None => format!("{seconds}s"),
    };
    screen::choose(rounded(duration), in_pipe)
}

/// The same for an age that a pipe gets in seconds: `120 s`.
pub(crate) fn age(seconds: u64) -> String {
    screen::choose(
        rounded(Duration::from_secs(seconds)),
        format!("{seconds} s"),
    )
}

/// Reads an age, or a time from now.
pub(crate) fn span(text: &str) -> Result<Duration, &'static str> {
    read(text, "smhdy", Duration::MAX).ok_or("write a number and s, m, h, d or y, such as 90d")
}

pub(super) fn join_ttl(text: &str) -> Result<Duration, &'static str> {
    read(text, "smh", JOIN_TTL_MAX).ok_or("write a number and s, m or h, such as 10m; at most 24h")
}

/// What the cluster grants at most.
const JOIN_TTL_MAX: Duration = Duration::from_hours(24);

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    #[test]
    fn lives_are_numbers_with_a_unit() {
        assert_eq!(join_ttl("10m").unwrap(), Duration::from_secs(600));
        assert_eq!(join_ttl("24h").unwrap(), Duration::from_secs(86_400));
        for odd in ["", "10", "0s", "25h", "-1m", "m", "1d", "10é"] {
            assert!(join_ttl(odd).is_err(), "{odd}");
        }
    }

    #[test]
    fn a_whole_number_and_one_unit_is_read_and_nothing_else() {
        for (text, seconds) in [("1s", 1), ("90m", 5_400), ("24h", 86_400), ("1d", 86_400)] {
            let read = read(text, "smhd", DAY);
            assert_eq!(read, Some(Duration::from_secs(seconds)), "{text}");
        }
        for text in [
            "",
            "s",
            "0s",
            "1",
            "-1s",
            "1.5h",
            "25h",
            "1y",
            "1é",
            "99999999999999999d",
        ] {
            assert_eq!(read(text, "smhd", DAY), None, "{text}");
        }
    }

    #[test]
    fn an_age_is_rounded_down() {
        let all = [0, 119, 120, 7_199, 172_800].map(|it| approximate(Duration::from_secs(it)));
        assert_eq!(all, ["0s", "119s", "2m", "119m", "2d"]);
    }

    #[test]
    fn the_largest_unit_that_fits_is_written() {
        let written = |seconds| written(Duration::from_secs(seconds), "dhm");
        let all = [1, 60, 90, 5_400, 7_200, 86_400, 31_536_000].map(written);
        assert_eq!(all, ["1s", "1m", "90s", "90m", "2h", "1d", "365d"]);
    }
}
