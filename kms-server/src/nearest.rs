//! Finds the known name that was probably meant by one that is not known.

/// The known name that differs least from `typed`, if one is close: ignoring case, at most one
/// letter in four is wrong, missing, added or swapped. None if `typed` itself is known.
#[must_use]
pub fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let known: Vec<_> = known.into_iter().collect();
    if known.contains(&typed) {
        return None;
    }
    let typed = typed.to_lowercase();
    let far = (typed.chars().count() / 4).max(1);
    let known = known.into_iter().map(|name| {
        let distance = strsim::damerau_levenshtein(&typed, &name.to_lowercase());
        (distance, name)
    });
    let (distance, name) = known.min()?;
    (distance <= far).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_name_is_found_and_a_far_one_is_not() {
        let known = ["mon-1", "mon-2", "pump-7", "ct-1"];
        for (typed, meant) in [
            ("mon1", Some("mon-1")),
            ("Mon-2", Some("mon-2")),
            ("pmup-7", Some("pump-7")),
            ("ct1", Some("ct-1")),
            ("mon-1", None),
            ("device", None),
            ("", None),
        ] {
            assert_eq!(nearest(typed, known), meant, "{typed}");
        }
        assert_eq!(nearest("mon-1", []), None);
    }
}
