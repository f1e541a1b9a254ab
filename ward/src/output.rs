//! The only place that prints: data to standard output, messages to standard error. Only the
//! questions of `dialog.rs` go to the terminal itself.
//!
//! When the reader of a list has closed standard output (`ward key list | head -1`), the command
//! ends without an error. For a stream, which must arrive whole, it is one (`Stdout`).

use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;
use std::sync::OnceLock;

use clap::ValueEnum;
use kms_client::BackupWarning;
use serde::Serialize;
use serde_json::Value;
use sys::terminal::{is_obeyed, visible};

use crate::error::{Failure, Reason};
use crate::progress;
use crate::screen;
use crate::terminal::Terminal;
use crate::text::Table;

/// How data is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people.
    Text,
    /// For programs.
    Json,
}

/// The result of a command: JSON for programs, text for people.
pub(crate) trait Output: Serialize {
    /// The text for people; ends with a line feed unless it is empty.
    fn text(&self) -> String;
}

pub(crate) fn print(format: Format, answer: &impl Output) -> Result<(), Failure> {
    match format {
        Format::Text => write_data(screen::coloured(&visible(&answer.text())).as_bytes()),
        Format::Json => write_data(&with_backup_warning(json_line(answer)?)?),
    }
}

/// Warns that no backup has what this command has made: on standard error now, and as the field
/// `backup_warning` of the JSON that it prints later.
pub(crate) fn warn_of_backup(cause: BackupWarning, message: &str) {
    print_note(format!("warning: {message}"));
    BACKUP_WARNING.get_or_init(|| serde_json::json!({"cause": cause.as_str(), "message": message}));
}

static BACKUP_WARNING: OnceLock<Value> = OnceLock::new();

/// A list has the warning in each of its elements.
fn with_backup_warning(line: Vec<u8>) -> Result<Vec<u8>, Failure> {
    let Some(warning) = BACKUP_WARNING.get() else {
        return Ok(line);
    };
    let Ok(mut answer) = serde_json::from_slice::<Value>(&line) else {
        return Ok(line);
    };

    let elements = match answer.as_array_mut() {
        Some(elements) => elements.as_mut_slice(),
        None => std::slice::from_mut(&mut answer),
    };
    for object in elements.iter_mut().filter_map(Value::as_object_mut) {
        object.insert("backup_warning".to_owned(), warning.clone());
    }
    json_line(&answer)
}

/// Prints the answer to a change: on a screen what has changed, otherwise the whole result.
pub(crate) fn print_change(
    format: Format,
    result: &impl Output,
    change: impl std::fmt::Display,
) -> Result<(), Failure> {
    match screen::get() {
        Some(_) => line(change),
        None => print(format, result),
    }
}

/// Writes JSON lines, one for each item as it comes, until the items or the reader end.
pub(crate) fn json_lines<T: Serialize>(
    items: impl IntoIterator<Item = Result<T, Failure>>,
) -> Result<(), Failure> {
    lines(items.into_iter().map(|item| json_line(&item?)))
}

/// Writes a heading and a line for each item as it comes, until the items or the reader end.
pub(crate) fn text_lines(
    heading: &str,
    items: impl IntoIterator<Item = Result<String, Failure>>,
) -> Result<(), Failure> {
    let heading = std::iter::once(Ok(heading.to_owned()));
    let texts = heading.chain(items);
    lines(texts.map(|line| Ok(format!("{}\n", visible(line?.trim_end())).into_bytes())))
}

/// Writes a table of the rows as they come, a page at a time, so that few are held in memory.
pub(crate) fn table_pages<const N: usize>(
    heading: [&str; N],
    rows: impl Iterator<Item = Result<[String; N], Failure>>,
) -> Result<(), Failure> {
    let write = |table: Table| write_data(screen::coloured(&table.text()).as_bytes());
    let mut table = Table::new(&heading);
    let mut count = 0;
    let mut missing = Ok(());
    for row in rows {
        match row {
            Ok(cells) => {
                if count > 0 && count % PAGE_ROWS == 0 {
                    write(std::mem::replace(&mut table, Table::new(&heading)))?;
                }
                table.row(cells);
                count += 1;
            }
            Err(failure) => missing = missing.and(Err(failure)),
        }
    }
    write(table).and(missing)
}

const PAGE_ROWS: usize = 1_000;

/// Writes one line at once; answers whether standard output is still open.
pub(crate) fn line_at_once(line: &str) -> Result<bool, Failure> {
    progress::stop();
    let mut out = io::stdout().lock();
    match writeln!(out, "{line}").and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if is_closed(&error) => Ok(false),
        Err(error) => Err(cannot_write(&error)),
    }
}

/// Standard output as a stream of bytes that must arrive whole; a terminal shows them.
pub(crate) enum Stdout {
    Bytes(io::StdoutLock<'static>),
    /// So that they can be read.
    Shown(Terminal<io::StdoutLock<'static>>),
}

impl Stdout {
    pub(crate) fn lock() -> Self {
        progress::before_stream();
        let out = io::stdout().lock();
        if screen::is_terminal() {
            Self::Shown(Terminal::new(out))
        } else {
            Self::Bytes(out)
        }
    }

    /// Hands over what is buffered; only then was everything written.
    pub(crate) fn finish(mut self) -> Result<(), Failure> {
        let finished = match &mut self {
            Self::Bytes(out) => out.flush(),
            Self::Shown(terminal) => terminal.finish(),
        };
        finished.map_err(|error| cannot_write(&error))
    }
}

/// Writes a stored text to the byte, so that its output can be stored again.
pub(crate) fn stored(text: &str) -> Result<(), Failure> {
    if screen::is_terminal() {
        write_data(visible(text).as_bytes())
    } else {
        write_data(text.as_bytes())
    }
}

pub(crate) fn line(line: impl std::fmt::Display) -> Result<(), Failure> {
    write_data(format!("{}\n", visible(&line.to_string())).as_bytes())
}

/// Prints a message to standard error.
pub(crate) fn print_note(line: impl std::fmt::Display) {
    let _pause = progress::pause();
    sys::terminal::print(line);
}

/// Asks a question on standard error, and answers what was typed.
pub(crate) fn prompt(question: &str) -> Result<String, Failure> {
    prompt_on(io::stderr(), question)
        .map_err(|error| Failure::io("cannot ask for confirmation", &error))
}

/// Asks a question on `out`, and reads the answer from standard input.
pub(crate) fn prompt_on(mut out: impl Write, question: &str) -> io::Result<String> {
    let _pause = progress::pause();
    write!(out, "{question}")?;
    out.flush()?;

    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if !answer.ends_with('\n') {
        // Ctrl-D has left the cursor behind the question.
        writeln!(out)?;
    }
    Ok(answer)
}

/// Prints a failure as its line `error[REASON]: …`.
pub(crate) fn print_failure(failure: &Failure) {
    print_note(failure);
}

/// Prints a usage error. Help and version go to standard output and are no failure.
pub(crate) fn print_usage_error(refusal: &clap::Error) -> ExitCode {
    let printed = refusal.print().and_then(|()| io::stdout().flush());
    match (refusal.exit_code(), printed) {
        (0, Err(error)) if !is_closed(&error) => {
            print_failure(&cannot_write(&error));
            ExitCode::FAILURE
        }
        (0, _) => ExitCode::SUCCESS,
        (_, _) => ExitCode::from(2),
    }
}

/// A line that fails does not hide those behind it; the first failure is answered at the end.
pub(crate) fn lines(lines: impl Iterator<Item = Result<Vec<u8>, Failure>>) -> Result<(), Failure> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    let mut missing = Ok(());
    progress::before_stream();
    for line in lines {
        let written = match line {
            Ok(line) => out.write_all(&line),
            Err(failure) => {
                missing = missing.and(Err(failure));
                continue;
            }
        };
        match written {
            Err(error) if is_closed(&error) => return Ok(()),
            written => written.map_err(|error| cannot_write(&error))?,
        }
    }
    match out.flush() {
        Err(error) if is_closed(&error) => Ok(()),
        flushed => flushed.map_err(|error| cannot_write(&error)).and(missing),
    }
}

fn write_data(bytes: &[u8]) -> Result<(), Failure> {
    let _pause = progress::pause();
    if !screen::is_terminal() {
        progress::before_stream();
    }
    let mut out = io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if is_closed(&error) => Ok(()),
        written => written.map_err(|error| cannot_write(&error)),
    }
}

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Bytes(out) => out.write(bytes),
            Self::Shown(terminal) => terminal.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Bytes(out) => out.flush(),
            Self::Shown(terminal) => terminal.flush(),
        }
    }
}

fn json_line(value: &impl Serialize) -> Result<Vec<u8>, Failure> {
    Ok(format!("{}\n", json(value)?).into_bytes())
}

/// JSON without control characters for a terminal: they are escaped.
pub(crate) fn json(value: &impl Serialize) -> Result<String, Failure> {
    let text = serde_json::to_string(value)
        .map_err(|error| Failure::new(Reason::INTERNAL, format!("cannot write JSON: {error}")))?;
    if !text.contains(is_obeyed) {
        return Ok(text);
    }
    let letters = text.chars().map(|letter| {
        if is_obeyed(letter) {
            format!("\\u{:04x}", u32::from(letter))
        } else {
            letter.to_string()
        }
    });
    Ok(letters.collect())
}

fn is_closed(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::BrokenPipe
}

fn cannot_write(error: &io::Error) -> Failure {
    if is_closed(error) {
        let sentence = "standard output was closed before everything was written; what was read \
                        so far is incomplete";
        return Failure::new(Reason::STORAGE, sentence);
    }
    Failure::io("cannot write to standard output", error)
}

pub(crate) fn shell_quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-".contains(letter);
    if text.chars().all(is_plain) {
        return text.into_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_has_no_control_characters() {
        let text = "Störung\u{1b}\u{9b}2J\u{7f}\u{202e}";
        let json = json(&text).unwrap();
        assert!(!json.contains(is_obeyed), "{json}");
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
    }
}
