//! Devices that send one message after the other, and record the result of each.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};

use crate::peers::hl7::{Hl7Client, is_timeout, message};
use crate::process::wait;

/// A message that a device has sent, once.
pub(super) struct Sent {
    pub(super) device: String,
    pub(super) bytes: Vec<u8>,
    /// From just before it was sent, in milliseconds since 1970-01-01 UTC.
    pub(super) from_ms: u64,
    /// To the moment at which the device had the result.
    pub(super) to_ms: u64,
    pub(super) outcome: SendOutcome,
}

/// The result of a message for its device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendOutcome {
    /// The server's answer to this message.
    Answer,
    /// Its connection has ended: there will be no answer.
    End,
    /// Nothing, for as long as it waited.
    Nothing,
}

/// The devices while they send.
pub(super) struct Devices {
    sent: Arc<AtomicUsize>,
    threads: Vec<JoinHandle<Vec<Sent>>>,
}

impl Devices {
    /// Each device sends its share of so many messages.
    pub(super) fn start(entries: &[(String, SocketAddr)], messages: usize) -> Self {
        let sent = Arc::new(AtomicUsize::new(0));
        let threads = entries.iter().enumerate().map(|(index, entry)| {
            let ((device, address), sent) = (entry.clone(), Arc::clone(&sent));
            let count = messages / entries.len() + usize::from(index < messages % entries.len());
            thread::spawn(move || send(&device, address, count, &sent))
        });
        Self {
            threads: threads.collect(),
            sent,
        }
    }

    /// How many messages were sent so far.
    pub(super) fn sent(&self) -> usize {
        self.sent.load(Ordering::Relaxed)
    }

    /// Waits until all are sent.
    pub(super) fn finish(self) -> Vec<Sent> {
        let threads = self.threads.into_iter();
        threads
            .flat_map(|thread| thread.join().expect("a device does not panic"))
            .collect()
    }
}

fn send(device: &str, address: SocketAddr, count: usize, sent: &AtomicUsize) -> Vec<Sent> {
    let mut connection = None;
    let message = |number| {
        let id = format!("{device}-{number}");
        let bytes = message(&id, "DOE^JANE");
        let open = || Hl7Client::open(address).expect("the edge is there all the time");
        let mut client = connection.take().unwrap_or_else(open);
        sent.fetch_add(1, Ordering::Relaxed);
        let from_ms = sys::clock::wall_ms();
        let outcome = exchange(&mut client, &bytes, &id);
        if outcome == SendOutcome::Answer {
            connection = Some(client);
        }
        Sent {
            device: device.to_owned(),
            bytes,
            from_ms,
            to_ms: sys::clock::wall_ms(),
            outcome,
        }
    };
    (0..count).map(message).collect()
}

fn exchange(client: &mut Hl7Client, bytes: &[u8], id: &str) -> SendOutcome {
    // Longer than a gateway may hold a flow whose tunnel is lost.
    match client.exchange(bytes, 2 * wait::DEADLINE) {
        Ok(answer) => {
            let expected = format!("\rMSA|AA|{id}\r");
            let answer = String::from_utf8_lossy(&answer);
            assert!(answer.contains(&expected), "{id} is answered by {answer:?}");
            SendOutcome::Answer
        }
        Err(error) if is_timeout(&error) => SendOutcome::Nothing,
        Err(_) => SendOutcome::End,
    }
}
