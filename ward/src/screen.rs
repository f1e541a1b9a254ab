//! Whether text goes to a person at a terminal or into a pipe, and its colours.
//!
//! Scripts read pipes, so text in a pipe keeps the format of the releases. Only a screen gets
//! fitted tables, colours, and the shorter words and times.

use std::io::{self, IsTerminal};
use std::sync::OnceLock;

use clap::builder::styling::{AnsiColor, Style};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Screen {
    pub(crate) columns: usize,
    pub(crate) has_colour: bool,
}

/// Looks at standard output; called once, by a command whose format is text.
#[expect(
    clippy::disallowed_methods,
    reason = "NO_COLOR and TERM are no settings of Ward"
)]
pub(crate) fn detect() {
    if !is_terminal() {
        return;
    }
    let variable = |name| std::env::var_os(name).unwrap_or_default();
    let columns = match rustix::termios::tcgetwinsize(io::stdout()).map(|size| size.ws_col) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(columns) => columns.into(),
    };
    SCREEN.get_or_init(|| Screen {
        columns,
        has_colour: variable("NO_COLOR").is_empty() && variable("TERM") != "dumb",
    });
}

/// None for a pipe, a file and JSON.
pub(crate) fn get() -> Option<Screen> {
    SCREEN.get().copied()
}

/// Whether standard output is a terminal, whatever the format.
pub(crate) fn is_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Chooses between what a screen shows and what a pipe gets.
pub(crate) fn choose<T>(on_screen: T, in_pipe: T) -> T {
    if get().is_some() { on_screen } else { in_pipe }
}

/// Adds colours to a text whose control characters are escaped already.
pub(crate) fn coloured(text: &str) -> String {
    if get().is_some_and(|screen| screen.has_colour) {
        text.split('\n')
            .map(coloured_line)
            .collect::<Vec<_>>()
            .join("\n")
    } else {
        text.to_owned()
    }
}

/// A heading is bold, and a cell that is a state has its colour. Two blanks separate cells.
fn coloured_line(line: &str) -> String {
    if !line.trim().contains("  ") {
        return line.to_owned();
    }
    let is_of_heading = |letter: char| letter.is_ascii_uppercase() || letter == ' ';
    if line.chars().all(is_of_heading) {
        return styled(line, Style::new().bold());
    }
    let cells = line.split("  ").map(|cell| {
        let state = cell.trim_start();
        let mut states = STATES.iter();
        match states.find(|(_, names)| names.split(',').any(|name| name == state)) {
            Some((colour, _)) => cell.replace(state, &styled(state, colour.on_default())),
            None => cell.to_owned(),
        }
    });
    cells.collect::<Vec<_>>().join("  ")
}

pub(crate) fn is_state(text: &str) -> bool {
    let mut names = STATES.iter().flat_map(|(_, names)| names.split(','));
    names.any(|name| name == text)
}

fn styled(text: &str, style: Style) -> String {
    format!("{style}{text}{style:#}")
}

static SCREEN: OnceLock<Screen> = OnceLock::new();

const STATES: [(AnsiColor, &str); 3] = [
    (
        AnsiColor::Red,
        "fail,failed,failing,error,unhealthy,unreachable,refused,denied,isolated,contained,revoked,\
         quiet,expired,overdue,critical,high,exploited,affected",
    ),
    (
        AnsiColor::Yellow,
        "warn,unknown,pending,degraded,silent,never seen,restricted,disabled,differs,medium,\
         question,available",
    ),
    (
        AnsiColor::Green,
        "ok,healthy,applied,in force,delivering,complete,valid,installed,resolved",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_and_whole_cells_with_a_state_get_colour() {
        for (line, expected) in [
            ("NODE  HEALTH", "\x1b[1mNODE  HEALTH\x1b[0m"),
            ("node-1   healthy", "node-1   \x1b[32mhealthy\x1b[0m"),
            ("fail  seal: missing", "\x1b[31mfail\x1b[0m  seal: missing"),
            ("node-1  not healthy", "node-1  not healthy"),
            ("ok", "ok"),
        ] {
            assert_eq!(coloured_line(line), expected);
        }
    }
}
