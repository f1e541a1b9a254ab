//! Times as people and programs read them.

use jiff::Timestamp;

/// Milliseconds since 1970-01-01 UTC as RFC 3339 in UTC, to the millisecond; `None` beyond the year
/// 9999.
#[must_use]
pub fn rfc3339(ms: u64) -> Option<String> {
    let time = Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?;
    Some(format!("{time:.3}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rfc_3339_up_to_the_year_9999() {
        assert_eq!(rfc3339(0).unwrap(), "1970-01-01T00:00:00.000Z");
        let time = rfc3339(1_795_000_000_123).unwrap();
        assert_eq!(time, "2026-11-18T11:06:40.123Z");
        assert_eq!(rfc3339(u64::MAX), None);
    }
}
