//! A gateway that was revoked and enrols again: its former credentials open no tunnel, and
//! everything else works as before.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::harness::{Stack, free_address, python, succeeded, wait_for};
use crate::servers::Server;

/// Does a handshake with a core as the identity in this folder, and checks if the core disconnects.
const KNOCK: &str = r#"
import socket, ssl, sys
host, port, folder = sys.argv[1:]
context = ssl.create_default_context(cafile=folder + "/ca.pem")
context.check_hostname = False
context.load_cert_chain(folder + "/cert.pem", folder + "/key.pem")
context.set_alpn_protocols(["ward/1"])
try:
    with context.wrap_socket(socket.create_connection((host, port), 10)) as tunnel:
        tunnel.settimeout(1)
        tunnel.recv(1)
    print("refused")
except TimeoutError:
    print("accepted")
except (ssl.SSLError, ConnectionError):
    print("refused")
"#;

struct Site {
    stack: Stack,
    device: SocketAddr,
}

impl Site {
    /// How the core's tunnel listener responds to the identity in this folder.
    fn knock(&self, folder: &Path) -> String {
        let settings = std::fs::read_to_string(self.stack.dir().join("core/gateway.toml")).unwrap();
        let (_, tunnel) = settings.split_once("[tunnel]\nlisten = \"").unwrap();
        let address: SocketAddr = tunnel.split_once('"').unwrap().0.parse().unwrap();
        let host = address.ip().to_string();
        let port = address.port().to_string();
        let folder = folder.to_str().unwrap();
        let arguments = ["-c", KNOCK, &host, &port, folder];
        let output = Command::new("python3").args(arguments).output().unwrap();
        let printed = succeeded(&arguments, output);
        String::from_utf8(printed).unwrap().trim().to_owned()
    }

    /// The folder of the device's certificate at the edge.
    fn monitor(&self) -> PathBuf {
        let files = crate::harness::files_below(&self.stack.dir().join("edge"));
        let mut files = files.into_iter();
        let certificate = files.find(|file| file.ends_with("mon-1/cert.pem"));
        certificate.unwrap().parent().unwrap().to_owned()
    }

    /// A connection of the device that its server has answered.
    fn served(&self) -> TcpStream {
        wait_for("the device to be served", || {
            let mut device = TcpStream::connect(self.device).ok()?;
            device.set_read_timeout(Some(Duration::from_secs(5))).ok()?;
            device.write_all(b"?").ok()?;
            device.read_exact(&mut [0]).ok()?;
            Some(device)
        })
    }
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for name in ["key.pem", "cert.pem", "ca.pem"] {
        std::fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

// Mutation: a core that checks only dates accepts the former certificate for a day.
#[test]
#[ignore = "ci: real processes"]
fn an_edge_that_was_revoked_comes_back_and_its_former_certificates_do_not() {
    if python().is_none() {
        return;
    }
    let device = free_address();
    let route = format!("mon-1:tcp@{device}={}", Server::echo().address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let mut site = Site { stack, device };
    let mut live = site.served();
    let stolen = tempfile::tempdir().unwrap();
    copy(&site.monitor(), stolen.path());
    assert_eq!(site.knock(stolen.path()), "accepted");

    let revoke = ["cluster", "revoke-gateway", "edge"];
    succeeded(&revoke, site.stack.ward(&revoke));
    wait_for("the core to refuse the certificate", || {
        (site.knock(stolen.path()) == "refused").then_some(())
    });
    live.set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    let cut = live.read(&mut [0]);
    assert!(cut.is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionReset));

    site.stack.stop();
    site.stack.start_until("no device is served");
    assert!(!site.stack.is_ready());
    site.stack.stop();
    let printed = site.stack.messages();
    assert!(
        printed.contains("edge is refused: error[DENIED]"),
        "{printed}"
    );
    let identity = site.stack.dir().join("edge/identity");
    assert!(printed.contains(identity.to_str().unwrap()), "{printed}");
    std::fs::remove_dir_all(&identity).unwrap();
    site.stack.start();
    drop(site.served());
    assert_eq!(site.knock(stolen.path()), "refused");
    assert_eq!(site.knock(&site.monitor()), "accepted");
    let objects = wait_for("an object of the next incarnation", || {
        // A line for each object.
        let list = site.stack.ward(&["--output", "json", "archive", "list"]);
        let objects = String::from_utf8(list.stdout).unwrap();
        objects.contains("gateway/edge#2").then_some(objects)
    });
    assert!(objects.contains("mon-1"));
}
