//! The comment by which a router recognises its saved rules of segments.

/// Today's scripts begin with it too: a released router refuses to start with any other file.
pub const FIRST_LINE: &str = "# Ward's segments. Load them with `nft -f FILE`; to undo that:\n";

/// Returns whether Ward has written this file, and so may load and replace it.
#[must_use]
pub fn is_segment_script(content: &str) -> bool {
    content.starts_with(FIRST_LINE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_script_of_ward_is_recognised() {
        assert!(is_segment_script(
            "# Ward's segments. Load them with `nft -f FILE`; to undo that:\n\
             #   nft delete table inet ward_segments\n"
        ));
        assert!(!is_segment_script("#!/usr/sbin/nft -f\nflush ruleset\n"));
    }
}
