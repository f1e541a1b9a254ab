//! The first page of the help, and the order of commands on every page.

use clap::Command;

use crate::table_layout::wrapped;

/// The groups of the first page, each with its commands.
pub(super) const GROUPS: [(&str, &str); 7] = [
    ("Get started", "demo up test-message console doctor"),
    (
        "Connect and manage devices",
        "device route service segment vlan class model discovery",
    ),
    (
        "Find and fix risks",
        "finding advisory patch firmware report",
    ),
    (
        "Respond, and see what happened",
        "case archive audit collector",
    ),
    (
        "Control access",
        "login logout identity token provider policy approval approve harden quota secret",
    ),
    (
        "Use keys",
        "key encrypt decrypt sign verify mac verify-mac random agent kmip",
    ),
    (
        "Install and operate",
        "init enroll node gateway cluster backup store seal unseal ca endpoints completions man",
    ),
];

/// These verbs mean the same for every noun, and come first.
const COMMON_VERBS: [&str; 5] = ["list", "show", "add", "edit", "remove"];

/// Puts the commands in the order of the groups, and the common verbs before the others.
pub(super) fn ordered(root: Command) -> Command {
    let names = GROUPS.iter().flat_map(|(_, names)| names.split(' '));
    in_order(root, &names.collect::<Vec<_>>())
}

/// clap's template of the first page.
pub(super) fn template(root: &Command) -> String {
    let heading = root.get_styles().get_header();
    let mut text = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        text += &format!("\n{heading}{title}:{heading:#}\n");
        for command in names.split(' ').filter_map(|it| root.find_subcommand(it)) {
            text += &entry(command);
        }
    }
    text + &format!("\n{heading}Options:{heading:#}\n{{options}}{{after-help}}")
}

fn in_order(command: Command, first: &[&str]) -> Command {
    command.mut_subcommands(|below| {
        let position = first.iter().position(|name| *name == below.get_name());
        let order = position.unwrap_or(first.len() + below.get_display_order());
        in_order(below.display_order(order), &COMMON_VERBS)
    })
}

/// A command with its summary, and its verbs on the lines below.
fn entry(command: &Command) -> String {
    let literal = command.get_styles().get_literal();
    let name = command.get_name();
    let about = command.get_about().cloned().unwrap_or_default();
    let mut text = format!("  {literal}{name:NAME_COLUMNS$}{literal:#}{about}\n");
    let mut verbs: Vec<_> = command.get_subcommands().collect();
    verbs.retain(|verb| !verb.is_hide_set());
    verbs.sort_by_key(|verb| verb.get_display_order());
    let verbs: Vec<_> = verbs.into_iter().map(Command::get_name).collect();
    let indent = NAME_COLUMNS + 4;
    for line in wrapped(&verbs.join(", "), COLUMNS_MAX - indent) {
        text += &format!("{:indent$}{line}\n", "");
    }
    text
}

const NAME_COLUMNS: usize = 13;

/// The width of a narrow terminal.
pub(super) const COLUMNS_MAX: usize = 80;
