//! Searches every frame at the ports of all switches for planted names. The two local links are
//! plain cables, and pass no switch.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read};
use std::sync::{Arc, Mutex, Weak};
use std::thread;

use socket2::Socket;

use crate::network::capture::packet_socket;
use crate::network::namespaces::{Network, SWITCHES};
use crate::scenario::sequences::inline::Name;

/// Dropping it ends its thread.
pub(super) struct Tap {
    seen: Arc<Mutex<BTreeSet<Name>>>,
}

impl Tap {
    pub(super) fn start(network: &Network) -> Self {
        let socket = network.within(SWITCHES, || packet_socket(ALL_PROTOCOLS));
        let socket = socket.expect("root may capture");

        let seen = Arc::default();
        let shared = Arc::downgrade(&seen);
        thread::spawn(move || search(socket, &shared));

        Self { seen }
    }

    /// The names since the last call.
    pub(super) fn take(&self) -> BTreeSet<Name> {
        std::mem::take(&mut self.seen.lock().expect("no thread panicked"))
    }

    /// Whether the kernel confirms that no frame was dropped for lack of space in the tap's buffer.
    pub(super) fn is_complete(network: &Network) -> bool {
        let sockets = network.shell(SWITCHES, "ss --packet --all --memory");

        String::from_utf8_lossy(&sockets).contains(",d0)")
    }
}

/// After an error the next positive control fails.
fn search(mut socket: Socket, seen: &Weak<Mutex<BTreeSet<Name>>>) -> io::Result<()> {
    let mut frame = vec![0; FRAME_BYTES_MAX];

    while let Some(seen) = seen.upgrade() {
        let name = match socket.read(&mut frame) {
            Ok(length) => Name::find(&frame[..length]),
            Err(error)
                if [ErrorKind::WouldBlock, ErrorKind::Interrupted].contains(&error.kind()) =>
            {
                None
            }
            Err(error) => return Err(error),
        };

        seen.lock().expect("no thread panicked").extend(name);
    }
    Ok(())
}

/// `ETH_P_ALL` of packet(7).
const ALL_PROTOCOLS: u16 = 3;

/// Virtual cables pass TCP's segments before they are split.
const FRAME_BYTES_MAX: usize = 128 << 10;
