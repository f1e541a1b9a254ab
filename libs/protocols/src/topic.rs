//! MQTT's topic filters (5.0, 4.7), and which of them covers which.

use std::str::FromStr;

/// A topic, or many: `+` matches one level, `#` at the end all below.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicFilter(String);

impl TopicFilter {
    /// Whether this covers everything that `requested` covers, which is a filter itself, or a
    /// topic.
    #[must_use]
    pub fn covers(&self, requested: &str) -> bool {
        // Topics of the broker's own begin so, and no wildcard matches them.
        if requested.starts_with('$') && self.0.starts_with(['+', '#']) {
            return false;
        }
        let mut known = self.0.split('/');
        let mut levels = requested.split('/');
        loop {
            match (known.next(), levels.next()) {
                (Some("#"), _) | (None, None) => return true,
                (Some("+"), Some(level)) if level != "#" => {}
                (Some(known), Some(level)) if known == level => {}
                (Some(_) | None, _) => return false,
            }
        }
    }
}

/// A text that an MQTT server would not take for a filter.
#[derive(Debug, thiserror::Error)]
#[error("write a topic, or a filter such as `ward-3/+/alarm` or `ward-3/#`")]
pub struct BadTopicFilter;

impl FromStr for TopicFilter {
    type Err = BadTopicFilter;

    fn from_str(text: &str) -> Result<Self, BadTopicFilter> {
        if is_filter(text) {
            Ok(Self(text.to_owned()))
        } else {
            Err(BadTopicFilter)
        }
    }
}

/// Whether a server takes it for a filter.
pub(super) fn is_filter(text: &str) -> bool {
    let mut levels = text.rsplit('/');
    let last = levels.next().unwrap_or_default();
    let is_level = |level: &str| level == "+" || !level.contains(['+', '#']);
    let fits = (1..=usize::from(u16::MAX)).contains(&text.len()) && !text.contains('\0');
    fits && (last == "#" || is_level(last)) && levels.all(is_level)
}

/// Whether something can be published there.
pub(super) fn is_topic(text: &str) -> bool {
    is_filter(text) && !text.contains(['+', '#'])
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: `#` covers the broker's own topics; `+` covers `#`.
    #[test]
    fn a_filter_covers_what_is_below_it_and_no_more() {
        let cases = [
            ("ward-3/#", "ward-3/mon-1/hr", true),
            ("ward-3/#", "ward-3", true),
            ("ward-3/#", "ward-3/+/#", true),
            ("ward-3/#", "ward-30/hr", false),
            ("ward-3/#", "#", false),
            ("ward-3/#", "+/hr", false),
            ("ward-3/+/hr", "ward-3/mon-1/hr", true),
            ("ward-3/+/hr", "ward-3/+/hr", true),
            ("ward-3/+/hr", "ward-3/mon-1/hr/raw", false),
            ("ward-3/+/hr", "ward-3/#", false),
            ("ward-3/+", "ward-3/#", false),
            ("ward-3/+", "ward-3", false),
            ("#", "anything/at/all", true),
            ("#", "$SYS/broker/clients", false),
            ("+/broker", "$SYS/broker", false),
            ("$SYS/#", "$SYS/broker", true),
            ("$SYS/#", "#", false),
            ("a", "a/", false),
            ("a/", "a/", true),
        ];
        for (known, requested, covered) in cases {
            let filter: TopicFilter = known.parse().unwrap();
            assert_eq!(filter.covers(requested), covered, "{known} {requested}");
        }
    }

    #[test]
    fn invalid_topic_filters_are_refused() {
        for bad in ["", "a#", "#/a", "a/#/b", "a+", "+a/b", "a\0"] {
            assert!(!is_filter(bad), "{bad:?}");
        }
        assert!(is_filter("+/a/#") && !is_topic("+/a"));
        assert!(is_topic("/a//b"));
    }
}
