//! Two gateways as real processes, with what they find on disk: for tests without a KMS.

use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use gateway_proxy::admission::{ContainmentState, SavedState, SavedStateFile};
use kms_client::model::ContainLevel;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use sys::port::ReservedPort;

use crate::authority::Authority;
use crate::pair::{TIMEOUT, accept, until};

/// A folder with the identities of an edge, a core and a device.
pub(crate) struct Site {
    pub(crate) dir: tempfile::TempDir,
    pub(crate) server: TcpListener,
    pub(crate) route: SocketAddr,
    pub(crate) edge_ops: SocketAddr,
    pub(crate) core_ops: SocketAddr,
    pub(crate) tunnel: SocketAddr,
    pub(crate) authority: Authority,
}

/// A gateway's process, killed when dropped.
pub(crate) struct Gateway(pub(crate) Child);

impl Drop for Gateway {
    fn drop(&mut self) {
        // It may have ended already.
        self.0.kill().unwrap_or_default();
        self.0.wait().unwrap();
    }
}

impl Gateway {
    pub(crate) fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(i32::try_from(self.0.id()).unwrap()).unwrap();
        kill_process(pid, signal).unwrap();
    }

    /// Returns when all its threads have stopped, which may be well after the signal.
    pub(crate) fn freeze(&self) {
        self.signal(Signal::STOP);
        let pid = Pid::from_child(&self.0);
        waitid(WaitId::Pid(pid), WaitIdOptions::STOPPED).unwrap();
    }

    /// All that it logs until it ends.
    pub(crate) fn log(&mut self) -> String {
        let mut log = String::new();
        let mut stderr = self.0.stderr.take().unwrap();
        stderr.read_to_string(&mut log).unwrap();
        log
    }

    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        until("the gateway ends", || self.0.try_wait().unwrap()).code()
    }
}

impl Site {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::new();
        authority.write_identity(&dir.path().join("core/identity"), "gateway", "core");
        authority.write_identity(&dir.path().join("edge/identity"), "gateway", "edge");
        authority.write_identity(&dir.path().join("edge/devices/mon-1"), "device", "mon-1");
        let [server, route, edge_ops, core_ops, tunnel] = free_ports();
        let server = TcpListener::bind(server).unwrap();
        let site = Self {
            dir,
            server,
            route,
            edge_ops,
            core_ops,
            tunnel,
            authority,
        };
        for gateway in ["edge", "core"] {
            site.save_state(
                gateway,
                Some(sys::clock::boottime()),
                ContainLevel::None,
                HOUR,
            );
        }
        site.write(
            "edge",
            "edge",
            edge_ops,
            &format!(
                "[[route]]\ndevice = \"mon-1\"\nprotocol = \"tcp\"\nlisten = \"{route}\"\n\
             core = \"{tunnel}\"\ncore_id = \"core\"\nservice = \"lab\"\n"
            ),
        );
        site.write(
            "core",
            "core",
            core_ops,
            &format!(
                "[tunnel]\nlisten = \"{tunnel}\"\n[[service]]\nname = \"lab\"\nprotocol = \"tcp\"\n\
             upstream = \"{}\"\ndevices = [\"mon-1\"]\n",
                site.server.local_addr().unwrap()
            ),
        );
        site
    }

    pub(crate) fn write(&self, id: &str, role: &str, ops: SocketAddr, rest: &str) {
        let dir = self.dir.path().join(id);
        let text = format!(
            "id = \"{id}\"\nrole = \"{role}\"\nidentity_dir = \"{}\"\nstate_dir = \"{}\"\n\
             threads = 2\n[ops]\nlisten = \"{ops}\"\n{rest}",
            dir.join("identity").display(),
            dir.display(),
        );
        std::fs::write(dir.join("gateway.toml"), text).unwrap();
    }

    /// Gives the edge another device's certificate.
    pub(crate) fn enrol(&self, device: &str) {
        let dir = self.dir.path().join("edge/devices").join(device);
        self.authority.write_identity(&dir, "device", device);
    }

    /// Makes another core, for the same server; answers its tunnel listener.
    pub(crate) fn another_core(&self, id: &str) -> SocketAddr {
        let [tunnel, ops, ..] = free_ports();
        let identity = self.dir.path().join(id).join("identity");
        self.authority.write_identity(&identity, "gateway", id);
        self.save_state(id, Some(sys::clock::boottime()), ContainLevel::None, HOUR);
        let first = std::fs::read_to_string(self.config("core")).unwrap();
        let (_, services) = first.split_once("[[service]]").unwrap();
        let rest = format!("[tunnel]\nlisten = \"{tunnel}\"\n[[service]]{services}");
        self.write(id, "core", ops, &rest);
        tunnel
    }

    /// Lets a core take no device's certificate any more, as one does whose clock is years ahead.
    pub(crate) fn distrust(&self, id: &str) {
        let identity = self.dir.path().join(id).join("identity");
        let untrusted = self.dir.path().join("stranger");
        Authority::new().write_identity(&untrusted, "gateway", id);
        std::fs::copy(untrusted.join("ca.pem"), identity.join("ca.pem")).unwrap();
    }

    /// The state that a gateway has saved while the KMS was reachable.
    pub(crate) fn save_state(
        &self,
        id: &str,
        until: Option<Duration>,
        level: ContainLevel,
        allowance: Duration,
    ) {
        let device = "mon-1".parse().unwrap();
        let containment = ContainmentState {
            level,
            allowance,
            ..ContainmentState::default()
        };
        let saved = SavedState {
            until,
            containments: vec![(device, containment)],
            ..SavedState::default()
        };
        let store = SavedStateFile::new(&self.dir.path().join(id));
        store.save(&saved).unwrap();
    }

    pub(crate) fn refused(&self) {
        let mut device = TcpStream::connect(self.route).unwrap();
        device.set_read_timeout(Some(TIMEOUT)).unwrap();
        let error = device.read(&mut [0]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
        self.server.set_nonblocking(true).unwrap();
        assert_eq!(
            self.server.accept().unwrap_err().kind(),
            ErrorKind::WouldBlock
        );
    }

    pub(crate) fn config(&self, id: &str) -> PathBuf {
        self.dir.path().join(id).join("gateway.toml")
    }

    pub(crate) fn start_both(&self) -> (Gateway, Gateway) {
        let core = start(&self.config("core"), &[]);
        let edge = start(&self.config("edge"), &[]);
        for ops in [self.core_ops, self.edge_ops] {
            until("the gateway is ready", || {
                get(ops, "/ready").filter(|page| page.contains("200"))
            });
        }
        (edge, core)
    }

    pub(crate) fn connect(&self) -> (TcpStream, TcpStream) {
        let device = TcpStream::connect(self.route).unwrap();
        device.set_read_timeout(Some(TIMEOUT)).unwrap();
        (device, accept(&self.server))
    }
}

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_gateway-proxy");

pub(crate) const HOUR: Duration = Duration::from_secs(3600);

/// Ports that no other test gets: a process cannot find out which one the system has given to it.
fn free_ports() -> [SocketAddr; 5] {
    [(); 5].map(|()| ReservedPort::take_for_good().unwrap())
}

pub(crate) fn start(config: &Path, arguments: &[&str]) -> Gateway {
    start_by(Path::new(PROGRAM), config, arguments)
}

/// Starts a gateway by another name of its program.
pub(crate) fn start_by(program: &Path, config: &Path, arguments: &[&str]) -> Gateway {
    let mut command = Command::new(program);
    command.arg("--config").arg(config).args(arguments);
    command.stdin(Stdio::piped()).stderr(Stdio::piped());
    Gateway(command.spawn().unwrap())
}

/// Runs a gateway that cannot start, and answers the last line it says.
pub(crate) fn complaint(config: &Path) -> String {
    last_line(start(config, &[]))
}

/// The last line of a gateway that cannot start.
pub(crate) fn last_line(mut gateway: Gateway) -> String {
    assert_eq!(gateway.exit_code(), Some(1));
    gateway.log().lines().last().unwrap().to_owned()
}

pub(crate) fn get(ops: SocketAddr, path: &str) -> Option<String> {
    let mut tcp = TcpStream::connect(ops).ok()?;
    std::io::Write::write_all(
        &mut tcp,
        format!("GET {path} HTTP/1.1\r\nHost: ops\r\nConnection: close\r\n\r\n").as_bytes(),
    )
    .ok()?;
    let mut page = String::new();
    tcp.read_to_string(&mut page).ok()?;
    Some(page)
}
