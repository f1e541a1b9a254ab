//! A device that sends HL7 messages all the time, and connects again whenever it is cut.

use std::net::SocketAddr;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use sys::clock::monotonic;

use crate::peers::hl7::{self, Hl7Client};
use crate::process::wait;

/// It sends for as long as it is held.
pub(super) struct Device {
    pub(super) id: String,
    counts: Arc<Mutex<Counts>>,
    _stop: Sender<()>,
}

/// What became of its messages.
#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) answered: usize,
    pub(super) failed: usize,
    /// When the newest message was sent that was answered.
    pub(super) last_answered: Option<Instant>,
    failed_in_a_row: usize,
}

impl Device {
    /// Starts it in the caller's network namespace.
    pub(super) fn start(id: &str, edge: SocketAddr) -> Self {
        let (stop, stopped) = mpsc::channel();
        let counts = Arc::new(Mutex::new(Counts::default()));
        let shared = counts.clone();
        let message = hl7::message("1", id);
        std::thread::spawn(move || {
            let mut connection = None;
            while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                let sent = monotonic();
                let open = connection.take().map_or_else(|| Hl7Client::open(edge), Ok);
                connection = open.ok().and_then(|mut open| {
                    let answer = open.exchange(&message, TIMEOUT).ok()?;
                    answer.windows(6).any(|it| it == b"MSA|AA").then_some(open)
                });
                let mut counts = shared.lock().expect("no thread panicked");
                if connection.is_some() {
                    counts.answered += 1;
                    (counts.last_answered, counts.failed_in_a_row) = (Some(sent), 0);
                } else {
                    counts.failed += 1;
                    counts.failed_in_a_row += 1;
                }
            }
        });
        Self {
            id: id.to_owned(),
            counts,
            _stop: stop,
        }
    }

    pub(super) fn counts(&self) -> Counts {
        *self.counts.lock().expect("no thread panicked")
    }

    /// Waits until a message that is sent from now on is answered.
    pub(super) fn wait_answered(&self) {
        let now = Some(monotonic());
        wait::until(&format!("{} is answered", self.id), || {
            (self.counts().last_answered > now).then_some(())
        });
    }

    /// Waits until several attempts in a row have failed, all of them from now on.
    pub(super) fn wait_cut(&self) -> Counts {
        let failed = self.counts().failed;
        wait::until(&format!("{} is cut", self.id), || {
            let counts = self.counts();
            let attempts = counts.failed_in_a_row.min(counts.failed - failed);
            (attempts >= ATTEMPTS_CUT).then_some(counts)
        })
    }
}

const PAUSE: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(10);
const ATTEMPTS_CUT: usize = 5;
