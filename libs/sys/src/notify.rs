//! Telling a supervisor that a process is ready (the `sd_notify` protocol), and hearing it.
//!
//! Works under systemd and under `ward up` alike: a datagram `READY=1` to `$NOTIFY_SOCKET`.

use std::io;
use std::mem::MaybeUninit;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::io::IoSliceMut;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg, sockopt};
use tokio::io::Interest;

/// The variable that names the supervisor's socket: a path, or `@` and an abstract name.
pub const VARIABLE: &str = "NOTIFY_SOCKET";

/// Notifies the supervisor, where there is one, that this process serves.
pub fn ready() -> io::Result<()> {
    send(b"READY=1")
}

/// Notifies the supervisor, where there is one, that this process accepts nothing new and will end.
pub fn stopping() -> io::Result<()> {
    send(b"STOPPING=1")
}

/// Notifies the supervisor, where there is one, that another process, which this one has started,
/// is the service from now on. Later notifications of this one are ignored.
pub fn main_process(pid: i32) -> io::Result<()> {
    send(format!("MAINPID={pid}").as_bytes())
}

/// Notifies the supervisor, where there is one, that this process is not stuck: needed at least
/// once in the time that [`watchdog`] returns. Does not wait for a supervisor that has not read
/// earlier ones.
pub fn alive() -> io::Result<()> {
    match send_with(b"WATCHDOG=1", true) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(()),
        sent => sent,
    }
}

/// How long the supervisor waits for [`alive`] before it takes this process for stuck and restarts
/// it; `None` where it does not wait for that.
pub fn watchdog() -> Option<Duration> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the protocol names the process and the time so"
    )]
    let [process, limit_us] = ["WATCHDOG_PID", "WATCHDOG_USEC"].map(std::env::var);
    // Inherited, it is another's; without a process it is for this one (sd_watchdog_enabled(3)).
    let is_own = process.map_or(true, |process| process.parse() == Ok(std::process::id()));
    let limit = Duration::from_micros(limit_us.ok()?.parse().ok()?);
    (is_own && !limit.is_zero()).then_some(limit)
}

/// Sends the supervisor, where there is one, a line about what the process does.
pub fn status(line: &str) -> io::Result<()> {
    send(format!("STATUS={}", line.replace('\n', " ")).as_bytes())
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notification {
    Ready,
    /// A line about what it does.
    Status(String),
}

/// The supervisor's end: one for each start of a child, so that messages of an old child are not
/// mistaken for the new one's.
#[derive(Debug)]
pub struct Listener {
    socket: tokio::net::UnixDatagram,
}

impl Listener {
    /// Binds an abstract socket; the second value is what the child gets as [`VARIABLE`].
    ///
    /// # Errors
    ///
    /// When the socket cannot be made.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime with I/O enabled.
    pub fn bind() -> io::Result<(Self, String)> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let started_ns = crate::clock::boottime().as_nanos();
        let name = format!("ward-notify-{}-{started_ns}-{number}", std::process::id());
        let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name)?)?;
        // Abstract names have no permissions: the kernel adds who sent a datagram.
        sockopt::set_socket_passcred(&socket, true)?;
        socket.set_nonblocking(true)?;
        let socket = tokio::net::UnixDatagram::from_std(socket)?;
        Ok((Self { socket }, format!("@{name}")))
    }

    /// Waits for the next message of a process of the same user.
    pub async fn next(&self) -> io::Result<Notification> {
        loop {
            let received = self.socket.async_io(Interest::READABLE, || self.receive());
            if let Some(notification) = received.await? {
                return Ok(notification);
            }
        }
    }

    /// Takes one datagram; it counts when it comes from this user.
    fn receive(&self) -> io::Result<Option<Notification>> {
        let mut bytes = [0; DATAGRAM_BYTES_MAX];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmCredentials(1))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let mut parts = [IoSliceMut::new(&mut bytes)];
        let received = recvmsg(
            &self.socket,
            &mut parts,
            &mut ancillary,
            RecvFlags::DONTWAIT,
        )?;
        let own_user = rustix::process::geteuid();
        let mut from_own_user = false;
        for message in ancillary.drain() {
            if let RecvAncillaryMessage::ScmCredentials(sender) = message {
                from_own_user = sender.uid == own_user;
            }
        }
        let mut lines = bytes[..received.bytes].split(|&b| b == b'\n');
        if !from_own_user {
            return Ok(None);
        }
        if lines.clone().any(|line| line == b"READY=1") {
            return Ok(Some(Notification::Ready));
        }
        let status = lines.find_map(|line| line.strip_prefix(b"STATUS="));
        Ok(status.map(|line| Notification::Status(String::from_utf8_lossy(line).into_owned())))
    }
}

fn send(message: &[u8]) -> io::Result<()> {
    send_with(message, false)
}

fn send_with(message: &[u8], nonblocking: bool) -> io::Result<()> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the protocol names its socket so"
    )]
    let Some(name) = std::env::var_os(VARIABLE) else {
        return Ok(());
    };
    send_to(name.as_bytes(), message, nonblocking)
}

fn send_to(name: &[u8], message: &[u8], nonblocking: bool) -> io::Result<()> {
    let address = match name {
        [b'@', abstract_name @ ..] => SocketAddr::from_abstract_name(abstract_name)?,
        path => SocketAddr::from_pathname(std::ffi::OsStr::from_bytes(path))?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(nonblocking)?;
    socket.set_write_timeout(Some(SEND_TIME_MAX))?;
    socket.send_to_addr(message, &address)?;
    Ok(())
}

/// How long a message may wait for a supervisor that does not read: the process has other work.
const SEND_TIME_MAX: Duration = Duration::from_secs(5);

/// Longer datagrams are cut; ours have some dozen bytes.
const DATAGRAM_BYTES_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn the_supervisor_receives_ready_and_each_status() {
        let (listener, name) = Listener::bind().unwrap();
        send_to(name.as_bytes(), b"STATUS=READY=1 is not said yet", false).unwrap();
        send_to(name.as_bytes(), b"WATCHDOG=1", false).unwrap();
        send_to(name.as_bytes(), b"STATUS=serving\nREADY=1", false).unwrap();
        for expected in [
            Notification::Status("READY=1 is not said yet".into()),
            Notification::Ready,
        ] {
            let received = timeout(Duration::from_secs(10), listener.next());
            assert_eq!(received.await.unwrap().unwrap(), expected);
        }
    }

    #[tokio::test]
    async fn each_listener_has_its_own_name() {
        let (first, name) = Listener::bind().unwrap();
        let (second, other) = Listener::bind().unwrap();
        assert_ne!(name, other);
        send_to(other.as_bytes(), b"READY=1", false).unwrap();
        assert_eq!(second.receive().unwrap(), Some(Notification::Ready));
        let nothing = first.receive().unwrap_err();
        assert_eq!(nothing.kind(), io::ErrorKind::WouldBlock);
    }

    #[tokio::test]
    async fn a_socket_with_a_path_is_reached() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        send_to(path.as_os_str().as_bytes(), b"READY=1", false).unwrap();
        let mut bytes = [0; 16];
        let received = socket.recv(&mut bytes).unwrap();
        assert_eq!(&bytes[..received], b"READY=1");
    }

    // Mutation: a blocking socket, on which this test hangs.
    #[test]
    fn a_supervisor_that_does_not_read_blocks_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let _unread = UnixDatagram::bind(&path).unwrap();
        let send = || send_to(path.as_os_str().as_bytes(), b"WATCHDOG=1", true);
        let full = std::iter::repeat_with(send).find_map(Result::err);
        assert_eq!(full.unwrap().kind(), io::ErrorKind::WouldBlock);
    }
}
