//! Adds to clap's usage errors what to write instead. A command or option that interrupts devices,
//! or that cannot be undone, is never suggested because its name is similar.

use std::ffi::OsString;

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use common::text::{nearest, series};
use routes::values::FROM_REQUIRED;

use super::examples::{path_below, section};
use super::guesses::{
    COMMANDS, DANGEROUS, NO_OUT, NO_REASON, OPTIONS, REPLAY, SIMILAR_COMMANDS, SIMILAR_OPTIONS,
};

/// Adds tips to an error of the command line `args`; `root` is the tool's definition.
pub(crate) fn with_hint(
    mut error: clap::Error,
    mut root: Command,
    args: &[OsString],
) -> clap::Error {
    if error.kind() == ErrorKind::DisplayVersion {
        return misplaced_version(root, args).unwrap_or(error);
    }
    if !error.use_stderr() {
        return error;
    }
    if error.kind() == ErrorKind::UnknownArgument
        && let Some(problem) = wait_apart(args)
    {
        return root.error(ErrorKind::UnknownArgument, problem);
    }
    root.build();
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let name = context(ContextKind::InvalidSubcommand);
    let argument = context(ContextKind::InvalidArg);
    let typed = Typed::find(&root, args, &name);
    let of_value = [ErrorKind::MissingRequiredArgument, ErrorKind::InvalidValue];
    let tip = if error.kind() == ErrorKind::InvalidSubcommand {
        typed.command_tip(&name.to_lowercase())
    } else if error.kind() == ErrorKind::UnknownArgument {
        typed.option_tip(&argument)
    } else if of_value.contains(&error.kind()) {
        typed.value_tip(
            &argument,
            error.kind() == ErrorKind::MissingRequiredArgument,
        )
    } else {
        return error;
    };
    let had_option = error.get(ContextKind::SuggestedArg).is_some();
    suggest_visible_names(&mut error, typed.command, &name, &argument);
    for kind in SUGGESTIONS {
        let suggested = error.get(kind).map(ToString::to_string).unwrap_or_default();
        if tip.is_some() || suggested.split([' ', ',', '\'']).any(is_dangerous) {
            error.remove(kind);
        }
    }
    if had_option && error.get(ContextKind::SuggestedArg).is_none() {
        // clap has written the option that it suggested into the usage.
        let usage = typed.command.clone().render_usage();
        error.insert(ContextKind::Usage, ContextValue::StyledStr(usage));
    }
    let mut remaining = SUGGESTIONS.iter().filter_map(|kind| error.get(*kind));
    let has_suggestion = remaining.any(|it| !it.to_string().is_empty());
    let tip = tip.or_else(|| (!has_suggestion).then(|| typed.general_tip(error.kind())));
    if let Some(tip) = tip {
        let tips = ContextValue::StyledStrs(vec![StyledStr::from(tip)]);
        error.insert(ContextKind::Suggested, tips);
    }
    error
}

/// clap also suggests hidden spellings. An alias becomes its visible name; the others are dropped,
/// as is a name that only shares some letters with the `verb` or the `argument` that was typed.
fn suggest_visible_names(error: &mut clap::Error, command: &Command, verb: &str, argument: &str) {
    if let Some(ContextValue::Strings(names)) = error.remove(ContextKind::SuggestedSubcommand) {
        let close = names.iter().filter(|name| is_close(verb, name));
        let meant = close.filter_map(|it| command.find_subcommand(it));
        let meant = meant.filter(|it| !it.is_hide_set());
        let mut names: Vec<_> = meant.map(|it| it.get_name().to_owned()).collect();
        names.sort();
        names.dedup();
        if !names.is_empty() {
            error.insert(
                ContextKind::SuggestedSubcommand,
                ContextValue::Strings(names),
            );
        }
    }
    if let Some(suggested) = error.remove(ContextKind::SuggestedArg) {
        let suggested = suggested.to_string();
        let name = suggested.trim_start_matches('-');
        let has_alias = |it: &&clap::Arg| it.get_all_aliases().unwrap_or_default().contains(&name);
        let meant = find_option(command, name).or_else(|| command.get_arguments().find(has_alias));
        let typed = argument.trim_start_matches('-');
        if let Some(name) = meant
            .filter(|it| is_close(typed, name) && !it.is_hide_set())
            .and_then(clap::Arg::get_long)
        {
            error.insert(
                ContextKind::SuggestedArg,
                ContextValue::String(format!("--{name}")),
            );
        }
    }
}

/// Whether what was typed is the beginning of a name, continues it, is mistyped, or is its plural.
fn is_close(typed: &str, name: &str) -> bool {
    name.starts_with(typed)
        || typed.starts_with(&format!("{name}-"))
        || nearest(typed, [name]).is_some()
        || typed
            .strip_suffix("ies")
            .is_some_and(|stem| name.strip_suffix('y') == Some(stem))
}

/// Refuses Ward's own `--version` in a line that was meant to do something: it would do nothing and
/// exit with 0.
fn misplaced_version(mut root: Command, args: &[OsString]) -> Option<clap::Error> {
    root.build();
    let typed = Typed::find(&root, args, "");
    if typed.other_arguments <= 1 {
        return None;
    }
    let mut problem =
        "--version prints the version of Ward and takes no other arguments; nothing was done"
            .to_owned();
    let options = typed
        .command
        .get_arguments()
        .filter_map(clap::Arg::get_long);
    for meant in options.filter(|name| name.ends_with("-version")) {
        problem += &format!("\n\n  tip: write --{meant}");
    }
    Some(
        typed
            .command
            .clone()
            .error(ErrorKind::ArgumentConflict, problem),
    )
}

/// `--wait 5` leaves a stray argument 5, since the value of --wait is optional.
pub(crate) fn wait_apart(args: &[OsString]) -> Option<String> {
    let number = |arg: &OsString| arg.to_str().is_some_and(|arg| arg.parse::<u32>().is_ok());
    let mut pairs = args.windows(2);
    let apart = pairs.find(|pair| pair[0] == "--wait" && number(&pair[1]))?;
    Some(format!("write --wait={} (with `=`)", apart[1].display()))
}

/// The command that was typed, as far as it exists.
struct Typed<'a> {
    /// Such as `route add`.
    path: String,
    command: &'a Command,
    /// How many arguments are neither commands nor global options.
    other_arguments: usize,
    /// The options of the command that were typed, such as `--shares`.
    options: Vec<String>,
}

impl<'a> Typed<'a> {
    /// Follows the arguments up to the name that is not a command.
    fn find(root: &'a Command, args: &[OsString], unknown: &str) -> Self {
        let mut path = String::new();
        let mut command = root;
        let mut args = args.iter().skip(1).map(|arg| arg.to_string_lossy());
        let mut other_arguments = 0;
        let mut options = Vec::new();
        while let Some(arg) = args.next() {
            if let Some(below) = command.find_subcommand(&*arg) {
                (path, command) = (path_below(&path, below.get_name()), below);
                continue;
            }
            let name = arg
                .strip_prefix("--")
                .and_then(|rest| rest.split('=').next());
            let option = name.and_then(|name| find_option(command, name));
            options.extend(
                option
                    .filter(|it| !it.is_global_set())
                    .and(name)
                    .map(|it| format!("--{it}")),
            );
            other_arguments += usize::from(!option.is_some_and(clap::Arg::is_global_set));
            if option.is_some_and(|option| option.get_action().takes_values()) && !arg.contains('=')
            {
                args.next();
            } else if arg == unknown {
                break;
            }
        }
        Self {
            path,
            command,
            other_arguments,
            options,
        }
    }

    fn command_tip(&self, name: &str) -> Option<String> {
        self.listed_tip(COMMANDS, name)
            .or_else(|| self.synonym_tip(name))
            .or_else(|| self.noun_tip(name))
    }

    fn synonym_tip(&self, name: &str) -> Option<String> {
        let exists = |it: &&str| self.command.find_subcommand(it).is_some();
        let meant = similar(&SIMILAR_COMMANDS, name).find(exists)?;
        let path = path_below(&self.path, meant);

        if is_dangerous(meant) {
            return Some(format!("see `ward {path} --help`"));
        }
        Some(format!("use `ward {path}`"))
    }

    /// For a verb without its noun, as in `kubectl get` or `docker rm`.
    fn noun_tip(&self, name: &str) -> Option<String> {
        let verb = similar(&SIMILAR_COMMANDS, name).next().unwrap_or(name);
        let has_verb = |noun: &&Command| {
            let mut verbs = noun.get_subcommands().filter(|it| !it.is_hide_set());
            verb != "help" && noun.get_name() != "help" && verbs.any(|it| it.get_name() == verb)
        };

        let mut nouns: Vec<_> = self.command.get_subcommands().filter(has_verb).collect();
        nouns.sort_by_key(|noun| {
            let position = COMMON_NOUNS.iter().position(|it| *it == noun.get_name());
            position.unwrap_or(usize::MAX)
        });
        let examples = nouns.iter().take(EXAMPLES_SHOWN).map(|noun| {
            let path = path_below(&self.path, noun.get_name());
            let help = if is_dangerous(verb) { " --help" } else { "" };
            format!("`ward {path} {verb}{help}`")
        });

        let examples: Vec<_> = examples.collect();
        let text = series(&examples, "or");
        (!examples.is_empty()).then(|| format!("the noun comes first, as in {text}"))
    }

    fn option_tip(&self, argument: &str) -> Option<String> {
        if self.path.ends_with(" export") && !argument.starts_with('-') {
            return Some("to name where it is written, use --out".to_owned());
        }
        let name = argument.strip_prefix('-')?.trim_start_matches('-');
        let name = name.split('=').next()?;
        self.listed_tip(OPTIONS, name).or_else(|| {
            let exists =
                |it: &&str| find_option(self.command, it).is_some_and(|it| !it.is_hide_set());
            match similar(&SIMILAR_OPTIONS, name).find(exists) {
                Some(meant) => Some(format!("write --{meant}")),
                // The option of a value that this command takes by its position.
                None if ["device", "id", "name", "file", "key"].contains(&name) => {
                    Some(self.general_tip(ErrorKind::UnknownArgument))
                }
                None if name == "reason" => Some(NO_REASON.to_owned()),
                None if name == "out" => Some(NO_OUT.to_owned()),
                None => None,
            }
        })
    }

    /// For an argument that is missing, or whose value is not one of those that it takes.
    fn value_tip(&self, argument: &str, is_missing: bool) -> Option<String> {
        // The next try would otherwise fail for its TLS.
        if self.path == "archive replay" && is_missing {
            return Some(REPLAY.to_owned());
        }
        (self.path == "route add" && argument.contains("--from"))
            .then(|| format!("after --from, {FROM_REQUIRED}"))
    }

    /// The first example with most of the typed options, or where its commands are listed.
    fn general_tip(&self, kind: ErrorKind) -> String {
        let lacks = |line: &&str| self.options.iter().filter(|it| !line.contains(*it)).count();
        let examples = section(&self.path).filter(|line| !line.starts_with('#'));
        let example = examples.min_by_key(lacks);
        match example.filter(|_| kind != ErrorKind::InvalidSubcommand) {
            Some(example) => format!("for example: {example}"),
            None => format!("`ward {}` has examples", path_below(&self.path, "--help")),
        }
    }

    fn listed_tip(&self, table: &[(&str, &str, &str)], name: &str) -> Option<String> {
        let found = table.iter().find(|(path, names, _)| {
            (*path == "*" || *path == self.path) && names.split(' ').any(|it| it == name)
        });
        found.map(|(_, _, tip)| (*tip).to_owned())
    }
}

fn find_option<'a>(command: &'a Command, name: &str) -> Option<&'a clap::Arg> {
    command
        .get_arguments()
        .find(|it| it.get_long() == Some(name))
}

/// All names of the groups that have this one.
fn similar<'a>(groups: &'a [&str], name: &'a str) -> impl Iterator<Item = &'a str> {
    let groups = groups.iter().map(|group| group.split(' '));
    groups
        .filter(move |group| group.clone().any(|it| it == name))
        .flatten()
}

pub(super) fn is_dangerous(name: &str) -> bool {
    DANGEROUS.split(' ').any(|it| it == name)
}

/// A tip names these before other nouns.
const COMMON_NOUNS: [&str; 3] = ["device", "route", "key"];
const EXAMPLES_SHOWN: usize = 3;

/// Where clap has its own suggestions.
const SUGGESTIONS: [ContextKind; 4] = [
    ContextKind::SuggestedSubcommand,
    ContextKind::SuggestedArg,
    ContextKind::SuggestedValue,
    ContextKind::Suggested,
];
