//! A device that sends messages during an attack, and records the answer times.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::peers::hl7::{Hl7Client, exchange, message};
use crate::process::wait::{self, DEADLINE};
use crate::statistics::percentile;

pub(super) struct ProbeClient {
    /// Exchanges since the last read: on the persistent connection, and on new ones.
    exchanges: [Arc<Mutex<Vec<Exchange>>>; 2],
    stop: Arc<AtomicBool>,
    threads: [JoinHandle<()>; 2],
}

/// A message and its answer, if there was one.
#[derive(Clone, Copy)]
struct Exchange {
    begun: Instant,
    took: Duration,
    is_answered: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ClientStats {
    pub sent: usize,
    pub failed: usize,
    /// Those that were answered before the attack ended.
    pub answered_during_attack: usize,
    /// Answer times: median, 99th percentile, maximum.
    pub took: [Duration; 3],
}

impl ProbeClient {
    /// Lets it speak through the port at `address`.
    pub(super) fn start(address: SocketAddr) -> Self {
        let exchanges: [Arc<Mutex<Vec<Exchange>>>; 2] = Default::default();
        let stop = Arc::new(AtomicBool::new(false));
        let persistent = {
            let mut connection = None;
            repeat(&exchanges[0], &stop, move || {
                send_message(&mut connection, address)
            })
        };
        let new = repeat(&exchanges[1], &stop, move || {
            exchange(address, &message("M1", "DOE^JANE")).is_ok()
        });
        Self {
            exchanges,
            stop,
            threads: [persistent, new],
        }
    }

    /// Waits until so many messages of each kind were answered since the last read, or only of
    /// those on the persistent connection; for a minute at most.
    pub(super) fn wait_answered(&self, count: usize, only_persistent: bool) {
        let books = if only_persistent {
            &self.exchanges[..1]
        } else {
            &self.exchanges
        };
        let is_enough = |book: &Arc<Mutex<Vec<Exchange>>>| {
            let book = book.lock().expect("no thread panicked");
            book.iter().filter(|it| it.is_answered).count() >= count
        };
        // The check decides whether it was enough.
        wait::within(DEADLINE, || books.iter().all(is_enough).then_some(()));
    }

    /// Returns when both kinds had an answer to a message sent after `at`; by then all earlier
    /// exchanges are recorded.
    ///
    /// # Panics
    /// When they have none for a minute.
    pub(super) fn served_after(&self, at: Instant) -> Instant {
        let served = self.exchanges.each_ref().map(|book| {
            wait::until("the device is served", || {
                let book = book.lock().expect("no thread panicked");
                let served = book.iter().find(|it| it.begun > at && it.is_answered);
                served.map(|it| it.begun + it.took)
            })
        });
        served[0].max(served[1])
    }

    /// Takes the recorded exchanges, so that each counts for one phase; the attack ended at
    /// `ended`.
    pub(super) fn take_stats(&self, ended: Instant) -> [ClientStats; 2] {
        self.exchanges.each_ref().map(|book| {
            let all = std::mem::take(&mut *book.lock().expect("no thread panicked"));
            let answered = all.iter().filter(|it| it.is_answered);
            let meanwhile = answered.clone().filter(|it| it.begun + it.took <= ended);
            let meanwhile = meanwhile.count();
            let mut took: Vec<_> = answered.map(|it| it.took).collect();
            took.sort_unstable();
            let at = |percent| percentile(&took, percent).unwrap_or_default();
            ClientStats {
                sent: all.len(),
                failed: all.len() - took.len(),
                answered_during_attack: meanwhile,
                took: [at(50), at(99), at(100)],
            }
        })
    }

    pub(super) fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().expect("the device does not panic");
        }
    }
}

fn repeat(
    book: &Arc<Mutex<Vec<Exchange>>>,
    stop: &Arc<AtomicBool>,
    mut speak: impl FnMut() -> bool + Send + 'static,
) -> JoinHandle<()> {
    let book = Arc::clone(book);
    let stop = Arc::clone(stop);
    thread::spawn(move || {
        while !stop.load(Ordering::Relaxed) {
            let begun = sys::clock::monotonic();
            let is_answered = speak();
            let took = begun.elapsed();
            let mut book = book.lock().expect("no thread panicked");
            book.push(Exchange {
                begun,
                took,
                is_answered,
            });
            drop(book);
            thread::sleep(PACE);
        }
    })
}

/// Sends a message on the persistent connection, or on a new one when that was lost.
fn send_message(connection: &mut Option<Hl7Client>, address: SocketAddr) -> bool {
    let client = connection
        .take()
        .map_or_else(|| Hl7Client::open(address), Ok);
    let answered = client.and_then(|mut client| {
        client.exchange(&message("M1", "DOE^JANE"), ANSWER_TIMEOUT)?;
        Ok(client)
    });
    *connection = answered.ok();
    connection.is_some()
}

impl fmt::Display for ClientStats {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [half, most, all] = self.took.map(|took| took.as_secs_f64() * 1e3);
        let failed = self.failed;
        let sent = self.sent;
        write!(
            out,
            "{failed:>4}/{sent:<5} {half:>5.1} {most:>5.0} {all:>5.0}"
        )
    }
}

/// The same as of a client that connects for each message.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Between two messages of a connection.
const PACE: Duration = Duration::from_millis(10);
