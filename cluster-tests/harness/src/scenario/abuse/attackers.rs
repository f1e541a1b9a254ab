//! The attacking clients: many connections from one host, held open or opened repeatedly.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use net::identity::{IdentityDir, spki_sha256};
use net::tls::{ALPN_TUNNEL, join_client_config, server_name};
use rustix::process::Pid;
use rustls::ClientConfig;
use testkit::skip;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};
use tokio_rustls::TlsConnector;

use crate::process::descriptors;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attack {
    /// Connections of a device that send a byte a second.
    SlowDevices,
    /// Connections to the core that send a byte of a handshake a second.
    SlowHandshakes,
    /// Complete handshakes with the core, without a certificate.
    Handshakes,
    /// Connections of a device that are reset at once.
    DeviceResets,
    /// Connections to the core that are reset at once.
    TunnelResets,
    /// So many connections of a device that neither gateway has a file descriptor left.
    Descriptors,
}

impl Attack {
    /// All attacks. The last one lowers limits of the gateways permanently.
    pub const ALL: [Self; 6] = [
        Self::SlowDevices,
        Self::SlowHandshakes,
        Self::Handshakes,
        Self::DeviceResets,
        Self::TunnelResets,
        Self::Descriptors,
    ];
}

/// Where attackers find the gateways.
pub(super) struct Targets {
    /// The port of the device that attacks.
    pub(super) device: SocketAddr,
    pub(super) tunnel: SocketAddr,
    /// The edge's process and the core's.
    pub(super) gateways: [Pid; 2],
    /// TLS for a client without a certificate.
    pub(super) anonymous_tls: Arc<ClientConfig>,
}

pub(super) struct Attackers {
    tasks: JoinSet<()>,
    made: Arc<AtomicUsize>,
}

/// Starts an attack with so many clients. `None` where it is not possible; the skip is reported.
pub(super) fn start(
    runtime: &Runtime,
    targets: &Targets,
    attack: Attack,
    clients: usize,
) -> Option<Attackers> {
    let _inside = runtime.enter();
    let made = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    let device = targets.device;
    let tunnel = targets.tunnel;
    let floods = (clients / 100).max(1);
    match attack {
        Attack::SlowDevices => hold(&mut tasks, &made, device, clients, MESSAGE),
        Attack::SlowHandshakes => hold(&mut tasks, &made, tunnel, clients, HELLO),
        Attack::Descriptors => {
            let spare = (clients / 10).max(20);
            if !targets
                .gateways
                .iter()
                .all(|it| descriptors::limit(*it, spare))
            {
                skip("gateways without file descriptors (only root sees how many they have)");
                return None;
            }
            hold(&mut tasks, &made, device, clients, MESSAGE);
        }
        Attack::Handshakes => {
            for _ in 0..floods {
                let tls = TlsConnector::from(Arc::clone(&targets.anonymous_tls));
                tasks.spawn(flood(tunnel, Arc::clone(&made), move |stream| {
                    let tls = tls.clone();
                    async move {
                        if let Ok(mut tls) = tls.connect(server_name(), stream).await {
                            // The refusal comes after the handshake, when all its work is done.
                            drop(tls.read_u8().await);
                        }
                    }
                }));
            }
        }
        Attack::DeviceResets | Attack::TunnelResets => {
            let at = if attack == Attack::DeviceResets {
                device
            } else {
                tunnel
            };
            for _ in 0..floods {
                tasks.spawn(flood(at, Arc::clone(&made), |stream| async move {
                    drop(stream)
                }));
            }
        }
    }
    Some(Attackers { tasks, made })
}

impl Attackers {
    /// How many connections were made so far.
    pub(super) fn made(&self) -> usize {
        self.made.load(Ordering::Relaxed)
    }

    /// Ends it, and every connection with it; how many were made.
    pub(super) fn stop(mut self, runtime: &Runtime) -> usize {
        runtime.block_on(self.tasks.shutdown());
        self.made.load(Ordering::Relaxed)
    }
}

/// TLS for a client that knows the cluster's authority and has no certificate.
pub(super) fn anonymous_tls(operator: &Path) -> Arc<ClientConfig> {
    let operator = IdentityDir::new(operator).load();
    let operator = operator.expect("the operator's identity");
    let authority = spki_sha256(&operator.ca()[0]).expect("a certificate");
    let mut config = join_client_config(authority).expect("a digest");
    config.alpn_protocols = vec![ALPN_TUNNEL.to_vec()];
    Arc::new(config)
}

/// Holds so many connections open; each sends the bytes repeatedly, one a second.
fn hold(
    tasks: &mut JoinSet<()>,
    made: &Arc<AtomicUsize>,
    at: SocketAddr,
    count: usize,
    bytes: &'static [u8],
) {
    for _ in 0..count {
        let made = Arc::clone(made);
        tasks.spawn(async move {
            loop {
                if let Ok(mut stream) = connect(at).await {
                    made.fetch_add(1, Ordering::Relaxed);
                    let mut second = interval(Duration::from_secs(1));
                    for byte in bytes.iter().cycle() {
                        second.tick().await;
                        if stream.write_all(&[*byte]).await.is_err() {
                            break;
                        }
                    }
                }
                // A client whose connection is closed connects again.
                sleep(Duration::from_secs(1)).await;
            }
        });
    }
}

async fn flood<Done: Future<Output = ()>>(
    at: SocketAddr,
    made: Arc<AtomicUsize>,
    with: impl Fn(TcpStream) -> Done,
) {
    loop {
        if let Ok(stream) = connect(at).await {
            made.fetch_add(1, Ordering::Relaxed);
            with(stream).await;
        }
        // Connections that complete at once would starve the other tasks.
        tokio::task::yield_now().await;
    }
}

/// Connects from an address of the attackers, so that a gateway that counts by address can tell
/// them from the edge.
async fn connect(at: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((HOST, 0).into())?;
    let stream = socket.connect(at).await?;
    // Closed with a reset, which frees the port for the next one.
    stream.set_zero_linger()?;
    Ok(stream)
}

const HOST: Ipv4Addr = Ipv4Addr::new(127, 6, 6, 6);
/// The beginning of a message.
const MESSAGE: &[u8] = b"\x0bMSH|^~\\&|";
/// The beginning of a ClientHello of 512 bytes (RFC 8446 §4), which is never completed.
const HELLO: &[u8] = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";
