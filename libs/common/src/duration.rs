//! Durations as people type them: a whole number and one unit.

use std::time::Duration;

/// Reads a whole number and one of `units`, from one second to `longest`.
#[must_use]
pub fn read(text: &str, units: &str, longest: Duration) -> Option<Duration> {
    let unit = text.chars().last().filter(|unit| units.contains(*unit))?;
    let number: u64 = text[..text.len() - unit.len_utf8()].parse().ok()?;
    let (_, unit_s) = UNITS.iter().find(|(known, _)| *known == unit)?;
    let read = Duration::from_secs(number.checked_mul(*unit_s)?);
    (!read.is_zero() && read <= longest).then_some(read)
}

/// The seconds of each unit, the largest first. A year is 365 days.
pub const UNITS: [(char, u64); 5] = [
    ('y', 365 * 24 * 60 * 60),
    ('d', 24 * 60 * 60),
    ('h', 60 * 60),
    ('m', 60),
    ('s', 1),
];

/// Writes a duration in the largest of `units` of which it is a whole number, or else in seconds.
#[must_use]
pub fn written(duration: Duration, units: &str) -> String {
    let seconds = duration.as_secs();
    let fits = |unit_s: &u64| seconds >= *unit_s && seconds.is_multiple_of(*unit_s);
    let mut taken = UNITS.iter().filter(|(unit, _)| units.contains(*unit));
    match taken.find(|(_, unit_s)| fits(unit_s)) {
        Some((unit, unit_s)) => format!("{}{unit}", seconds / unit_s),
        None => format!("{seconds}s"),
    }
}
