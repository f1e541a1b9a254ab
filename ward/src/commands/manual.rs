//! `ward completions` and `ward man`: what shells and readers of manuals take from this definition.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::{Arg, ArgAction, Args, Command, ValueEnum};
use clap_complete::Shell;

use crate::error::{Failure, Reason};
use crate::help;
use crate::output::{line, print_note};

/// For which shell.
#[derive(Args, Debug)]
pub(crate) struct CompletionsArguments {
    /// The shell; for bash: ward completions bash > /etc/bash_completion.d/ward
    #[arg(value_name = "SHELL", value_enum)]
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Args, Debug)]
pub(crate) struct ManArguments {
    /// The folder for the pages, created if it is missing, such as /usr/local/share/man/man1.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: PathBuf,

    /// The format of the pages.
    #[arg(long, value_enum, default_value = "man")]
    format: PageFormat,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum PageFormat {
    /// A page for each command, for `man`
    Man,
    /// A page for each top-level command, as in the manual's reference
    Markdown,
}

/// Writes a shell's completion script to standard output.
pub(super) fn completions(root: Command, arguments: &CompletionsArguments) -> Result<(), Failure> {
    line(script(root, arguments.shell)?.trim_end())
}

fn script(mut root: Command, shell: Shell) -> Result<String, Failure> {
    let mut script = Vec::new();
    root.build();
    clap_complete::generate(shell, &mut visible(&root), "ward", &mut script);
    String::from_utf8(script)
        .map_err(|_| Failure::new(Reason::INTERNAL, "the completion script is not text"))
}

/// A copy of a built command without what is hidden, which clap would also complete. clap takes
/// only static names, and a process makes one script.
fn visible(command: &Command) -> Command {
    let arguments = command.get_arguments().filter(|it| !it.is_hide_set());
    let below = command.get_subcommands().filter(|it| !it.is_hide_set());
    Command::new(leaked(command.get_name()))
        .about(command.get_about().cloned().unwrap_or_default())
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .args(arguments.map(completed))
        .subcommands(below.map(visible))
}

/// An argument without its relations to others, which may be hidden.
fn completed(argument: &Arg) -> Arg {
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    let copy = Arg::new(argument.get_id())
        .long(argument.get_long().map(leaked))
        .short(argument.get_short())
        .visible_aliases(aliases.into_iter().map(leaked))
        .help(argument.get_help().cloned().unwrap_or_default());
    if !argument.get_action().takes_values() {
        return copy.action(ArgAction::SetTrue);
    }
    copy.action(argument.get_action().clone())
        .required(argument.is_required_set())
        .num_args(argument.get_num_args().unwrap_or_default())
        .value_names(argument.get_value_names().unwrap_or_default())
        .value_parser(argument.get_value_parser().clone())
        .value_hint(argument.get_value_hint())
}

fn leaked(name: &str) -> &'static str {
    name.to_owned().leak()
}

/// Writes a page for the tool and each verb.
pub(super) fn man(root: Command, arguments: &ManArguments) -> Result<(), Failure> {
    let out = &arguments.out;
    let failure = |error| Failure::io(format!("cannot write pages to {}", out.display()), &error);

    // Manuals are for everyone.
    sys::file::create_dirs(out, 0o755).map_err(failure)?;
    match arguments.format {
        PageFormat::Markdown => write_markdown(root, out).map_err(failure),
        PageFormat::Man => {
            clap_mangen::generate_to(help::for_manual(root), out).map_err(failure)?;
            print_note(format_args!("Try: man {}", out.join("ward.1").display()));
            Ok(())
        }
    }
}

fn write_markdown(root: Command, out: &Path) -> io::Result<()> {
    for page in help::markdown::pages(root) {
        fs::write(out.join(page.name), page.text)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::commands::Cli;

    #[test]
    fn there_is_a_page_for_every_verb() {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("man1");
        let arguments = ManArguments {
            out: out.clone(),
            format: PageFormat::Man,
        };
        man(Cli::command(), &arguments).unwrap();
        for page in [
            "ward.1",
            "ward-up.1",
            "ward-device-contain.1",
            "ward-policy-add.1",
        ] {
            let text = std::fs::read_to_string(out.join(page)).unwrap();
            assert!(text.contains("ward"), "{page}");
        }
    }

    #[test]
    fn every_shell_has_a_script() {
        for shell in Shell::value_variants() {
            let script = script(Cli::command(), *shell).unwrap();
            assert!(
                script.contains("contain") && script.contains("rotate-every"),
                "{shell}"
            );
            for hidden in ["set-rotation", "--pdf", "-l pdf"] {
                assert!(!script.contains(hidden), "{shell}: {hidden}");
            }
        }
    }
}
