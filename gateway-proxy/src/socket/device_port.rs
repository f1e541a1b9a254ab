//! Restricts a socket of a box to the port of its device. The device's address may have passed to a
//! neighbour, who would get what the box has decrypted.

use std::io;
use std::os::fd::AsFd;

use socket2::SockRef;

use crate::marks;

/// The socket then sends only into the bridge, whose rules drop its frames at all other ports.
pub(super) fn restrict(socket: &impl AsFd, bridge: &str) -> io::Result<()> {
    let socket = SockRef::from(socket);
    socket.bind_device(Some(bridge.as_bytes()))?;
    socket.set_mark(marks::DECRYPTED)
}
