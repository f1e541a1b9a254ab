//! The output of the demo: headings and lines to standard output, and a spinner where standard
//! error is a terminal.

use std::fmt::Display;
use std::future::Future;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use super::stack::Home;
use crate::error::Failure;
use crate::output::{self, shell_quoted};

pub(super) struct Narration {
    begun: Instant,
    steps: u32,
    /// The first line that could not be written; the demo ends with it.
    unwritten: Result<(), Failure>,
}

impl Narration {
    pub(super) fn begin() -> Self {
        let mut narration = Self {
            begun: sys::clock::monotonic(),
            steps: 0,
            unwritten: Ok(()),
        };
        narration.line("Ward: two devices without encryption, and what happens to their traffic.");
        narration
    }

    pub(super) fn step(&mut self, title: &str) {
        self.steps += 1;
        let number = self.steps;
        self.line(format_args!("\n{number}. {title}"));
    }

    pub(super) fn report(&mut self, what: &str, line: impl Display) {
        self.line(format_args!("   {what:<10} {line}"));
    }

    /// Waits for `work`; a terminal shows a progress indicator.
    pub(super) async fn during<T>(&self, what: &str, work: impl Future<Output = T>) -> T {
        // Draws on standard error, and only where that is a terminal.
        let spinner = ProgressBar::new_spinner().with_message(what.to_owned());
        spinner.enable_steady_tick(TICK);
        let done = work.await;
        spinner.finish_and_clear();
        done
    }

    /// Prints how to use the running stack from another terminal.
    ///
    /// # Errors
    /// When a line could not be written: nobody would learn of a demo that stays.
    pub(super) fn invite(&mut self, home: &Home, commands: &[&str]) -> Result<(), Failure> {
        self.line("\nIt goes on until Ctrl-C. Try, in another terminal:");
        self.line(format_args!(
            "  export WARD_HOME={}",
            shell_quoted(home.dir())
        ));
        if let Ok(program) = std::env::current_exe() {
            self.line(format_args!(
                "  ward() {{ {} \"$@\"; }}",
                shell_quoted(&program)
            ));
        }
        for command in commands {
            self.line(format_args!("  {command}"));
        }
        self.line("\nThe console:");
        self.unwritten.clone()
    }

    /// Prints where the data is, and the next step.
    pub(super) fn end(mut self, home: &Home, has_stayed: bool) -> Result<(), Failure> {
        let took = self.begun.elapsed().as_secs_f32();
        self.line(format_args!("\nDone in {took:.1} s."));
        match home.persistent_dir() {
            Some(dir) => {
                let shown = dir.display();
                let quoted = shell_quoted(dir);
                self.line(format_args!(
                    "Everything stays in {shown}. To bring it back:"
                ));
                self.line(format_args!("  ward up --data-dir {quoted}"));
            }
            None => self.line("Nothing is left of it; with --data-dir DIR everything stays."),
        }
        if has_stayed {
            self.line("Next: `ward up --help` shows how to protect a real port of this machine.");
        } else {
            self.line("Next: `ward demo --stay` goes on as a small hospital, with the console.");
        }
        self.unwritten
    }

    fn line(&mut self, line: impl Display) {
        if self.unwritten.is_ok() {
            self.unwritten = output::line(line);
        }
    }
}

pub(super) fn time(took: Duration) -> String {
    match took.as_micros() {
        micros @ 0..=9_999 => format!("{:.1} ms", micros as f64 / 1_000.0),
        micros => format!("{} ms", micros / 1_000),
    }
}

const TICK: Duration = Duration::from_millis(80);
