//! The readiness socket of a service: tests wait on it, as systemd does.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Child;
use std::time::Duration;

use rustix::process::Pid;

use crate::process::{files, wait};

/// The socket, which NOTIFY_SOCKET names to one service.
pub struct Ready(UnixDatagram);

impl Ready {
    /// Creates it at `path`, for services of any user.
    ///
    /// # Panics
    /// When it cannot be made.
    pub fn listen(path: &Path) -> Self {
        files::remove(path);
        let socket = UnixDatagram::bind(path).expect("a socket");
        socket.set_nonblocking(true).expect("a socket");
        fs::set_permissions(path, fs::Permissions::from_mode(0o777)).expect("its mode");
        Self(socket)
    }

    /// The next process that the service has named as its main one, if it has named one.
    pub fn main_process(&self) -> Option<Pid> {
        let mut datagram = [0; 64];

        loop {
            let count = self.0.recv(&mut datagram).ok()?;
            let text = String::from_utf8_lossy(&datagram[..count]);

            if let Some(id) = text.strip_prefix("MAINPID=") {
                return Pid::from_raw(id.parse().ok()?);
            }
        }
    }

    /// Waits until the service reports READY=1.
    ///
    /// # Panics
    /// When it ends or is too late, with its log.
    pub fn wait(&self, name: &str, service: &mut Child, log: &Path) {
        self.wait_at_most(wait::DEADLINE, name, service, log);
    }

    pub(super) fn wait_at_most(
        &self,
        limit: Duration,
        name: &str,
        service: &mut Child,
        log: &Path,
    ) {
        let log_text = || fs::read_to_string(log).expect("a log");
        let ready = wait::within(limit, || {
            let ended = service.try_wait().expect("our own child");
            assert!(ended.is_none(), "{name} ended: {}", log_text());
            let mut datagram = [0; 64];
            match self.0.recv(&mut datagram) {
                Ok(count) => datagram[..count].starts_with(b"READY=1").then_some(()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => None,
                Err(error) => panic!("{name}: {error}"),
            }
        });
        assert!(ready.is_some(), "{name} is not ready: {}", log_text());
    }
}
