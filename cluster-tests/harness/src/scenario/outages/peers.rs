//! A monitor that sends each second, and its server. Both can be made to fail.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use rustls::{ServerConfig, ServerConnection};
use socket2::{Domain, Socket, Type};

use crate::peers::authority::Issued;
use crate::peers::hl7::{message, read_frame};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MonitorFault {
    Unplugged,
    OtherAddress,
    OnlyConnects,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerFault {
    Code(&'static str),
    Hangs,
    Closes,
    SpeaksHttp,
    ExpiredCertificate,
}

/// The monitor stops when this is dropped.
pub(super) struct Peers {
    pub(super) server: SocketAddr,
    state: Arc<Mutex<PeerState>>,
}

#[derive(Clone, Copy, Default)]
pub(super) struct PeerState {
    pub(super) monitor: Option<MonitorFault>,
    pub(super) server: Option<ServerFault>,
    accepted: u64,
    is_accepted: bool,
}

impl Peers {
    pub(super) fn start(listen: SocketAddr, expired: &Issued) -> Self {
        let state = Arc::<Mutex<PeerState>>::default();
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = listener.local_addr().expect("it is bound");
        let tls = expired.server_config();
        let shared = Arc::downgrade(&state);
        thread::spawn(move || {
            while let (Ok((stream, _)), Some(state)) = (listener.accept(), shared.upgrade()) {
                let fault = lock(&state).server;
                let tls = Arc::clone(&tls);
                thread::spawn(move || answer(stream, fault, tls));
            }
        });
        let shared = Arc::downgrade(&state);
        thread::spawn(move || {
            while let Some(state) = shared.upgrade() {
                let began = sys::clock::monotonic();
                let fault = lock(&state).monitor;
                let is_accepted = send(listen, fault).unwrap_or(false);
                lock(&state).is_accepted = is_accepted;
                lock(&state).accepted += u64::from(is_accepted);
                thread::sleep(PERIOD.saturating_sub(began.elapsed()));
            }
        });
        Self { server, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, PeerState> {
        lock(&self.state)
    }

    /// How many messages were answered with `AA`.
    pub(super) fn accepted(&self) -> u64 {
        self.state().accepted
    }

    /// Whether the last one was.
    pub(super) fn is_accepted(&self) -> bool {
        self.state().is_accepted
    }
}

fn lock(state: &Mutex<PeerState>) -> MutexGuard<'_, PeerState> {
    state.lock().expect("no holder panics")
}

fn send(listen: SocketAddr, fault: Option<MonitorFault>) -> io::Result<bool> {
    let host = match fault {
        Some(MonitorFault::Unplugged) => return Ok(false),
        Some(MonitorFault::OtherAddress) => 77,
        Some(MonitorFault::OnlyConnects) | None => 1,
    };
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from(([127, 0, 1, host], 0)).into())?;
    socket.connect_timeout(&listen.into(), PERIOD)?;
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(PERIOD))?;
    if fault != Some(MonitorFault::OnlyConnects) {
        stream.write_all(&message("1", "DOE^JANE"))?;
    }
    let answer = read_frame(&mut stream)?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&answer).contains("MSA|AA"))
}

fn answer(
    mut stream: TcpStream,
    fault: Option<ServerFault>,
    tls: Arc<ServerConfig>,
) -> io::Result<()> {
    if fault == Some(ServerFault::ExpiredCertificate) {
        let mut connection = ServerConnection::new(tls).map_err(io::Error::other)?;
        connection.complete_io(&mut stream)?;
    }
    while read_frame(&mut stream)?.is_some() {
        let answer = match fault.unwrap_or(ServerFault::Code("AA")) {
            ServerFault::Code(code) => format!("\x0bMSH|^~\\&|||||||ACK\rMSA|{code}|1\r\x1c\r"),
            ServerFault::SpeaksHttp => "HTTP/1.1 400 Bad Request\r\n\r\n".to_owned(),
            ServerFault::Hangs => continue,
            ServerFault::Closes | ServerFault::ExpiredCertificate => break,
        };
        stream.write_all(answer.as_bytes())?;
    }
    Ok(())
}

const PERIOD: Duration = Duration::from_secs(1);
