//! Devices that send one message after the other, and record the result of each.

use std::net::SocketAddr;
use std::sync::mpsc;
use std::thread;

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

/// A device, with all that it has sent.
pub(super) struct Device {
    name: String,
    address: SocketAddr,
    connection: Option<Hl7Client>,
    pub(super) sent: Vec<Sent>,
}

impl Device {
    pub(super) fn new(name: String, address: SocketAddr) -> Self {
        Self {
            name,
            address,
            connection: None,
            sent: Vec::new(),
        }
    }

    /// Closes its connection: the next message begins a new flow.
    pub(super) fn disconnect(&mut self) {
        self.connection = None;
    }

    fn send(&mut self) {
        let id = format!("{}-{}", self.name, self.sent.len());
        let bytes = message(&id, "DOE^JANE");
        let open = || Hl7Client::open(self.address).expect("the edge is there all the time");
        let mut client = self.connection.take().unwrap_or_else(open);
        let from_ms = sys::clock::wall_ms();
        let outcome = exchange(&mut client, &bytes, &id);
        if outcome == SendOutcome::Answer {
            self.connection = Some(client);
        }
        self.sent.push(Sent {
            device: self.name.clone(),
            bytes,
            from_ms,
            to_ms: sys::clock::wall_ms(),
            outcome,
        });
    }
}

/// All devices send `count` messages each, side by side. `meanwhile` runs as soon as the fastest
/// has sent `moment` of them, so that none has finished long before.
pub(super) fn send(devices: &mut [Device], count: usize, moment: usize, meanwhile: impl FnOnce()) {
    let (reached, is_reached) = mpsc::channel();
    thread::scope(|scope| {
        for device in devices {
            let reached = reached.clone();
            scope.spawn(move || {
                for number in 0..count {
                    if number == moment {
                        reached.send(()).expect("the receiver outlives the devices");
                    }
                    device.send();
                }
            });
        }
        drop(reached);
        // An error says that the devices have finished before that moment.
        let _ = is_reached.recv();
        meanwhile();
    });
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
