//! What all lists share: their order, the count at their end, and how a location is matched.

use common::text::{counted, grouped};

/// Sorts by a text, as people do: without regard to case, and `mon-2` before `mon-10`. Without a
/// key the items stay in the cluster's order.
pub(crate) fn sort<T>(items: &mut [T], key: Option<impl Fn(&T) -> String>, reverse: bool) {
    if let Some(key) = key {
        items.sort_by_cached_key(|item| natural(&key(item)));
    }
    if reverse {
        items.reverse();
    }
}

/// The last line of a list: `2 000 devices`, or `12 of 2 000 devices` where filters left some out.
pub(crate) fn count_line(shown: usize, all: usize, noun: &str) -> String {
    let all_counted = counted(all as u64, noun);
    if shown == all {
        format!("{all_counted}\n")
    } else {
        format!("{} of {all_counted}\n", grouped(shown as u64))
    }
}

/// Whether a location has this part, as a whole and in any case: `ICU-2` is in `icu-2, bed 4` and
/// not in `ICU-20`. The empty part matches the empty location.
pub(crate) fn is_in_location(location: &str, part: &str) -> bool {
    let location = location.to_lowercase();
    let part = part.trim().to_lowercase();
    if part.is_empty() {
        return location.is_empty();
    }
    location.match_indices(&part).any(|(at, _)| {
        !location[..at].ends_with(char::is_alphanumeric)
            && !location[at + part.len()..].starts_with(char::is_alphanumeric)
    })
}

/// The text in lower case, with every number padded to the same width.
fn natural(text: &str) -> Vec<u8> {
    let text = text.to_lowercase();
    let same_kind = |one: &u8, next: &u8| one.is_ascii_digit() == next.is_ascii_digit();
    let mut key = Vec::new();
    for run in text.as_bytes().chunk_by(same_kind) {
        if run.first().is_some_and(u8::is_ascii_digit) {
            key.resize(key.len() + NUMBER_DIGITS.saturating_sub(run.len()), b'0');
        }
        key.extend(run);
    }
    key
}

/// Those of the largest `u64`.
const NUMBER_DIGITS: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_in_names_are_sorted_by_value() {
        let mut names = ["mon-10", "Pump-1", "mon-2", "mon"];
        sort(&mut names, Some(|name: &&str| (*name).to_owned()), false);
        assert_eq!(names, ["mon", "mon-2", "mon-10", "Pump-1"]);
    }

    #[test]
    fn a_location_is_matched_by_whole_parts() {
        for (location, part, expected) in [
            ("ICU-2", "icu-2", true),
            ("North, ICU-2, bed 4", "ICU-2", true),
            ("ICU-2", "ICU", true),
            ("ICU-20", "ICU-2", false),
            ("NICU", "ICU", false),
            ("Röntgen", "RÖNTGEN", true),
            ("", "", true),
            ("ICU", "", false),
        ] {
            assert_eq!(is_in_location(location, part), expected, "{location}");
        }
    }
}
