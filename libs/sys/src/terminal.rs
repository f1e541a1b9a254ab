//! Messages of a process for its user or supervisor: lines on standard error that cannot end it.
//!
//! `eprintln!` panics when the terminal is gone or the disk under a redirection is full. A process
//! that has keys, or supervises others, must not end over a message.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::Display;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

/// Prints one line, behind everything that was logged before; errors of standard error are ignored.
pub fn print(line: impl Display) {
    crate::log::flush();
    write_line(&mut io::stderr().lock(), line);
}

/// Warns of a file that may be read many times: in the log if the process has one, and otherwise on
/// standard error. Each text is remembered, so it must not vary without limit.
pub fn warn_once(warning: String) {
    static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
    if warned.contains(&warning) {
        return;
    }

    if tracing::dispatcher::has_been_set() {
        tracing::warn!("{warning}");
    } else {
        print(format_args!("warning: {warning}"));
    }
    warned.insert(warning);
}

/// Prints why the process ends, as the one line that users and supervisors read.
pub fn print_error(reason: impl Display, why: &(dyn Error + 'static)) {
    print(complaint(reason, &chain(why)));
}

/// The line `error[REASON]: …`: one line, whatever `sentence` is made of.
#[must_use]
pub fn complaint(reason: impl Display, sentence: &str) -> String {
    let tokens = sentence.split_whitespace().collect::<Vec<_>>();
    format!("error[{reason}]: {}", tokens.join(" "))
}

/// The whole chain, outermost first; a cause that its parent already quotes is not repeated.
#[must_use]
pub fn chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let inner_text = inner.to_string();
        if !text.contains(&inner_text) {
            text.push_str(": ");
            text.push_str(&inner_text);
        }
        cause = inner.source();
    }
    text
}

/// The text with everything escaped that a terminal would obey, or that would show it in another
/// order: names, reasons and inventories come from elsewhere. Line feeds and tabs stay.
#[must_use]
pub fn visible(text: &str) -> Cow<'_, str> {
    escape(text, |letter| is_obeyed(letter) && !"\n\t".contains(letter))
}

/// As [`visible`], of a value that is part of a line: its line feeds are escaped too.
#[must_use]
pub fn visible_value(text: &str) -> Cow<'_, str> {
    escape(text, is_obeyed)
}

/// Whether a terminal does something else with it than to show it: control characters of both sets,
/// line and paragraph separators, and marks that turn the direction of what follows
/// (CVE-2021-42574).
#[must_use]
pub fn is_obeyed(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

fn escape(text: &str, hidden: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&hidden) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if hidden(letter) {
            escaped.extend(letter.escape_default())
        } else {
            escaped.push(letter)
        }
    }
    escaped.into()
}

fn write_line(out: &mut impl Write, line: impl Display) {
    // In one piece, so that lines of several processes do not mix.
    let line = format!("{}\n", visible(&line.to_string()));
    match out.write_all(line.as_bytes()) {
        // The error cannot be reported.
        Ok(()) | Err(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;

    use super::*;

    #[test]
    fn a_full_disk_and_a_closed_pipe_are_no_panic() {
        write_line(
            &mut OpenOptions::new().write(true).open("/dev/full").unwrap(),
            "x",
        );
        let (reader, mut writer) = io::pipe().unwrap();
        drop(reader);
        write_line(&mut writer, "x");
    }

    #[test]
    fn control_characters_for_terminals_are_escaped() {
        for (text, shown) in [
            ("Störung\tin\nroom 5", "Störung\tin\nroom 5"),
            ("\u{1b}[2J\r", "\\u{1b}[2J\\r"),
            ("\u{9b}2J \u{202e}", "\\u{9b}2J \\u{202e}"),
        ] {
            assert_eq!(visible(text), shown);
        }
        assert_eq!(visible_value("one\ntwo\t"), "one\\ntwo\\t");
        let mut written = Vec::new();
        write_line(&mut written, "x\u{1b}c");
        assert_eq!(written, b"x\\u{1b}c\n");
    }

    #[test]
    fn an_error_is_one_line_with_every_cause_once() {
        #[derive(Debug)]
        struct Outer(io::Error);
        impl Display for Outer {
            fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                out.write_str("cannot\n begin")
            }
        }
        impl Error for Outer {
            fn source(&self) -> Option<&(dyn Error + 'static)> {
                Some(&self.0)
            }
        }
        let why = chain(&Outer(io::Error::other("no\r\n disk")));
        let line = complaint("STORAGE", &why);
        assert_eq!(line, "error[STORAGE]: cannot begin: no disk");
    }
}
