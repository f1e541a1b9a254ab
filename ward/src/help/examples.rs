//! The examples with which every `--help` ends. They are in `examples.txt`: a line `[COMMAND]`,
//! then its command lines and `#` comments. A command that only groups others and has no section
//! shows the first example of its first three.

use std::collections::HashMap;
use std::iter;
use std::sync::LazyLock;

use clap::Command;

use super::notes;
use super::overview::COLUMNS_MAX;

/// The lines of a command's own section; `path` is `route add`, or empty for the tool.
pub(super) fn section(path: &str) -> impl Iterator<Item = &'static str> + use<> {
    // Every start of the tool asks for each section, so the text is read only once.
    static SECTIONS: LazyLock<HashMap<&str, Vec<&str>>> = LazyLock::new(sections);

    SECTIONS.get(path).into_iter().flatten().copied()
}

/// The lines after each heading, up to an empty line or the next heading.
fn sections() -> HashMap<&'static str, Vec<&'static str>> {
    let mut sections = HashMap::new();
    let mut lines = EXAMPLES.lines().peekable();
    let is_example = |line: &&str| !line.is_empty() && !line.starts_with('[');

    while let Some(line) = lines.next() {
        let heading = line
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'));
        if let Some(path) = heading {
            let examples = iter::from_fn(|| lines.next_if(is_example));
            sections.insert(path, examples.collect());
        }
    }
    sections
}

pub(super) fn path_below(path: &str, name: &str) -> String {
    format!("{path} {name}").trim_start().to_owned()
}

/// Puts the examples at the end of the help of a command, and of those below it. In the long help,
/// its notes come before them.
pub(super) fn attach(mut command: Command, path: &str) -> Command {
    let lines: Vec<_> = lines(&command, path).into_iter().map(wrapped).collect();
    let heading = if lines.len() == 1 {
        "Example"
    } else {
        "Examples"
    };
    let examples = format!("{heading}:\n{}", lines.join("\n"));

    if let Some(notes) = notes::of(path) {
        command = command.after_long_help(format!("Notes:\n{notes}\n\n{examples}"));
    }
    command.after_help(examples).mut_subcommands(|below| {
        let path = path_below(path, below.get_name());
        attach(below, &path)
    })
}

fn lines(command: &Command, path: &str) -> Vec<&'static str> {
    let own: Vec<_> = section(path).collect();
    if !own.is_empty() {
        return own;
    }
    let first = |below: &Command| {
        let lines = lines(below, &path_below(path, below.get_name()));
        lines.into_iter().find(|line| !line.starts_with('#'))
    };
    command
        .get_subcommands()
        .filter(|below| !below.is_hide_set())
        .take(3)
        .filter_map(first)
        .collect()
}

/// Indents a line, and continues it with `\` before the option that would not fit. clap would
/// break it without the `\`.
fn wrapped(line: &str) -> String {
    let mut options = line.split(" --");
    let mut text = format!("  {}", options.next().unwrap_or_default());
    for option in options {
        let width = text.len() - text.rfind('\n').map_or(0, |at| at + 1);
        text += if width + option.len() > COLUMNS_MAX - " -- \\".len() {
            " \\\n    --"
        } else {
            " --"
        };
        text += option;
    }
    text
}

pub(super) const EXAMPLES: &str = include_str!("examples.txt");
