//! Waiting for space on a full disk.

use std::thread;
use std::time::Duration;

use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

/// Waits briefly before `what` is written again. This is logged once a minute: the log may be on
/// the same disk.
pub(super) fn wait_for_space(what: &'static str) {
    static WAITING: Repeats<&str> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = WAITING.next(what) {
        tracing::error!(left_out, "the disk is full: the {what} waits for space");
    }
    thread::sleep(RETRY);
}

/// How often a write is tried again.
const RETRY: Duration = Duration::from_millis(200);

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    // Mutation: a line for each attempt, five a second.
    #[test]
    fn a_full_disk_is_logged_once_and_not_at_each_attempt() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let writer = Arc::new(file.reopen().unwrap());
        let subscriber = tracing_subscriber::fmt().with_writer(writer).finish();
        tracing::subscriber::with_default(subscriber, || {
            wait_for_space("test");
            wait_for_space("test");
        });
        let logged = std::fs::read_to_string(file.path()).unwrap();
        assert_eq!(
            logged.matches("the test waits for space").count(),
            1,
            "{logged}"
        );
    }
}
