//! A device that speaks HL7, and what it sees: on a connection that it had, and on a new one.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use crate::peers::hl7::{Hl7Client, is_timeout, message};
use crate::process::wait;

pub(super) struct Device {
    pub(super) id: String,
    /// The prefix of its messages' control ids, which is unique.
    pub(super) prefix: String,
    /// Objects and gaps that the archive had of it before.
    pub(super) before: (usize, usize),
    address: SocketAddr,
    sent: usize,
    live: Option<Hl7Client>,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Answered,
    /// It waited, and was answered when all was well again.
    AnsweredLater,
    Ended,
    /// It waited, and then the connection ended.
    EndedLater,
}

/// The results so far; a connection without one is held open.
pub(super) struct PendingProbe([Result<Outcome, Hl7Client>; 2]);

impl Device {
    pub(super) fn new(
        id: &str,
        address: SocketAddr,
        prefix: String,
        before: (usize, usize),
    ) -> Self {
        Self {
            id: id.to_owned(),
            prefix,
            before,
            address,
            sent: 0,
            live: None,
        }
    }

    /// Opens the persistent connection, and waits until a message is answered on it.
    pub(super) fn connect(&mut self) {
        let client = wait::until("the device is served", || {
            let mut client = Hl7Client::open(self.address).ok()?;
            client.exchange(&self.next(), STALLED_AFTER).ok()?;
            Some(client)
        });
        self.live = Some(client);
    }

    /// Sends a message on the persistent connection and ignores the result.
    pub(super) fn send(&mut self) {
        let message = self.next();
        if let Some(live) = &mut self.live {
            // It may well be answered later, or never.
            drop(live.exchange(&message, QUICK_TIMEOUT));
        }
    }

    /// Whether a message on a new connection is answered at once.
    pub(super) fn is_served(&mut self) -> bool {
        let message = self.next();
        Hl7Client::open(self.address)
            .and_then(|mut client| client.exchange(&message, QUICK_TIMEOUT))
            .is_ok()
    }

    /// Sends a message on the persistent connection and one on a new connection. When the new one
    /// ends, it connects again, as devices do. The `expected` outcome decides how long it waits.
    pub(super) fn probe(&mut self, promised: [Outcome; 2]) -> PendingProbe {
        let [live_timeout, timeout] = promised.map(Outcome::timeout);
        let live = self.live.take();
        let live = self.exchange(live, live_timeout);
        let mut new = Ok(Outcome::Ended);
        for _ in 0..TRIES {
            if let Ok(Outcome::Ended) = new {
                new = self.exchange(Hl7Client::open(self.address).ok(), timeout);
            }
        }
        PendingProbe([live, new])
    }

    /// Sends a message; returns the outcome, or the connection while there is none.
    fn exchange(
        &mut self,
        client: Option<Hl7Client>,
        timeout: Duration,
    ) -> Result<Outcome, Hl7Client> {
        let message = self.next();
        let Some(mut client) = client else {
            return Ok(Outcome::Ended);
        };
        match client.exchange(&message, timeout) {
            Ok(_) => Ok(Outcome::Answered),
            Err(error) if is_timeout(&error) => Err(client),
            Err(_) => Ok(Outcome::Ended),
        }
    }

    fn next(&mut self) -> Vec<u8> {
        self.sent += 1;
        message(&format!("{}{}", self.prefix, self.sent), "DOE^JANE")
    }
}

impl PendingProbe {
    /// Waits for what becomes of those that wait.
    pub(super) fn finish(self) -> [Outcome; 2] {
        self.0.map(|seen| {
            seen.unwrap_or_else(|mut client| match client.receive(wait::DEADLINE) {
                Ok(_) => Outcome::AnsweredLater,
                Err(error) if is_timeout(&error) => panic!("neither an answer nor an end"),
                Err(_) => Outcome::EndedLater,
            })
        })
    }
}

impl Outcome {
    /// The time after which the outcome counts as delayed.
    fn timeout(self) -> Duration {
        match self {
            // On a busy machine an answer may take long without being delayed.
            Self::Answered | Self::Ended => wait::DEADLINE,
            Self::AnsweredLater | Self::EndedLater => STALLED_AFTER,
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(match self {
            Self::Answered => "answered",
            Self::AnsweredLater => "delayed, answered",
            Self::Ended => "ended",
            Self::EndedLater => "delayed, ended",
        })
    }
}

/// A message without an answer for this long is delayed, where that is expected.
const STALLED_AFTER: Duration = Duration::from_secs(2);
/// Connections that a device opens before it gives up.
const TRIES: usize = 4;
/// For calls that are repeated.
const QUICK_TIMEOUT: Duration = Duration::from_millis(300);
