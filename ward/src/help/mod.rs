//! What the tool adds to clap's help and usage errors: the overview, the order of commands,
//! notes, examples, and answers to wrong guesses.

mod examples;
mod guesses;
pub(crate) mod hints;
#[cfg(test)]
mod manual_tests;
pub(crate) mod markdown;
mod notes;
mod overview;
pub(crate) mod redact;
pub(crate) mod spellings;
#[cfg(test)]
mod tests;

use clap::Command;

/// The definition for `--help`, whose first page has the commands in groups.
pub(crate) fn for_terminal(root: Command) -> Command {
    let root = for_manual(root);
    let template = overview::template(&root);
    root.help_template(template)
}

/// The definition for manual pages: commands in their order, and notes and examples at the end.
pub(crate) fn for_manual(root: Command) -> Command {
    examples::attach(overview::ordered(root), "")
}
