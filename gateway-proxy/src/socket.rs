//! TCP as the gateway uses it: exclusive listeners, local connections that are reset unless they
//! ended cleanly, reads and writes that cost one system call. Used by the edge, the core and the
//! tunnel.

mod device_port;
pub mod linger;
mod transparent;

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::task::{Context, Poll, ready};
use std::time::Duration;

pub use inherited::{BoundListener, InheritedListeners, Ports};
pub use local::{LocalConnection, LocalOptions, LocalStream};
use net::segment_size;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{RecvFlags, SendFlags, Shutdown};
use socket2::{Domain, Protocol, SockRef, Socket, TcpKeepalive, Type};
use sys::tcp::Received;
use tokio::io::Interest;
use tokio::net::{TcpSocket, TcpStream};
pub use transparent::check as check_transparent;

use crate::limits::{
    KEEPALIVE_IDLE, KEEPALIVE_INTERVAL, KEEPALIVE_PROBES_MAX, LISTEN_BACKLOG, LOCAL_USER_TIMEOUT,
    PEER_TIMEOUT_MIN, TUNNEL_IDLE_TIMEOUT, TUNNEL_USER_TIMEOUT,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SocketKind {
    /// Tunnels of edges, or calls for metrics.
    Tunnels,
    /// Plain ones. They inherit every option, so that none has to be set on each.
    Local,
    /// Plain ones to an address that this host has only at times.
    Floating,
    /// Plain ones to an address of another host, which are taken on their way there.
    Transparent,
}

/// Binds a listener.
///
/// # Errors
/// `AddrInUse` when anything else listens there; `PermissionDenied` also where the address is
/// another host's and the process lacks CAP_NET_ADMIN.
pub fn listen(address: SocketAddr, kind: SocketKind) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    // Lets a port be bound again right after its last listener closed; Linux still refuses it
    // while anyone listens there, which SO_REUSEPORT would not.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    prepare(&socket, address, kind)?;
    socket.bind(&address.into())?;
    socket.listen(LISTEN_BACKLOG)?;
    Ok(socket.into())
}

/// Binds a listener for devices.
///
/// # Errors
/// As [`listen`].
pub fn listen_local(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    listen(address, SocketKind::Local)
}

/// Binds a listener for tunnels.
///
/// # Errors
/// As [`listen`].
pub fn listen_tunnels(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    listen(address, SocketKind::Tunnels)
}

/// Lets a socket be bound to this address while the host lacks it (`IP_FREEBIND` of ip(7)). It
/// needs no capability, and binds nothing.
pub(crate) fn bind_freely(socket: &Socket, address: SocketAddr) -> io::Result<()> {
    if address.is_ipv4() {
        socket.set_freebind_v4(true)
    } else {
        socket.set_freebind_v6(true)
    }
}

fn prepare(socket: &Socket, address: SocketAddr, kind: SocketKind) -> io::Result<()> {
    socket.set_nonblocking(true)?;
    if kind == SocketKind::Floating {
        bind_freely(socket, address)?;
    }
    if kind == SocketKind::Tunnels {
        segment_size::limit(socket, address.ip())?;
    }
    let socket = SockRef::from(socket);
    if kind == SocketKind::Transparent {
        transparent::allow(&socket, address.is_ipv4())?;
    }
    set_options(&socket, kind)
}

pub async fn connect_tunnel(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = new_socket(address)?;
    let options = SockRef::from(&socket);
    set_options(&options, SocketKind::Tunnels)?;
    segment_size::limit(&socket, address.ip())?;
    // This end can make another tunnel, and resume a flow there without loss.
    options.set_tcp_keepalive(&keepalive(TUNNEL_IDLE_TIMEOUT))?;
    socket.connect(address).await
}

/// The same connection, on the runtime of the thread that calls. The one that is given is to be
/// dropped.
///
/// # Errors
/// There are no more descriptors, or the runtime does not take it.
pub fn rehomed(tcp: &TcpStream) -> io::Result<TcpStream> {
    let descriptor = tcp.as_fd().try_clone_to_owned()?;
    TcpStream::from_std(descriptor.into())
}

/// Makes a connection end with a reset when it is dropped: the peer learns it at once, whatever is
/// still queued.
pub fn reset(tcp: &TcpStream) {
    if let Err(error) = SockRef::from(tcp).set_linger(Some(Duration::ZERO)) {
        // The peer then sees an end inside a flow, which is an abort as well.
        tracing::debug!(%error, "connection could not be reset");
    }
}

/// Lets a connection end cleanly again, after [`reset`].
///
/// # Errors
/// The socket refuses the option; it is reset then.
pub fn end_cleanly(tcp: &TcpStream) -> io::Result<()> {
    SockRef::from(tcp).set_linger(None)
}

/// Ends a connection that is not read or written any more, while its descriptor is still held.
pub fn shut_down(tcp: &TcpStream) {
    reset(tcp);
    // A connection that has ended already cannot be shut down.
    rustix::net::shutdown(tcp, Shutdown::Both).unwrap_or_default();
}

/// Returns when the connection was reset or has died, with the error; also while it is neither read
/// nor written.
pub async fn failed(tcp: &TcpStream) -> io::Error {
    match tcp.ready(Interest::ERROR).await {
        Ok(_) => error_of(tcp),
        Err(error) => error,
    }
}

/// How many bytes came in and were not read yet; none where the kernel does not know.
pub fn unread(tcp: &TcpStream) -> u64 {
    rustix::io::ioctl_fionread(tcp).unwrap_or(0)
}

/// Whether the kernel has an error for the connection, of which the runtime may not know yet.
pub fn has_failed(tcp: &TcpStream) -> bool {
    let mut polled = [PollFd::new(tcp, PollFlags::empty())];
    let is_ready = poll(&mut polled, Some(&Timespec::default())).is_ok();
    is_ready && polled[0].revents().contains(PollFlags::ERR)
}

/// The error a connection was woken for.
pub fn error_of(tcp: &TcpStream) -> io::Error {
    match tcp.take_error() {
        Ok(Some(error)) | Err(error) => error,
        Ok(None) => io::ErrorKind::ConnectionReset.into(),
    }
}

/// When a read calls the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMode {
    /// When the kernel has reported that there is something; otherwise the task is woken when there
    /// is.
    WhenReady,
    /// At once, and the task is not woken: for what may have come in since.
    Now,
}

/// Reads what is there of a local connection, into several buffers. Zero is the end of the stream.
/// A read ends before a byte that the peer has marked as urgent, so that a short one does not mean
/// that nothing more is there. With `marks` that byte is read alone, and reported as urgent.
pub fn poll_receive_vectored(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    buffers: &mut [io::IoSliceMut<'_>],
    marks: bool,
    mode: ReadMode,
) -> Poll<io::Result<(usize, bool)>> {
    let capacity = buffers.iter().map(|buffer| buffer.len()).sum::<usize>();
    let mut is_urgent = false;
    let mut read = || {
        is_urgent = marks && sys::tcp::is_at_mark(tcp);
        if is_urgent && let Some(first) = buffers.first_mut() {
            return Ok((rustix::io::read(tcp, &mut first[..1])?, true));
        }

        // A listener that an older release has handed over does not report the rest.
        let Received { count, has_more } = sys::tcp::receive(tcp, buffers)?;
        let is_at_mark = || count < capacity && sys::tcp::is_at_mark(tcp);
        Ok((count, has_more.unwrap_or_else(is_at_mark)))
    };
    let count = ready!(poll_read_some(tcp, context, capacity, mode, &mut read))?;
    Poll::Ready(Ok((count, is_urgent)))
}

/// Reads what is there. Zero is the end of the stream.
pub fn poll_receive(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    buffer: &mut [u8],
    mode: ReadMode,
) -> Poll<io::Result<usize>> {
    poll_read(tcp, context, buffer.len(), mode, || {
        rustix::net::recv(tcp, &mut *buffer, RecvFlags::empty()).map(|(_, count)| count)
    })
}

fn poll_read(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    capacity: usize,
    mode: ReadMode,
    mut attempt: impl FnMut() -> rustix::io::Result<usize>,
) -> Poll<io::Result<usize>> {
    poll_read_some(tcp, context, capacity, mode, || Ok((attempt()?, false)))
}

/// `attempt` answers how much it has read, and whether there may be more although that was short.
fn poll_read_some(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    capacity: usize,
    mode: ReadMode,
    mut attempt: impl FnMut() -> rustix::io::Result<(usize, bool)>,
) -> Poll<io::Result<usize>> {
    if mode == ReadMode::Now {
        return match attempt() {
            Err(rustix::io::Errno::WOULDBLOCK) => Poll::Pending,
            result => Poll::Ready(result.map(|(count, _)| count).map_err(io::Error::from)),
        };
    }
    loop {
        ready!(tcp.poll_read_ready(context))?;
        if let Some(result) = once(tcp, Interest::READABLE, capacity, &mut attempt) {
            return Poll::Ready(result);
        }
    }
}

/// Waits until there is something to read and says how much; zero is the end of the stream.
pub fn poll_unread(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    mode: ReadMode,
) -> Poll<io::Result<usize>> {
    let peek_one = || rustix::net::recv(tcp, &mut [0], RecvFlags::PEEK).map(|(_, count)| count);
    let count = ready!(poll_read(tcp, context, 1, mode, peek_one))?;
    let unread = usize::try_from(unread(tcp)).unwrap_or(usize::MAX);
    Poll::Ready(Ok(if count == 0 { 0 } else { unread.max(1) }))
}

/// Writes what the kernel takes.
pub fn poll_send(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    bytes: &[u8],
) -> Poll<io::Result<usize>> {
    loop {
        ready!(tcp.poll_write_ready(context))?;
        let attempt = || Ok((rustix::net::send(tcp, bytes, SendFlags::NOSIGNAL)?, false));
        if let Some(result) = once(tcp, Interest::WRITABLE, bytes.len(), attempt) {
            return Poll::Ready(result);
        }
    }
}

/// Writes one byte and marks it as urgent.
pub fn poll_send_urgent(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    byte: u8,
) -> Poll<io::Result<usize>> {
    let flags = SendFlags::NOSIGNAL | SendFlags::OOB;
    loop {
        ready!(tcp.poll_write_ready(context))?;
        let attempt = || Ok((rustix::net::send(tcp, &[byte], flags)?, false));
        if let Some(result) = once(tcp, Interest::WRITABLE, 1, attempt) {
            return Poll::Ready(result);
        }
    }
}

/// Writes all of it if the kernel takes it at once; also where the runtime has ended.
pub fn send_now(tcp: &TcpStream, bytes: &[u8]) -> bool {
    let flags = SendFlags::NOSIGNAL | SendFlags::DONTWAIT;
    rustix::net::send(tcp, bytes, flags) == Ok(bytes.len())
}

/// What has become of the bytes that were sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryState {
    /// The peer has taken all the kernel could send. From here on keepalive finds a dead peer, and
    /// the kernel's own window probes one whose window is closed.
    Taken,
    InFlight,
    /// Some were sent and the peer has sent nothing for too long, not even an answer to a probe.
    Unanswered,
}

/// Checks what has become of the bytes sent; a reader that stalls is not a dead peer, and neither
/// is one that has sent nothing for less than `user_timeout`.
pub fn sent(tcp: &TcpStream, user_timeout: Duration) -> io::Result<DeliveryState> {
    let progress = sys::tcp::progress(tcp)?;
    Ok(if !progress.in_flight {
        DeliveryState::Taken
    } else if progress.silent_for > user_timeout.max(PEER_TIMEOUT_MIN) {
        DeliveryState::Unanswered
    } else {
        DeliveryState::InFlight
    })
}

/// Whether an idle connection is still as it was: open, with nothing to read.
pub fn is_idle(tcp: &TcpStream) -> bool {
    peek(tcp) == Err(rustix::io::Errno::WOULDBLOCK)
}

/// Checks whether there is anything to read, the end of the stream included.
fn peek(tcp: &TcpStream) -> rustix::io::Result<()> {
    let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
    rustix::net::recv(tcp, &mut [0], flags).map(drop)
}

/// Tries one system call. `None`: it would block, and the socket is marked so.
///
/// A call that moved less than there was room for has emptied (or filled) the kernel's buffer, so
/// the socket is marked not ready at once: the next event will come by itself, and the call that
/// would only have said "would block" is saved.
fn once(
    tcp: &TcpStream,
    interest: Interest,
    capacity: usize,
    attempt: impl FnOnce() -> rustix::io::Result<(usize, bool)>,
) -> Option<io::Result<usize>> {
    let mut moved = None;
    let result = tcp.try_io(interest, || {
        let (count, has_more) = attempt()?;
        if 0 < count && count < capacity && !has_more {
            moved = Some(count);
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(count)
    });
    match (moved, result) {
        (Some(count), _) => Some(Ok(count)),
        (None, Err(error)) if error.kind() == io::ErrorKind::WouldBlock => None,
        (None, Err(error)) if error.kind() == io::ErrorKind::Interrupted => None,
        (None, result) => Some(result),
    }
}

fn new_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }
}

/// Gives a connection its options, or a listener those that its connections inherit.
pub(crate) fn set_options(socket: &SockRef<'_>, kind: SocketKind) -> io::Result<()> {
    // No TCP_USER_TIMEOUT: the kernel takes a peer that answers window probes for a dead one when
    // its reader stalls that long. [`sent`] knows them apart.
    socket.set_tcp_nodelay(true)?;
    match kind {
        SocketKind::Tunnels => socket.set_tcp_keepalive(&keepalive(TUNNEL_USER_TIMEOUT)),
        SocketKind::Local | SocketKind::Floating | SocketKind::Transparent => {
            socket.set_tcp_keepalive(&keepalive(LOCAL_USER_TIMEOUT))?;
            // Otherwise the kernel takes a byte out of the stream that is marked as urgent.
            socket.set_out_of_band_inline(true)?;
            // Without it, each read takes a second system call.
            sys::tcp::report_unread(&**socket).unwrap_or_default();
            socket.set_linger(Some(Duration::ZERO))
        }
    }
}

/// Probes an idle peer from early on, so that firewalls keep the connection and a peer that was
/// restarted is found at once; takes it for dead when it has answered none for so long.
fn keepalive(user_timeout: Duration) -> TcpKeepalive {
    let idle = KEEPALIVE_IDLE.min(user_timeout / 2);
    let rest_s = (user_timeout - idle).as_secs();
    let probes = (rest_s / KEEPALIVE_INTERVAL.as_secs()).clamp(1, KEEPALIVE_PROBES_MAX);
    TcpKeepalive::new()
        .with_time(idle)
        .with_interval(Duration::from_secs(rest_s.div_ceil(probes)))
        .with_retries(probes as u32)
}

pub(crate) mod fd_pressure;
pub mod filter;
mod inherited;
pub mod listener;
mod local;
pub(crate) mod peer_watch;
pub(crate) mod port_probe;
pub mod proxy_protocol;
pub(crate) mod return_path;
#[cfg(test)]
mod tests;
pub mod tls;
pub mod udp;
