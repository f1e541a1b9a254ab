//! The terminal at which a person is asked before a command cuts off, seals or destroys. Standard
//! input alone decides whether there is one, so a pager or a log file hides no question.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;

use sys::terminal::visible;

use crate::error::Failure;
use crate::output::{print_note, prompt_on};
use crate::progress;

/// A person who can be asked. A script has none, and is not asked.
pub(crate) struct Dialog(());

impl Dialog {
    /// None unless standard input is a terminal.
    pub(crate) fn open() -> Option<Self> {
        io::stdin().is_terminal().then_some(Self(()))
    }

    /// Shows a line that the person needs for the answer.
    #[expect(clippy::unused_self, reason = "it proves that there is a person")]
    pub(crate) fn show(&self, line: impl Display) {
        let _pause = progress::pause();
        let text = format!("{}\n", visible(&line.to_string()));

        let written = terminal().and_then(|mut terminal| terminal.write_all(text.as_bytes()));
        if written.is_err() {
            print_note(line);
        }
    }

    /// Shows a line that standard error has got already, unless the person has seen it there.
    pub(crate) fn repeat(&self, line: impl Display) {
        if !io::stderr().is_terminal() {
            self.show(line);
        }
    }

    /// Returns what was typed, without the blanks around it.
    #[expect(clippy::unused_self, reason = "it proves that there is a person")]
    pub(crate) fn prompt(&self, question: &str) -> Result<String, Failure> {
        let answer = terminal().and_then(|terminal| prompt_on(terminal, &visible(question)));

        match answer {
            Ok(answer) => Ok(answer.trim().to_owned()),
            Err(error) => Err(Failure::io("cannot ask for confirmation", &error)
                .and("add --yes to go on without the question")),
        }
    }

    /// Asks a question whose default answer is no.
    pub(crate) fn agrees(&self, question: &str) -> Result<bool, Failure> {
        let answer = self.prompt(&format!("{question} [y/N] "))?;
        Ok(["y", "yes"].contains(&answer.to_lowercase().as_str()))
    }
}

/// A process in a session of its own, as under `su -c`, has no /dev/tty. Standard input is its
/// terminal all the same.
fn terminal() -> io::Result<File> {
    let controlling = OpenOptions::new().write(true).open("/dev/tty");
    controlling.or_else(|_| Ok(File::from(io::stdin().as_fd().try_clone_to_owned()?)))
}
