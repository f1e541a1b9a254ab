//! The help as pages of Markdown: the manual's reference of commands. `just generate` writes it.

use clap::{Arg, Command};

use super::overview::GROUPS;
use super::{examples, notes};

/// A file's name and its text.
pub(crate) struct Page {
    pub(crate) name: String,
    pub(crate) text: String,
}

/// An index, and a page for each top-level command with all that is below it.
pub(crate) fn pages(root: Command) -> Vec<Page> {
    let root = super::overview::ordered(root);
    let mut pages = vec![Page {
        name: "README.md".to_owned(),
        text: index(&root),
    }];

    for command in visible_below(&root) {
        let name = command.get_name();
        pages.push(Page {
            name: format!("{name}.md"),
            text: format!("# ward {name}\n{GENERATED}{}", section(command, name)),
        });
    }
    pages
}

fn index(root: &Command) -> String {
    let mut text = format!("# Commands\n{GENERATED}{INTRODUCTION}");

    for (title, names) in GROUPS {
        text += &format!("\n## {title}\n\n");
        for command in names.split(' ').filter_map(|it| root.find_subcommand(it)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            text += &format!("* [`ward {name}`]({name}.md): {about}\n");
        }
    }
    text + "\n## Options of every command\n" + &options(root)
}

/// What follows the heading of a command, and the commands below it.
fn section(command: &Command, path: &str) -> String {
    let about = command.get_long_about().or(command.get_about());
    let mut text = format!("\n{}\n", prose(&about.cloned().unwrap_or_default()));

    let below = visible_below(command);
    let lines: Vec<_> = examples::section(path).collect();
    if !lines.is_empty() {
        text += &format!("\n```sh\n{}\n```\n", lines.join("\n"));
    }
    text += &options(command);
    if let Some(notes) = notes::of(path) {
        text += &format!("\n{}\n", escaped(notes));
    }

    for command in below {
        let path = examples::path_below(path, command.get_name());
        text += &format!("\n## ward {path}\n{}", section(command, &path));
    }
    text
}

fn visible_below(command: &Command) -> Vec<&Command> {
    let mut below: Vec<_> = command.get_subcommands().collect();
    below.retain(|it| !it.is_hide_set());
    below.sort_by_key(|it| it.get_display_order());
    below
}

/// A table of the arguments, with the positional ones first.
fn options(command: &Command) -> String {
    let mut arguments: Vec<_> = command.get_arguments().collect();
    arguments.retain(|it| !it.is_hide_set());
    arguments.sort_by_key(|it| !it.is_positional());
    if arguments.is_empty() {
        return String::new();
    }

    let mut text = "\n| Option | Meaning |\n|---|---|\n".to_owned();
    for argument in arguments {
        let spelling = spelling(argument).replace('|', "/");
        let meaning = escaped(&meaning(argument)).replace('|', "\\|");
        text += &format!("| `{spelling}` | {meaning} |\n");
    }
    text
}

fn spelling(argument: &Arg) -> String {
    let value = match argument.get_value_names() {
        Some(names) => names.join(" "),
        None => argument.get_id().as_str().to_uppercase(),
    };

    match argument.get_long() {
        None => value,
        Some(long) if argument.get_action().takes_values() => format!("--{long} {value}"),
        Some(long) => format!("--{long}"),
    }
}

/// The help of an argument on one line, with what clap adds to it.
fn meaning(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help());
    let mut sentences = vec![help.cloned().unwrap_or_default().to_string()];

    if argument.get_action().takes_values() {
        sentences.extend(possible_values(argument));
        let default = argument.get_default_values().first();
        let default = default.filter(|_| !argument.is_hide_default_value_set());
        sentences.extend(default.map(|it| format!("Default: `{}`", it.display())));
    }
    let variable = argument.get_env();
    sentences.extend(variable.map(|it| format!("Variable: `{}`", it.display())));
    if argument.is_required_set() {
        sentences.push("Required".to_owned());
    }

    let sentences = sentences.iter().map(|it| sentence(it));
    let text = sentences.collect::<Vec<_>>().join(" ");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn possible_values(argument: &Arg) -> Option<String> {
    let mut values = Vec::new();
    for value in argument.get_possible_values() {
        let name = value.get_name();
        match value.get_help() {
            _ if value.is_hide_set() => {}
            Some(help) => values.push(format!("`{name}` ({help})")),
            None => values.push(format!("`{name}`")),
        }
    }

    let is_shown = !values.is_empty() && !argument.is_hide_possible_values_set();
    is_shown.then(|| format!("One of {}", values.join(", ")))
}

/// The paragraphs of a description. One that begins like a file or a command is an example.
fn prose(about: &impl ToString) -> String {
    let about = about.to_string();
    let paragraphs = about.trim_end().split("\n\n").map(|paragraph| {
        if paragraph.starts_with([' ', '[']) || paragraph.starts_with("ward ") {
            return format!("```text\n{paragraph}\n```");
        }
        escaped(&sentence(paragraph))
    });
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

/// clap takes the last full stop off.
fn sentence(text: &str) -> String {
    if text.ends_with(['.', ':']) {
        return text.to_owned();
    }
    format!("{text}.")
}

/// Keeps what is no code from being read as HTML or as emphasis. Lists stay lists.
fn escaped(text: &str) -> String {
    let mut parts: Vec<_> = text.split('`').map(str::to_owned).collect();
    for prose in parts.iter_mut().step_by(2) {
        let marked = prose.replace('<', "&lt;").replace('*', "\\*");
        *prose = marked.replace("\n\\* ", "\n* ");
    }
    parts.join("`")
}

const GENERATED: &str = "\n<!-- Generated from the help of `ward` by `just generate`. -->\n";

const INTRODUCTION: &str = "
`ward COMMAND --help` prints the same, and so does `man ward-COMMAND`.

At a terminal, tables fit its width, times are local, and dangerous commands ask first. A pipe or a
file gets a format that stays the same between releases, and `--output json` gives JSON. The exit
status is 1 for a [failure](../errors.md), 2 for a wrong command line, and 10 for a node that was
removed from its cluster.
";

#[cfg(test)]
mod tests {
    use std::fs;

    use clap::CommandFactory;

    use super::*;
    use crate::commands::Cli;

    #[test]
    #[cfg(feature = "demo")]
    fn the_committed_pages_are_those_of_the_help() {
        let pages = pages(Cli::command());
        let folder = testkit::manual::path("reference/commands");

        for Page { name, text } in &pages {
            let committed = fs::read_to_string(folder.join(name)).unwrap_or_default();
            assert!(committed == *text, "{name} is old: run `just generate`");
        }
        let files = fs::read_dir(folder).unwrap().count();
        assert_eq!(files, pages.len(), "remove the pages of former commands");
    }

    #[test]
    fn only_text_outside_of_code_is_escaped() {
        assert_eq!(
            escaped("'device/*' or `a/*` <b>\n* item"),
            "'device/\\*' or `a/*` &lt;b>\n* item"
        );
    }
}
