//! The line on standard error that shows that a command still works, after two seconds of silence.
//!
//! Whatever prints or reads a terminal holds a [`Pause`], which erases the line. `output` and
//! `hidden_input` do that, so a command only reports its counts.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

/// Runs `work`, and shows its progress if standard error is a terminal.
pub(crate) fn around<T>(work: impl FnOnce() -> T) -> T {
    if !is_shown() {
        return work();
    }
    state().idle_since = Some(sys::clock::monotonic());
    let (working, ended) = mpsc::sync_channel::<()>(0);
    thread::scope(|scope| {
        let drawing = thread::Builder::new().name("progress".to_owned());
        // Without the thread the work is done all the same.
        drop(drawing.spawn_scoped(scope, move || {
            while ended.recv_timeout(TICK) == Err(mpsc::RecvTimeoutError::Timeout) {
                state().draw();
            }
        }));
        let done = work();
        stop();
        drop(working);
        done
    })
}

/// Whether a person sees progress. A log gets lines from the commands that take very long.
pub(crate) fn is_shown() -> bool {
    io::stderr().is_terminal()
}

/// Sets what the line says, such as `12 of 40 devices`.
pub(crate) fn report(message: String) {
    state().message = message;
}

/// Erases the line for good.
pub(crate) fn stop() {
    let mut state = state();
    state.idle_since = None;
    state.erase();
}

/// To be called before standard output is written piece by piece. Unless that is a file, a
/// terminal shows it sooner or later, also behind a pipe.
pub(crate) fn before_stream() {
    if !stdout_metadata().is_ok_and(|metadata| metadata.is_file()) {
        stop();
    }
}

pub(crate) fn stdout_metadata() -> io::Result<std::fs::Metadata> {
    File::from(io::stdout().as_fd().try_clone_to_owned()?).metadata()
}

/// The line is erased while this exists, and for two seconds afterwards.
#[must_use]
pub(crate) struct Pause(());

pub(crate) fn pause() -> Pause {
    let mut state = state();
    state.pauses += 1;
    state.erase();
    Pause(())
}

impl Drop for Pause {
    fn drop(&mut self) {
        let mut state = state();
        state.pauses -= 1;
        state.idle_since = state.idle_since.map(|_| sys::clock::monotonic());
    }
}

struct State {
    /// None when no progress is shown any more.
    idle_since: Option<Instant>,
    pauses: usize,
    message: String,
    line: Option<ProgressBar>,
}

impl State {
    const fn new() -> Self {
        Self {
            idle_since: None,
            pauses: 0,
            message: String::new(),
            line: None,
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        self.pauses == 0 && self.idle_since.is_some_and(|since| now >= since + DELAY)
    }

    fn draw(&mut self) {
        if !self.is_due(sys::clock::monotonic()) {
            return;
        }
        let line = self.line.get_or_insert_with(|| {
            let style = ProgressStyle::with_template("{spinner} {elapsed} {wide_msg}");
            let style = style.unwrap_or_else(|_| ProgressStyle::default_spinner());
            ProgressBar::new_spinner()
                .with_style(style)
                .with_elapsed(DELAY)
        });
        line.set_message(match self.message.as_str() {
            "" => "working".to_owned(),
            message => sys::terminal::visible_value(message).into_owned(),
        });
        line.tick();
    }

    fn erase(&mut self) {
        if let Some(line) = self.line.take() {
            line.finish_and_clear();
        }
    }
}

fn state() -> MutexGuard<'static, State> {
    static STATE: Mutex<State> = Mutex::new(State::new());
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

const DELAY: Duration = Duration::from_secs(2);
const TICK: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_needs_two_idle_seconds_and_no_pause() {
        let mut state = State::new();
        let begun = sys::clock::monotonic();
        assert!(!state.is_due(begun + DELAY));
        state.idle_since = Some(begun);
        assert!(!state.is_due(begun + TICK));
        assert!(state.is_due(begun + DELAY));
        state.pauses = 1;
        assert!(!state.is_due(begun + DELAY));
    }
}
