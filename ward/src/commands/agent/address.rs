//! Where the agent listens: never on a network.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use agent::Transport;
use common::error::Error;
use common::reason::Reason;
use sys::unix_socket::{SocketPath, bind_private};
use tokio::net::{TcpListener, UnixListener};

use crate::error::Failure;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Address {
    Loopback(SocketAddr),
    /// An absolute path.
    Unix(PathBuf),
}

impl Address {
    pub(super) fn transport(&self) -> Transport {
        match self {
            Self::Loopback(_) => Transport::Loopback,
            Self::Unix(_) => Transport::UnixSocket,
        }
    }
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Some(path) = text.strip_prefix("unix:") {
            let path = std::path::absolute(path.strip_prefix("//").unwrap_or(path));
            return path.map(Self::Unix).map_err(|_| "write unix:PATH");
        }
        let text = text.strip_prefix("http://").unwrap_or(text);
        match text
            .replacen("localhost:", "127.0.0.1:", 1)
            .parse::<SocketAddr>()
        {
            Ok(address) if address.ip().is_loopback() => Ok(Self::Loopback(address)),
            Ok(_) => Err(
                "the agent serves only its own host, since its HTTP is not encrypted: \
                          use 127.0.0.1, and run an agent on each host",
            ),
            Err(_) => Err("write an address such as 127.0.0.1:8200, [::1]:8200 or unix:PATH"),
        }
    }
}

/// Also returns the address with the port that was chosen.
pub(super) async fn bind_loopback(
    address: SocketAddr,
) -> Result<(TcpListener, SocketAddr), Failure> {
    let bound = TcpListener::bind(address).await;
    let bound = bound.and_then(|tcp| tcp.local_addr().map(|address| (tcp, address)));
    bound.map_err(|error| {
        if error.kind() == ErrorKind::AddrInUse {
            return in_use(&address.to_string());
        }
        Failure::io(format!("cannot listen on {address}"), &error)
    })
}

/// Replaces the socket of an agent that has ended, and nothing else.
pub(super) fn bind_socket(path: &Path) -> Result<UnixListener, Failure> {
    if path
        .symlink_metadata()
        .is_ok_and(|file| !file.file_type().is_socket())
    {
        let sentence = format!(
            "{} exists and is no socket: name another path",
            path.display()
        );
        return Err(Error::invalid(sentence).into());
    }

    let connected = SocketPath::of(path).and_then(|short| UnixStream::connect(short.path()));
    if connected.is_ok() {
        return Err(in_use(&path.display().to_string()));
    }

    let bound = bind_private(path);
    bound.map_err(|error| Failure::io(format!("cannot listen on {}", path.display()), &error))
}

fn in_use(address: &str) -> Failure {
    let sentence = format!("{address} is in use: choose another address with --listen");
    Error::new(Reason::PortInUse, sentence).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_socket_of_a_running_agent_is_not_replaced_however_long_its_path_is() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["short".to_owned(), "long".repeat(30)] {
            let folder = dir.path().join(name);
            std::fs::create_dir(&folder).unwrap();
            let path = folder.join("agent.sock");

            let _running = bind_socket(&path).unwrap();
            let refused = bind_socket(&path).unwrap_err();
            assert!(refused.sentence().contains("is in use"), "{refused:?}");
        }
    }

    #[test]
    fn only_addresses_of_this_host_are_accepted() {
        for local in ["127.0.0.1:8200", "localhost:0", "http://[::1]:8200"] {
            assert!(matches!(local.parse(), Ok(Address::Loopback(_))), "{local}");
        }
        for socket in ["unix:/run/a.sock", "unix:///run/a.sock"] {
            assert_eq!(socket.parse(), Ok(Address::Unix("/run/a.sock".into())));
        }
        for other in [
            "0.0.0.0:8200",
            "[::]:8200",
            "192.0.2.1:8200",
            "8200",
            "unix:",
        ] {
            assert!(other.parse::<Address>().is_err(), "{other}");
        }
    }
}
