//! The manual and the messages name only commands and options that the help shows.

use std::path::{Path, PathBuf};

use clap::Command;

use crate::commands::Cli;

#[test]
fn the_manual_names_only_visible_commands_and_options() {
    let root = definition();
    let mut problems = String::new();
    for page in pages() {
        for line in code(&std::fs::read_to_string(&page).unwrap()) {
            if let Some(token) = unknown_name(&root, &line) {
                problems += &format!("{}: `{token}` in `{line}`\n", page.display());
            }
        }
    }
    assert!(problems.is_empty(), "not in the help:\n{problems}");
}

#[test]
fn messages_name_only_visible_commands_and_options() {
    let root = definition();
    let mut problems = String::new();
    for file in sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")) {
        for span in quoted(&std::fs::read_to_string(&file).unwrap()) {
            if let Some(token) = unknown_name(&root, &span) {
                problems += &format!("{}: `{token}` in `{span}`\n", file.display());
            }
        }
    }
    assert!(problems.is_empty(), "not in the help:\n{problems}");
}

#[test]
fn hidden_and_mistyped_names_are_found() {
    for (page, expected) in [
        ("Use `ward device\ndescribe ID`.", Some("describe")),
        (
            "```sh kms-1\nsudo -u ward ward report \\\n  --pdf f\n```",
            Some("--pdf"),
        ),
        ("`ward --data-dir d audit tail --lines=5`", Some("--lines")),
        ("`ward key label k`", Some("label")),
        ("`ward devise list`", Some("devise")),
        (
            "```sh\nward key list | head --lines 1 # ward foo\n```",
            None,
        ),
        (
            "`ward device edit a --owner 'x --y'`, `ward device …`",
            None,
        ),
        ("`sudo -u ward tee -a FILE`", None),
        ("```text\nward was here\n```", None),
    ] {
        let root = definition();
        let found = code(page).iter().find_map(|it| unknown_name(&root, it));
        assert_eq!(found.as_deref(), expected, "{page}");
    }
}

fn definition() -> Command {
    let mut root = Cli::definition();
    root.build();
    root
}

fn pages() -> Vec<PathBuf> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pages = vec![top.join("README.md")];
    for folder in ["start", "concepts", "guides", "operate", "reference"] {
        let entries = std::fs::read_dir(top.join("docs").join(folder)).unwrap();
        pages.extend(entries.map(|entry| entry.unwrap().path()));
    }
    pages.retain(|page| page.extension().is_some_and(|it| it == "md"));
    pages
}

/// The Rust files below `folder`, apart from tests.
fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy();
        if name.starts_with('.') || name.contains("tests") || NO_SOURCES.contains(&&*name) {
            continue;
        }

        if path.is_dir() {
            files.extend(sources(&path));
        } else if path.extension().is_some_and(|it| it == "rs") {
            files.push(path);
        }
    }
    files
}

/// The commands of `ward` that a Rust file quotes outside its comments, up to a placeholder.
fn quoted(source: &str) -> Vec<String> {
    let lines = source.lines().map(str::trim_start);
    let lines: Vec<_> = lines.filter(|line| !line.starts_with("//")).collect();
    let text = lines.join("\n").replace("\\\n", "");

    let spans = text.split("`ward ").skip(1);
    let arguments = spans.filter_map(|span| span.split(['`', '{', '\n']).next());
    arguments
        .map(|it| format!("ward {}", it.trim_end_matches('-')))
        .collect()
}

/// The lines of `sh` blocks, and the inline code.
fn code(page: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (index, part) in page.split("```").enumerate() {
        if index % 2 == 0 {
            let spans = part.split('`').skip(1).step_by(2);
            found.extend(spans.map(|span| span.replace('\n', " ")));
        } else if let Some((info, block)) = part.split_once('\n')
            && info.split(' ').next() == Some("sh")
        {
            found.extend(block.replace("\\\n", " ").lines().map(str::to_owned));
        }
    }
    found
}

/// The first command or option after `ward` in a line of a shell that the help does not show.
fn unknown_name(root: &Command, line: &str) -> Option<String> {
    let unquoted: Vec<_> = line.split(['\'', '"']).step_by(2).collect();
    let line = format!(" {}", unquoted.join("QUOTED"));
    let line = line.split(" #").next()?;
    line.split(['|', ';', '&', '(', ')']).find_map(|command| {
        let tokens: Vec<_> = command.split_whitespace().collect();
        let (program, arguments) = from_program(&tokens).split_first()?;
        let is_ward = *program == "ward" || program.ends_with("/ward");
        is_ward.then(|| unknown_argument(root, arguments))?
    })
}

/// The tokens of a command without what precedes its program, such as `sudo -u ward`.
fn from_program<'a>(tokens: &'a [&'a str]) -> &'a [&'a str] {
    match tokens {
        ["-u", _user, rest @ ..] => from_program(rest),
        [first, rest @ ..] if is_before_program(first) => from_program(rest),
        _ => tokens,
    }
}

fn is_before_program(token: &str) -> bool {
    ["$", "sudo", "do", "time"].contains(&token) || token.contains('=')
}

fn unknown_argument(root: &Command, tokens: &[&str]) -> Option<String> {
    let mut command = root;
    let mut tokens = tokens
        .iter()
        .map(|token| token.trim_matches(['[', ']', ',']));
    while let Some(token) = tokens.next() {
        if let Some(option) = token.strip_prefix("--") {
            let name = option.split(['=', '[']).next()?;
            let mut visible = command.get_arguments().filter(|it| !it.is_hide_set());
            let found = visible.find(|argument| {
                let names = argument.get_long_and_visible_aliases();
                names.is_some_and(|names| names.contains(&name))
            });
            let Some(found) = found else {
                return Some(format!("--{name}"));
            };
            if found.get_action().takes_values() && command.has_subcommands() && name == option {
                tokens.next();
            }
        } else if command.has_subcommands() {
            let mut visible = command.get_subcommands().filter(|it| !it.is_hide_set());
            match visible.find(|it| it.get_name() == token) {
                Some(below) => command = below,
                None if token == "demo" && !cfg!(feature = "demo") => return None,
                // Anything else is a placeholder.
                None => {
                    return token
                        .starts_with(char::is_lowercase)
                        .then(|| token.to_owned());
                }
            }
        }
    }
    None
}

const NO_SOURCES: [&str; 2] = ["target", "node_modules"];
