//! Flows that stream in both directions all the time, and what has arrived at either end.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use sys::task::{AbortOnDrop, spawn, spawn_on};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{MissedTickBehavior, interval, timeout};

#[derive(Clone, Copy)]
pub struct Pace {
    /// Bytes of one write.
    pub write: usize,
    /// The time between two.
    pub every: Duration,
}

/// The server behind every route: it knows flows by the number that they begin with.
pub struct Server {
    pub address: SocketAddr,
    numbers: AtomicU64,
    expected: Arc<Expected>,
    _accepting: AbortOnDrop<()>,
}

type Expected = Mutex<HashMap<u64, oneshot::Sender<TcpStream>>>;

/// One flow, with both its ends.
pub struct Flow {
    /// The device's and the server's.
    ends: [End; 2],
}

struct End {
    state: Arc<EndState>,
    _streaming: AbortOnDrop<()>,
}

/// The state of one end; shared with the task that reads.
struct EndState {
    stream: TcpStream,
    bytes_sent: AtomicU64,
    received: Mutex<Received>,
}

struct Received {
    bytes: u64,
    last_received_at: Instant,
    ended: bool,
}

impl Server {
    /// Listens on a free port of loopback.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start(runtime: &Handle) -> Self {
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let expected = Arc::<Expected>::default();
        let accepting = accept(listener, Arc::clone(&expected));
        Self {
            address,
            numbers: AtomicU64::new(0),
            expected,
            _accepting: AbortOnDrop(spawn_on(runtime, "server", accepting)),
        }
    }

    /// Opens a flow to a device's port; both ends begin to stream.
    ///
    /// # Errors
    /// When the flow is refused or cut before it has reached the server.
    ///
    /// # Panics
    /// When a task panicked.
    pub async fn open(&self, entry: SocketAddr, pace: Pace) -> io::Result<Flow> {
        let number = self.numbers.fetch_add(1, Ordering::Relaxed);
        let (sender, arrival) = oneshot::channel();
        let expected = || self.expected.lock().expect("no task panicked");
        expected().insert(number, sender);
        let opened = timeout(OPEN_MAX, connect_both_ends(entry, number, arrival)).await;
        expected().remove(&number);
        let (device, server) = opened??;
        Ok(Flow {
            ends: [End::stream(device, pace), End::stream(server, pace)],
        })
    }
}

/// The device's end, and the server's once the number has arrived there.
async fn connect_both_ends(
    entry: SocketAddr,
    number: u64,
    arrival: oneshot::Receiver<TcpStream>,
) -> io::Result<(TcpStream, TcpStream)> {
    let mut device = TcpStream::connect(entry).await?;
    device.set_nodelay(true)?;
    device.write_all(&number.to_be_bytes()).await?;
    tokio::select! {
        server = arrival => Ok((device, server.map_err(io::Error::other)?)),
        // The server does not speak first: this is a refusal.
        read = device.read_u8() => Err(read.err().unwrap_or(ErrorKind::InvalidData.into())),
    }
}

async fn accept(listener: TcpListener, expected: Arc<Expected>) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            continue;
        };
        // The number is in the flow's first bytes; a flow that is cut before has none.
        let Ok(Ok(number)) = timeout(OPEN_MAX, stream.read_u64()).await else {
            continue;
        };
        let device = expected.lock().expect("no task panicked").remove(&number);
        if let Some(device) = device {
            // The device may have given up.
            drop(stream.set_nodelay(true));
            drop(device.send(stream));
        }
    }
}

impl Flow {
    /// Whether both ends have noticed its end.
    pub fn has_ended(&self) -> bool {
        self.ends.iter().all(|end| end.received().ended)
    }

    /// Whether neither end has noticed an end.
    pub fn is_open(&self) -> bool {
        !self.ends.iter().any(|end| end.received().ended)
    }

    /// Whether both ends have received something after `at`.
    pub fn received_after(&self, at: Instant) -> bool {
        self.ends
            .iter()
            .all(|end| end.received().last_received_at > at)
    }

    /// When something was read last, at either end.
    pub fn last_received_at(&self) -> Instant {
        let [device, server] = self
            .ends
            .each_ref()
            .map(|end| end.received().last_received_at);
        device.max(server)
    }

    /// The bytes that both ends have written.
    pub fn bytes_sent(&self) -> u64 {
        let sent = |end: &End| end.state.bytes_sent.load(Ordering::Relaxed);
        self.ends.iter().map(sent).sum()
    }

    /// The bytes that have arrived at the device's end and at the server's, read or not.
    pub fn arrived(&self) -> [u64; 2] {
        self.ends.each_ref().map(End::arrived)
    }
}

impl End {
    fn stream(stream: TcpStream, pace: Pace) -> Self {
        let state = Arc::new(EndState {
            stream,
            bytes_sent: AtomicU64::new(0),
            received: Mutex::new(Received {
                bytes: 0,
                last_received_at: sys::clock::monotonic(),
                ended: false,
            }),
        });
        let task = Arc::clone(&state);
        let streaming = spawn("end of a flow", async move {
            tokio::join!(task.read(), task.write(pace));
        });
        Self {
            state,
            _streaming: AbortOnDrop(streaming),
        }
    }

    fn received(&self) -> MutexGuard<'_, Received> {
        self.state.received()
    }

    /// Read and counted under one lock, so that nothing is missed or counted twice in between.
    fn arrived(&self) -> u64 {
        let received = self.received();
        received.bytes + rustix::io::ioctl_fionread(&self.state.stream).expect("a socket")
    }
}

impl EndState {
    fn received(&self) -> MutexGuard<'_, Received> {
        self.received.lock().expect("no task panicked")
    }

    async fn read(&self) {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let readable = self.stream.readable().await;
            let mut received = self.received();
            match readable.and_then(|()| self.stream.try_read(&mut buffer)) {
                Ok(count @ 1..) => {
                    received.bytes += count as u64;
                    received.last_received_at = sys::clock::monotonic();
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Ok(0) | Err(_) => {
                    received.ended = true;
                    return;
                }
            }
        }
    }

    async fn write(&self, pace: Pace) {
        let bytes = vec![7; pace.write];
        let mut tick = interval(pace.every);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut left: &[u8] = &[];
        loop {
            if left.is_empty() {
                tick.tick().await;
                left = &bytes;
            }
            let writable = self.stream.writable().await;
            match writable.and_then(|()| self.stream.try_write(left)) {
                Ok(count) => {
                    left = &left[count..];
                    self.bytes_sent.fetch_add(count as u64, Ordering::Relaxed);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // The reading half notices it.
                Err(_) => return,
            }
        }
    }
}

/// The longest time in which a flow may reach the server.
const OPEN_MAX: Duration = Duration::from_secs(10);
