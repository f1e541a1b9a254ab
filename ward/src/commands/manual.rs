//! `ward completions` and `ward man`: what shells and readers of manuals take from this definition.

use std::path::PathBuf;

use clap::{Args, Command};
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
}

/// Writes a shell's completion script to standard output.
pub(super) fn completions(root: Command, arguments: &CompletionsArguments) -> Result<(), Failure> {
    line(script(root, arguments.shell)?.trim_end())
}

fn script(mut root: Command, shell: Shell) -> Result<String, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut root, "ward", &mut script);
    String::from_utf8(script)
        .map_err(|_| Failure::new(Reason::INTERNAL, "the completion script is not text"))
}

/// Writes a page for the tool and each verb.
pub(super) fn man(root: Command, arguments: &ManArguments) -> Result<(), Failure> {
    let out = &arguments.out;
    // Manuals are for everyone.
    sys::file::create_dirs(out, 0o755)
        .and_then(|()| clap_mangen::generate_to(help::for_manual(root), out))
        .map_err(|error| Failure::io(format!("cannot write pages to {}", out.display()), &error))?;
    let page = out.join("ward.1");
    print_note(format_args!("Try: man {}", page.display()));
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
        man(Cli::command(), &ManArguments { out: out.clone() }).unwrap();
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
        use clap::ValueEnum;

        for shell in Shell::value_variants() {
            assert!(
                script(Cli::command(), *shell).unwrap().contains("contain"),
                "{shell}"
            );
        }
    }
}
