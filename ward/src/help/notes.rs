//! The notes of `--help`: how a command behaves beyond its usual use. They are in `notes.txt`: a
//! line `[COMMAND]`, then paragraphs and lists in Markdown that reads well in a terminal.

use std::collections::HashMap;
use std::sync::LazyLock;

/// The notes of a command; `path` is `route add`.
pub(super) fn of(path: &str) -> Option<&'static str> {
    // Every start of the tool asks for each section, so the text is read only once.
    static SECTIONS: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| sections().collect());

    SECTIONS.get(path).copied()
}

/// Each heading with the text after it.
fn sections() -> impl Iterator<Item = (&'static str, &'static str)> {
    let sections = NOTES.split("\n[").skip(1);
    sections.filter_map(|section| section.trim_end().split_once("]\n"))
}

const NOTES: &str = include_str!("notes.txt");

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::commands::Cli;

    #[test]
    fn each_section_is_in_the_long_help_of_a_visible_command() {
        let mut root = Cli::definition();
        let mut paths = HashSet::new();
        for (path, text) in sections() {
            assert!(paths.insert(path), "[{path}] occurs twice");

            let mut command = &mut root;
            for name in path.split(' ') {
                command = command.find_subcommand_mut(name).expect(path);
                assert!(!command.is_hide_set(), "{path}");
            }
            let beginning = text.lines().next().unwrap();
            let long = command.render_long_help().to_string();
            let short = command.render_help().to_string();
            assert!(long.contains(beginning), "{path}");
            assert!(!short.contains(beginning), "{path}");
        }
        assert_eq!(paths.len(), NOTES.matches("\n[").count());
    }
}
