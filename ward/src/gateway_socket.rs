//! Asks a gateway process on this host through its admin socket.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use gateway_proxy::admin::{self, AdminResponse, Request, SOCKET, Status};
use gateway_proxy::config::file::ConfigFile;
use gateway_proxy::flow::FlowState;
use serde::de::DeserializeOwned;

use crate::error::{Failure, Reason};

/// Includes those of former processes.
pub(crate) fn flows_of(config: &Path) -> Result<Vec<FlowState>, Failure> {
    let gateway = Running::of(config)?;
    let mut flows: Vec<FlowState> = gateway.request(&Request::Flows)?;

    let former = gateway.request_of_former::<Vec<FlowState>>(&Request::Flows);
    flows.extend(former.into_iter().flatten());
    Ok(flows)
}

/// The gateway that runs on the `state_dir` of some settings.
pub(crate) struct Running {
    pub(crate) state_dir: PathBuf,
    ops_address: SocketAddr,
}

impl Running {
    /// Does not check the settings: the gateway itself reports errors in them.
    pub(crate) fn of(config: &Path) -> Result<Self, Failure> {
        let written = ConfigFile::load(config);
        let written = written.map_err(|error| Failure::with_reason("INVALID_ARGUMENT", &error))?;
        Ok(Self {
            ops_address: written.ops.listen,
            state_dir: written.state_dir,
        })
    }

    pub(crate) fn settings(&self) -> Result<toml::Table, Failure> {
        let response: String = self.request(&Request::Settings)?;
        response.parse().map_err(|error| {
            let sentence = format!("the gateway's settings cannot be read: {error}");
            Failure::new(Reason::INTERNAL, sentence)
        })
    }

    pub(crate) fn request<T: DeserializeOwned>(&self, request: &Request) -> Result<T, Failure> {
        match admin::send_request(&self.state_dir.join(SOCKET), request) {
            Ok(AdminResponse::Done(value)) => Ok(value),
            Ok(AdminResponse::Refused { reason, sentence }) => {
                Err(Failure::new(Reason::parse(&reason), sentence))
            }
            Err(error) => Err(self.connection_error(&error)),
        }
    }

    /// The answers of the processes that still end their flows after an upgrade.
    pub(crate) fn request_of_former<T: DeserializeOwned>(&self, request: &Request) -> Vec<T> {
        let answer = |socket: &PathBuf| match admin::send_request(socket, request) {
            Ok(AdminResponse::Done(value)) => Some(value),
            // It has ended meanwhile.
            Ok(AdminResponse::Refused { .. }) | Err(_) => None,
        };

        let sockets = admin::predecessors(&self.state_dir).unwrap_or_default();
        sockets.iter().filter_map(answer).collect()
    }

    /// Waits until this process is the gateway. One that cannot be ends by itself.
    pub(crate) fn wait_for(&self, process: u32) -> Result<(), Failure> {
        loop {
            // Between two processes nobody answers.
            let status = self.request::<Status>(&Request::Status);
            if status.is_ok_and(|status| status.process == process) {
                return Ok(());
            }
            if !Path::new("/proc").join(process.to_string()).exists() {
                let sentence = format!(
                    "process {process} was to take over, and has ended: its last messages are in \
                     the gateway's log; check whether `ward gateway status` answers, and start \
                     it if not"
                );
                return Err(Failure::new(Reason::UNAVAILABLE, sentence));
            }
            std::thread::sleep(CHECK_INTERVAL);
        }
    }

    fn connection_error(&self, error: &std::io::Error) -> Failure {
        let dir = self.state_dir.display();
        if [ErrorKind::NotFound, ErrorKind::ConnectionRefused].contains(&error.kind()) {
            return Failure::new(Reason::UNAVAILABLE, self.why_without_socket());
        }
        if error.kind() == ErrorKind::PermissionDenied {
            let sentence = format!(
                "the gateway on {dir} accepts commands only from its own user and from root: \
                 repeat this as one of them"
            );
            return Failure::new(Reason::DENIED, sentence);
        }
        let sentence = format!("the gateway on {dir} does not answer: {error}; see its log");
        Failure::new(Reason::UNAVAILABLE, sentence)
    }

    /// In a folder that it cannot write, a gateway runs without its socket and its lock.
    fn why_without_socket(&self) -> String {
        let dir = self.state_dir.display();
        let address = self.ops_address;

        if gateway_proxy::is_running(&self.state_dir) {
            return format!(
                "a gateway runs on the state_dir {dir}, and has no admin socket: it is starting \
                 or stopping, or cannot write there; see its log"
            );
        }
        if TcpStream::connect_timeout(&address, PROBE_TIMEOUT).is_ok() {
            return format!(
                "no gateway answers on the state_dir {dir}, but a process listens on {address}, \
                 its ops.listen. A gateway that cannot write to that folder forwards without an \
                 admin socket: see its log and http://{address}/ready, and restart it once the \
                 folder can be written"
            );
        }
        format!("no gateway runs on the state_dir {dir}: start it first")
    }
}

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// How often the new process is polled.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(50);
