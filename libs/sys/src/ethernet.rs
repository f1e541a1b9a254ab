//! Sends whole Ethernet frames (packet(7)), with which a box resets connections in its device's
//! name.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use rustix::net::{AddressFamily, SocketFlags, SocketType, netdevice, socket_with};

/// A socket that receives nothing.
pub struct FrameSender(OwnedFd);

impl FrameSender {
    /// Opens the socket.
    ///
    /// # Errors
    /// The process lacks CAP_NET_RAW, or may not use `AF_PACKET`.
    pub fn open() -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(AddressFamily::PACKET, SocketType::RAW, flags, None)?;
        Ok(Self(socket))
    }

    /// Sends a frame that begins with its Ethernet header.
    ///
    /// # Errors
    /// The frame is shorter than that header, or the interface is missing, down or congested.
    pub fn send(&self, interface: &str, frame: &[u8]) -> io::Result<()> {
        let Some(&[.., high, low]) = frame.first_chunk::<HEADER_BYTES>() else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        let address = libc::sockaddr_ll {
            sll_family: libc::AF_PACKET as u16,
            sll_protocol: u16::from_ne_bytes([high, low]),
            sll_ifindex: netdevice::name_to_index(&self.0, interface)? as i32,
            sll_hatype: 0,
            sll_pkttype: 0,
            sll_halen: 0,
            sll_addr: [0; 8],
        };

        #[expect(unsafe_code, reason = "rustix has no address of the link layer")]
        // SAFETY: the descriptor is open; the kernel only reads `frame` and `address`, each with
        // its own length.
        let sent = unsafe {
            libc::sendto(
                self.0.as_raw_fd(),
                frame.as_ptr().cast(),
                frame.len(),
                0,
                (&raw const address).cast(),
                size_of_val(&address) as libc::socklen_t,
            )
        };
        if sent < 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(())
    }
}

const HEADER_BYTES: usize = 14;
