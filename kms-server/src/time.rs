//! Times as text, for people and Cedar.

/// Milliseconds since 1970-01-01 UTC as RFC 3339, to the millisecond; none beyond the year 9999.
pub(crate) fn rfc3339(ms: u64) -> Option<String> {
    let instant = jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?;
    Some(format!("{instant:.3}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_written_to_the_millisecond() {
        assert_eq!(rfc3339(0).unwrap(), "1970-01-01T00:00:00.000Z");
        let moment = rfc3339(1_795_000_000_120).unwrap();
        assert_eq!(moment, "2026-11-18T11:06:40.120Z");
        assert_eq!(rfc3339(u64::MAX), None);
    }
}
