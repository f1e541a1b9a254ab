//! What safe crates do not offer for a TCP socket: how much a peer has received of what was sent,
//! so that the gateway knows whether it is dead or only slow; and a port that is chosen when it
//! connects.

use std::io::{self, IoSliceMut};
use std::mem::{MaybeUninit, size_of};
use std::os::fd::{AsFd, AsRawFd};
use std::time::Duration;

use rustix::io::Errno;

/// How far the peer has taken what was sent to it (`TCP_INFO` of tcp(7)).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Segments were sent that the peer has not acknowledged.
    pub in_flight: bool,
    /// Bytes wait in the kernel to be sent: for the peer's window, or for what is in flight.
    pub waiting: bool,
    /// Since the peer's last acknowledgement, of data or of a window probe, new or repeated.
    pub silent_for: Duration,
    /// Bytes that the peer has acknowledged.
    pub acknowledged: u64,
    /// The peer has ended its direction, or reset the connection.
    pub peer_ended: bool,
    /// Since the peer's last acknowledgement or data. The kernel notes no acknowledgement while it
    /// only receives.
    pub inactive_for: Duration,
    /// The peer's window is closed, and it has answered the last probe.
    pub is_stalled: bool,
    /// Both directions have ended, or the connection has failed: nothing is probed any more.
    pub is_closed: bool,
}

/// Reads it from the kernel.
///
/// # Errors
/// It is no TCP socket.
pub fn progress(socket: impl AsFd) -> io::Result<Progress> {
    let mut info = MaybeUninit::<libc::tcp_info>::zeroed();
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    #[expect(unsafe_code, reason = "no safe crate reads TCP_INFO")]
    // SAFETY: the descriptor is borrowed for the call; the kernel writes at most `length` bytes
    // into `info`, which is as long.
    let result = unsafe {
        libc::getsockopt(
            socket.as_fd().as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            info.as_mut_ptr().cast(),
            &raw mut length,
        )
    };
    if result != 0 {
        return Err(io::Error::last_os_error());
    }
    #[expect(unsafe_code, reason = "no safe crate reads TCP_INFO")]
    // SAFETY: all fields are plain numbers, and what the kernel did not write is zero.
    let info = unsafe { info.assume_init() };

    // These two count the milliseconds since then.
    let has_sent_since = info.tcpi_last_data_sent <= info.tcpi_last_ack_recv;
    let awaits_answer = info.tcpi_probes > 0 || (info.tcpi_unacked > 0 && has_sent_since);
    let inactive_ms = info.tcpi_last_ack_recv.min(info.tcpi_last_data_recv);
    let is_closed = info.tcpi_state == TCP_CLOSE;

    Ok(Progress {
        inactive_for: Duration::from_millis(inactive_ms.into()),
        is_stalled: info.tcpi_snd_wnd == 0 && !awaits_answer && !is_closed,
        is_closed,
        in_flight: info.tcpi_unacked > 0,
        waiting: info.tcpi_notsent_bytes > 0,
        silent_for: Duration::from_millis(info.tcpi_last_ack_recv.into()),
        acknowledged: info.tcpi_bytes_acked,
        peer_ended: !matches!(
            info.tcpi_state,
            TCP_ESTABLISHED | TCP_FIN_WAIT1 | TCP_FIN_WAIT2
        ),
    })
}

/// Whether the next byte to be read is the one that the peer has marked as urgent (sockatmark(3)).
/// False where the kernel does not report it.
pub fn is_at_mark(socket: impl AsFd) -> bool {
    let mut is_there: libc::c_int = 0;
    #[expect(unsafe_code, reason = "no safe crate asks for SIOCATMARK")]
    // SAFETY: the descriptor is borrowed for the call; the kernel writes one int.
    let result = unsafe { libc::ioctl(socket.as_fd().as_raw_fd(), SIOCATMARK, &raw mut is_there) };
    result == 0 && is_there != 0
}

/// Has each [`receive`] also say whether more is unread (`TCP_INQ`). Accepted sockets inherit it.
///
/// # Errors
/// The kernel is older than Linux 4.18, or it is no TCP socket.
pub fn report_unread(socket: impl AsFd) -> io::Result<()> {
    set_option(socket, libc::IPPROTO_TCP, libc::TCP_INQ, 1)
}

/// What one call has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Received {
    /// 0 at the end of the stream.
    pub count: usize,
    /// Whether more bytes or the end can be read at once; `None` without [`report_unread`].
    pub has_more: Option<bool>,
}

/// Reads into these buffers, in order.
///
/// # Errors
/// What the kernel answers.
pub fn receive(socket: impl AsFd, buffers: &mut [IoSliceMut<'_>]) -> rustix::io::Result<Received> {
    /// The only control message that such a socket has.
    #[repr(C)]
    struct Unread {
        header: libc::cmsghdr,
        bytes: libc::c_int,
    }

    #[expect(unsafe_code, reason = "no safe crate reads TCP_INQ")]
    // SAFETY: both structures have only numbers and pointers, for which zero is valid.
    let (mut message, mut unread): (libc::msghdr, Unread) = unsafe { std::mem::zeroed() };
    message.msg_iov = buffers.as_mut_ptr().cast();
    message.msg_iovlen = buffers.len() as _;
    message.msg_control = (&raw mut unread).cast();
    message.msg_controllen = size_of::<Unread>() as _;

    #[expect(unsafe_code, reason = "no safe crate reads TCP_INQ")]
    // SAFETY: `IoSliceMut` has the layout of `iovec`. The kernel writes only into those buffers and
    // `unread`, within their lengths, and all outlive the call.
    let result = unsafe { libc::recvmsg(socket.as_fd().as_raw_fd(), &raw mut message, 0) };
    let Ok(count) = usize::try_from(result) else {
        let errno = io::Error::last_os_error().raw_os_error();
        return Err(Errno::from_raw_os_error(errno.unwrap_or(libc::EIO)));
    };

    let is_reported = unread.header.cmsg_level == libc::IPPROTO_TCP
        && unread.header.cmsg_type == libc::TCP_CM_INQ;
    let has_more = is_reported.then_some(unread.bytes > 0);
    Ok(Received { count, has_more })
}

/// Defers the choice of the port for a socket that is bound to an address and port 0 until it
/// connects: any that is free towards that peer, instead of one that is free towards all (ip(7),
/// `IP_BIND_ADDRESS_NO_PORT`).
///
/// # Errors
/// It is no socket of IP.
pub fn find_port_late(socket: impl AsFd) -> io::Result<()> {
    set_option(socket, libc::IPPROTO_IP, libc::IP_BIND_ADDRESS_NO_PORT, 1)
}

/// Limits the pause between retransmissions, and between the probes of a closed window, to this
/// time: at least a second, and at most [`RETRY_PAUSE_MAX`]. The kernel gives up after about eleven
/// such pauses without an answer.
///
/// # Errors
/// The kernel is older than Linux 6.15, or it is no TCP socket.
pub fn limit_retry_pause(socket: impl AsFd, pause: Duration) -> io::Result<()> {
    let pause = pause.clamp(Duration::from_secs(1), RETRY_PAUSE_MAX);
    let pause_ms = pause.as_millis() as libc::c_int;
    set_option(socket, libc::IPPROTO_TCP, TCP_RTO_MAX_MS, pause_ms)
}

/// Makes the socket drop each segment that has a lower time to live or hop limit (RFC 5082).
///
/// # Errors
/// It is no socket of that family.
pub fn require_ttl(socket: impl AsFd, is_ipv4: bool, ttl: u8) -> io::Result<()> {
    let (level, name) = if is_ipv4 {
        (libc::IPPROTO_IP, libc::IP_MINTTL)
    } else {
        (libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT)
    };
    set_option(socket, level, name, ttl.into())
}

fn set_option(
    socket: impl AsFd,
    level: libc::c_int,
    name: libc::c_int,
    value: libc::c_int,
) -> io::Result<()> {
    #[expect(unsafe_code, reason = "no safe crate sets these options")]
    // SAFETY: the descriptor is borrowed for the call; the kernel reads one int.
    let result = unsafe {
        libc::setsockopt(
            socket.as_fd().as_raw_fd(),
            level,
            name,
            (&raw const value).cast(),
            size_of::<libc::c_int>() as libc::socklen_t,
        )
    };
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// The kernel's own limit.
pub const RETRY_PAUSE_MAX: Duration = Duration::from_secs(120);

/// `tcp.h` of the kernel.
const TCP_RTO_MAX_MS: libc::c_int = 44;

/// `sockios.h` of the kernel, the same on every architecture that Ward runs on.
const SIOCATMARK: libc::Ioctl = 0x8905;

/// States in which the peer may still send (`tcp_states.h` of the kernel).
const TCP_ESTABLISHED: u8 = 1;
const TCP_FIN_WAIT1: u8 = 4;
const TCP_FIN_WAIT2: u8 = 5;

const TCP_CLOSE: u8 = 7;

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_peer_that_does_not_read_still_acknowledges() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (_stalled, _) = listener.accept().unwrap();
        stream.set_nonblocking(true).unwrap();
        // Until the peer's window and our buffer are full.
        while stream.write(&[7; 1 << 16]).is_ok() {}
        let begun = crate::clock::monotonic();
        let progress = loop {
            let progress = progress(&stream).unwrap();
            if !progress.in_flight {
                break progress;
            }
            assert!(begun.elapsed() < Duration::from_secs(20), "{progress:?}");
            std::thread::yield_now();
        };
        assert!(
            progress.silent_for < Duration::from_secs(20),
            "{progress:?}"
        );
        assert!(progress.waiting, "the peer's window is closed");
    }

    #[test]
    fn a_read_that_ends_before_an_urgent_byte_says_that_there_is_more() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        report_unread(&listener).unwrap();
        rustix::net::sockopt::set_socket_oobinline(&listener, true).unwrap();
        let mut sender = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut receiver, _) = listener.accept().unwrap();
        let read = |socket: &TcpStream| {
            let received = receive(socket, &mut [IoSliceMut::new(&mut [0; 9])]).unwrap();
            (received.count, received.has_more)
        };

        sender.write_all(b"abc").unwrap();
        rustix::net::send(&sender, b"!", rustix::net::SendFlags::OOB).unwrap();
        testkit::wait::until("all has arrived", || {
            (rustix::io::ioctl_fionread(&receiver) == Ok(4)).then_some(())
        });
        assert_eq!(read(&receiver), (3, Some(true)));
        assert_eq!(read(&receiver), (1, Some(false)));

        receiver.write_all(b"ok").unwrap();
        assert_eq!(read(&sender), (2, None));
    }

    #[test]
    fn another_kind_of_socket_is_refused() {
        let (one, _other) = std::os::unix::net::UnixStream::pair().unwrap();
        assert!(progress(&one).is_err());
        assert!(find_port_late(&one).is_err());
    }

    #[test]
    fn a_port_is_found_when_it_connects() {
        let flags = rustix::net::SocketFlags::CLOEXEC;
        let family = rustix::net::AddressFamily::INET;
        let kind = rustix::net::SocketType::STREAM;
        let socket = rustix::net::socket_with(family, kind, flags, None).unwrap();
        find_port_late(&socket).unwrap();
        rustix::net::bind(&socket, &std::net::SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let bound = rustix::net::getsockname(&socket).unwrap();
        let bound: std::net::SocketAddr = bound.try_into().unwrap();
        assert_eq!(bound.port(), 0);
    }
}
