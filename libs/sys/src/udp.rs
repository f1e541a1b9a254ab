//! What safe crates do not offer for a UDP socket: several datagrams in one call, how long each
//! has waited in the kernel, and how many the kernel has dropped.

use std::io;
use std::mem::{size_of, zeroed};
use std::net::{SocketAddr, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd};
use std::ptr::null_mut;

/// No `Debug`: it has the bytes of a message.
pub struct Datagram<'a> {
    pub bytes: &'a [u8],
    pub source: SocketAddr,
    /// Since the kernel received it; 0 without [`enable_timestamps`].
    pub waited_ms: u64,
}

/// The only control message that is enabled (cmsg(3)).
#[repr(C)]
struct Timestamp {
    header: libc::cmsghdr,
    time: libc::timeval,
}

/// Makes the kernel record when each datagram arrives (`SO_TIMESTAMP` of socket(7)).
///
/// # Errors
/// It is no socket.
pub fn enable_timestamps(socket: impl AsFd) -> io::Result<()> {
    let on: libc::c_int = 1;
    #[expect(unsafe_code, reason = "no safe crate sets SO_TIMESTAMP")]
    // SAFETY: the descriptor is borrowed for the call; the kernel reads one int.
    let result = unsafe {
        libc::setsockopt(
            socket.as_fd().as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_TIMESTAMP,
            (&raw const on).cast(),
            size_of::<libc::c_int>() as libc::socklen_t,
        )
    };
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Receives up to [`BATCH`] datagrams without waiting, and returns how many it gave to `each`.
///
/// # Errors
/// `WouldBlock` when there is none; on a connected socket also what ICMP has reported.
///
/// # Panics
/// If `buffer` is shorter than [`BATCH_BYTES`].
pub fn receive(
    socket: impl AsFd,
    buffer: &mut [u8],
    mut each: impl FnMut(Datagram<'_>),
) -> io::Result<usize> {
    type Slot = (libc::iovec, libc::sockaddr_in6, Timestamp);
    #[expect(unsafe_code, reason = "structures of C with private padding")]
    // SAFETY: all fields are plain numbers or raw pointers.
    let (mut headers, mut slots): ([libc::mmsghdr; BATCH], [Slot; BATCH]) = unsafe { zeroed() };
    let (parts, _) = buffer[..BATCH_BYTES].as_chunks_mut::<SLOT_BYTES>();
    for ((header, (vector, name, control)), part) in
        headers.iter_mut().zip(&mut slots).zip(&mut *parts)
    {
        (vector.iov_base, vector.iov_len) = (part.as_mut_ptr().cast(), part.len());
        let header = &mut header.msg_hdr;
        (header.msg_iov, header.msg_iovlen) = (std::ptr::from_mut(vector), 1);
        header.msg_name = std::ptr::from_mut(name).cast();
        header.msg_namelen = size_of::<libc::sockaddr_in6>() as libc::socklen_t;
        header.msg_control = std::ptr::from_mut(control).cast();
        header.msg_controllen = size_of::<Timestamp>();
    }
    #[expect(unsafe_code, reason = "no safe crate calls recvmmsg")]
    // SAFETY: the descriptor is borrowed for the call. Each header points to parts of `slots` and
    // `buffer` of the lengths that it names, and both outlive the call.
    let count = unsafe {
        libc::recvmmsg(
            socket.as_fd().as_raw_fd(),
            headers.as_mut_ptr(),
            BATCH as libc::c_uint,
            libc::MSG_DONTWAIT,
            null_mut(),
        )
    };
    let count = usize::try_from(count).map_err(|_| io::Error::last_os_error())?;
    let now_ms = crate::clock::kernel_wall_ms();
    let received = headers[..count].iter().zip(&slots);
    for ((header, (_, name, control)), part) in received.zip(parts) {
        let arrived_ms = control.wall_ms().unwrap_or(now_ms);
        each(Datagram {
            bytes: &part[..header.msg_len as usize],
            source: address(name),
            waited_ms: now_ms.saturating_sub(arrived_ms),
        });
    }
    Ok(count)
}

/// How many datagrams the kernel has dropped at this socket since it was made; the count wraps.
///
/// # Errors
/// It is no socket.
pub fn drops(socket: impl AsFd) -> io::Result<u32> {
    const DROPS: usize = libc::SK_MEMINFO_DROPS as usize;
    let mut values = [0_u32; DROPS + 1];
    let mut length = size_of::<[u32; DROPS + 1]>() as libc::socklen_t;
    #[expect(unsafe_code, reason = "no safe crate reads SO_MEMINFO")]
    // SAFETY: the descriptor is borrowed for the call; the kernel writes at most `length` bytes
    // into `values`, which is as long.
    let result = unsafe {
        libc::getsockopt(
            socket.as_fd().as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_MEMINFO,
            values.as_mut_ptr().cast(),
            &raw mut length,
        )
    };
    match result {
        0 => Ok(values[DROPS]),
        _ => Err(io::Error::last_os_error()),
    }
}

impl Timestamp {
    fn wall_ms(&self) -> Option<u64> {
        let kind = (self.header.cmsg_level, self.header.cmsg_type);
        let time_ms = self.time.tv_sec * 1000 + self.time.tv_usec / 1000;
        let time_ms = u64::try_from(time_ms).ok();
        time_ms.filter(|_| kind == (libc::SOL_SOCKET, libc::SO_TIMESTAMP))
    }
}

fn address(name: &libc::sockaddr_in6) -> SocketAddr {
    let port = u16::from_be(name.sin6_port);
    if libc::c_int::from(name.sin6_family) == libc::AF_INET {
        // A `sockaddr_in` has its address at the position of this field.
        return SocketAddr::from((name.sin6_flowinfo.to_ne_bytes(), port));
    }
    SocketAddrV6::new(name.sin6_addr.s6_addr.into(), port, 0, name.sin6_scope_id).into()
}

pub const BATCH: usize = 4;

pub const BATCH_BYTES: usize = BATCH * SLOT_BYTES;

/// More than any datagram has, so that none is cut.
const SLOT_BYTES: usize = 64 * 1024;

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;

    #[test]
    fn datagrams_arrive_whole_with_their_source() {
        for own in ["127.0.0.1:0", "[::1]:0"] {
            let [socket, peer] = [(); 2].map(|()| UdpSocket::bind(own).unwrap());
            let source = peer.local_addr().unwrap();
            let sent = [0, 65_507, 1].map(|length| (vec![7; length], source));
            for (bytes, _) in &sent {
                peer.send_to(bytes, socket.local_addr().unwrap()).unwrap();
            }
            let mut buffer = vec![0; BATCH_BYTES];
            let mut received = Vec::new();
            while received.len() < sent.len() {
                socket.peek_from(&mut []).unwrap();
                let each = |it: Datagram<'_>| received.push((it.bytes.to_vec(), it.source));
                receive(&socket, &mut buffer, each).unwrap();
            }
            assert_eq!(received, sent);
            let empty = receive(&socket, &mut buffer, |_| ()).unwrap_err();
            assert_eq!(empty.kind(), io::ErrorKind::WouldBlock);
        }
    }

    #[test]
    fn what_exceeds_the_receive_buffer_is_counted() {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        rustix::net::sockopt::set_socket_recv_buffer_size(&socket, 4096).unwrap();
        assert_eq!(drops(&socket).unwrap(), 0);
        let own = socket.local_addr().unwrap();
        let is_counted = (0..1000).any(|_| {
            socket.send_to(&[0; 1000], own).unwrap();
            drops(&socket).unwrap() > 0
        });
        assert!(is_counted);
    }
}
