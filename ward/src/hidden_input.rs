//! Reads shares, secrets and passphrases without echo, and shows shares on a screen that
//! leaves no scrollback.
//!
//! While a terminal is in use, Ctrl-C ends the line instead of sending a signal. The command then
//! fails in the usual manner, and `Drop` restores the terminal.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::fd::{AsFd, BorrowedFd};

use rustix::termios::{self, LocalModes, OptionalActions, SpecialCodeIndex, Termios};
use zeroize::Zeroizing;

use crate::error::{Failure, Reason};
use crate::progress::{self, Pause};

/// An input; without echo if it is a terminal, until this is dropped.
pub(crate) struct HiddenInput {
    input: Box<dyn AsFd + Send + Sync>,
    /// The terminal's settings before; `None` without a terminal.
    original: Option<Termios>,
    on_alternate_screen: bool,
    _pause: Pause,
}

impl HiddenInput {
    /// Reads standard input.
    pub(crate) fn open() -> Result<Self, Failure> {
        Self::of(Box::new(io::stdin()))
    }

    /// Reads the terminal, also where standard input has the command's data. `None` where nobody
    /// would see a prompt.
    pub(crate) fn open_terminal() -> Result<Option<Self>, Failure> {
        match File::open("/dev/tty") {
            Ok(terminal) if io::stderr().is_terminal() => Self::of(Box::new(terminal)).map(Some),
            Ok(_) | Err(_) => Ok(None),
        }
    }

    fn of(input: Box<dyn AsFd + Send + Sync>) -> Result<Self, Failure> {
        let mut console = Self {
            input,
            original: None,
            on_alternate_screen: false,
            _pause: progress::pause(),
        };
        let input = console.input.as_fd();
        if !input.is_terminal() {
            return Ok(console);
        }
        let failed = |error| {
            Failure::io(
                "cannot turn the terminal's echo off",
                &io::Error::from(error),
            )
        };
        let original = termios::tcgetattr(input).map_err(failed)?;
        let mut hidden = original.clone();
        hidden.local_modes -= LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ISIG;
        hidden.local_modes |= LocalModes::ICANON;
        hidden.special_codes[SpecialCodeIndex::VEOL] = CTRL_C;
        // What was typed ahead has been shown, and is discarded.
        termios::tcsetattr(input, OptionalActions::Flush, &hidden).map_err(failed)?;
        console.original = Some(original);
        Ok(console)
    }

    pub(crate) fn is_terminal(&self) -> bool {
        self.original.is_some()
    }

    /// Replaces what the terminal shows by `parts`.
    pub(crate) fn show(&mut self, parts: &[&str]) -> Result<(), Failure> {
        if !std::mem::replace(&mut self.on_alternate_screen, true) {
            write(ENTER_ALTERNATE_SCREEN)?;
        }
        write(CLEAR_SCREEN)?;
        parts.iter().try_for_each(|part| write(part))
    }

    /// Reads a line of ASCII; any other byte becomes `?`.
    pub(crate) fn read_line(&self, prompt: &str) -> Result<Option<Zeroizing<String>>, Failure> {
        let letter = |byte: &u8| char::from(if byte.is_ascii() { *byte } else { b'?' });
        let line = self.read_bytes(prompt, "any share: enter one share a line")?;
        Ok(line.map(|line| Zeroizing::new(line.iter().map(letter).collect())))
    }

    /// Reads a line without its end; `None` at the end of the input. Only a terminal gets the
    /// prompt. `limit` completes the error "a line of the input is longer than".
    pub(crate) fn read_bytes(
        &self,
        prompt: &str,
        limit: &str,
    ) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
        if !self.is_terminal() {
            return read_line(self.input.as_fd(), limit);
        }
        write(prompt)?;
        let line = read_line(self.input.as_fd(), limit);
        write("\n")?;
        line
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        // These fail only on a terminal that was closed.
        if self.on_alternate_screen {
            drop(write(CLEAR_SCREEN).and_then(|()| write(LEAVE_ALTERNATE_SCREEN)));
        }
        if let Some(original) = &self.original {
            // Flushing prevents the rest of a pasted text from reaching the shell.
            let input = self.input.as_fd();
            termios::tcsetattr(input, OptionalActions::Flush, original).unwrap_or_default();
        }
    }
}

/// Reads a line byte by byte: the buffer of the standard library is never wiped.
pub(crate) fn read_line(
    input: BorrowedFd<'_>,
    limit: &str,
) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
    let mut line = Zeroizing::new(Vec::with_capacity(LINE_BYTES_MAX));
    let mut byte = Zeroizing::new([0]);
    while line.len() < LINE_BYTES_MAX {
        let read = rustix::io::retry_on_intr(|| rustix::io::read(input, &mut byte[..]));
        let read = read.map_err(|error| Failure::io("cannot read the input", &error.into()))?;
        match (read, byte[0]) {
            (0, _) => return Ok((!line.is_empty()).then_some(line)),
            (_, b'\n') => return Ok(Some(line)),
            (_, CTRL_C) => return Err(Failure::new(Reason::INTERRUPTED, "stopped by Ctrl-C")),
            (_, other) => line.push(other),
        }
    }
    let sentence = format!("a line of the input is longer than {limit}");
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

fn write(text: &str) -> Result<(), Failure> {
    let written = io::stderr().write_all(text.as_bytes());
    written.map_err(|error| Failure::io("cannot write to the terminal", &error))
}

const CTRL_C: u8 = 3;
const LINE_BYTES_MAX: usize = 1024;
const ENTER_ALTERNATE_SCREEN: &str = "\x1b[?1049h";
const LEAVE_ALTERNATE_SCREEN: &str = "\x1b[?1049l";
/// Also the scrollback, for terminals without an alternate screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J\x1b[3J";
