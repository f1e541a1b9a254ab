//! A plain TCP relay between edge and core, so that tests can count, read, cut and reset the
//! tunnels.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use socket2::{SockFilter, SockRef};

use crate::pair::{nobody, reset_when_dropped, until};

pub(crate) struct Relay(RelayHandle);

/// What the pair's setup needs of it.
#[derive(Clone)]
pub(crate) struct RelayHandle {
    listener: Arc<TcpListener>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Where the next tunnels lead to, when not to the core of the pair.
    core: Option<SocketAddr>,
    connections: usize,
    live: Vec<TcpStream>,
    /// Those that lose every packet.
    lossy: Vec<TcpStream>,
    /// Threads that hold an end of a tunnel.
    passing: usize,
    seen: Vec<u8>,
    /// Of this many tunnels, from the first on, nothing is forwarded, and neither end is informed.
    silent: usize,
    /// This many tunnels, from the first on, were reset.
    reset: usize,
}

impl Relay {
    pub(crate) fn start() -> Self {
        // Bound to a port of its own, which it keeps while it refuses.
        let listener = Arc::new(TcpListener::bind(nobody()).unwrap());
        Self(RelayHandle {
            listener,
            state: Arc::default(),
        })
    }

    pub(crate) fn handle(&self) -> RelayHandle {
        self.0.clone()
    }

    pub(crate) fn connections(&self) -> usize {
        self.0.state.lock().unwrap().connections
    }

    /// Whether so many tunnels are open now.
    pub(crate) fn has_open(&self, count: usize) -> bool {
        self.0.state.lock().unwrap().passing == 2 * count
    }

    /// Everything seen on the wire, both ways.
    pub(crate) fn seen(&self) -> Vec<u8> {
        self.0.state.lock().unwrap().seen.clone()
    }

    /// How many bytes that was.
    pub(crate) fn passed(&self) -> usize {
        self.0.state.lock().unwrap().seen.len()
    }

    /// Resets every tunnel at both ends; afterwards they are closed, whether or not an end has
    /// noticed.
    pub(crate) fn reset_all(&self) {
        self.reset();
        until("the resets are out", || {
            (self.0.state.lock().unwrap().passing == 0).then_some(())
        });
    }

    /// Resets every tunnel at both ends, and does not wait for that.
    pub(crate) fn reset(&self) {
        let mut state = self.0.state.lock().unwrap();
        state.reset = state.connections;
        for tcp in state.live.drain(..) {
            reset_when_dropped(&tcp);
            // Both threads of the pair hold a descriptor: the reset goes out with the last one.
            tcp.shutdown(Shutdown::Read).unwrap_or_default();
        }
    }

    /// Keeps every tunnel open and drops what is sent on it, as a dead path does.
    pub(crate) fn fall_silent(&self) {
        self.0.state.lock().unwrap().silent = usize::MAX;
    }

    /// Swallows what is sent on the tunnels that there are, and lets others through, as a lost
    /// address translation does.
    pub(crate) fn forget(&self) {
        let mut state = self.0.state.lock().unwrap();
        state.silent = state.connections;
    }

    /// Loses every packet of the tunnels that there are, as a path does that fails. Nobody
    /// acknowledges anything, and the kernels send it again. False, after naming the test as
    /// skipped, where the kernel lets only root filter packets.
    #[must_use]
    pub(crate) fn lose_packets(&self) -> bool {
        // RET 0: every incoming packet is dropped.
        let nothing = [SockFilter::new(0x06, 0, 0, 0)];
        let mut state = self.0.state.lock().unwrap();
        let live = state.live.iter();
        let lossy: Vec<_> = live.map(|tcp| tcp.try_clone().unwrap()).collect();
        for tcp in &lossy {
            match SockRef::from(tcp).attach_filter(&nothing) {
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                    testkit::skip("lost packets (only root may filter them)");
                    return false;
                }
                attached => attached.unwrap(),
            }
        }
        state.lossy = lossy;
        true
    }

    /// Whether both gateways have acknowledged all that was sent to them.
    pub(crate) fn is_acknowledged(&self) -> bool {
        let state = self.0.state.lock().unwrap();
        let mut progress = state.live.iter().map(sys::tcp::progress);
        progress.all(|it| !it.unwrap().in_flight)
    }

    /// The path of those tunnels is there again.
    pub(crate) fn pass_packets(&self) {
        for tcp in self.0.state.lock().unwrap().lossy.drain(..) {
            SockRef::from(&tcp).detach_filter().unwrap();
        }
    }

    /// Refuses new tunnels, as a port without a listener does. Existing ones stay.
    pub(crate) fn refuse(&self) {
        rustix::net::shutdown(&self.0.listener, rustix::net::Shutdown::Both).unwrap();
    }

    pub(crate) fn listen_again(&self) {
        rustix::net::listen(&self.0.listener, 64).unwrap();
    }

    /// Leads the tunnels that are made from now on to another core.
    pub(crate) fn lead_to(&self, core: SocketAddr) {
        self.0.state.lock().unwrap().core = Some(core);
    }

    /// Ends every tunnel with a FIN at both ends, in the middle of whatever it forwards.
    pub(crate) fn cut_all(&self) {
        for tcp in self.0.state.lock().unwrap().live.drain(..) {
            tcp.shutdown(Shutdown::Both).unwrap_or_default();
        }
    }
}

impl RelayHandle {
    /// Relays from now on, in the background, until the process ends.
    pub(crate) fn relay_to(&self, core: SocketAddr) -> SocketAddr {
        let listener = Arc::clone(&self.listener);
        let state = Arc::clone(&self.state);
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for edge in listener.incoming() {
                let Ok(edge) = edge else {
                    // It refuses for a while.
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                };
                let core = state.lock().unwrap().core.unwrap_or(core);
                let Ok(core) = TcpStream::connect(core) else {
                    // The edge has started first. It tries again, as after a refusal.
                    reset_when_dropped(&edge);
                    continue;
                };
                edge.set_nodelay(true).unwrap();
                core.set_nodelay(true).unwrap();
                let mut now = state.lock().unwrap();
                let number = now.connections;
                now.connections += 1;
                now.passing += 2;
                now.live.push(edge.try_clone().unwrap());
                now.live.push(core.try_clone().unwrap());
                drop(now);
                pump(
                    edge.try_clone().unwrap(),
                    core.try_clone().unwrap(),
                    Arc::clone(&state),
                    number,
                );
                pump(core, edge, Arc::clone(&state), number);
            }
        });
        address
    }
}

fn pump(mut from: TcpStream, mut to: TcpStream, state: Arc<Mutex<State>>, number: usize) {
    std::thread::spawn(move || {
        pass_on(&mut from, &mut to, &state, number);
        drop((from, to));
        state.lock().unwrap().passing -= 1;
    });
}

fn pass_on(from: &mut TcpStream, to: &mut TcpStream, state: &Mutex<State>, number: usize) {
    to.set_write_timeout(Some(POLL_INTERVAL)).unwrap();
    let mut buffer = vec![0; 64 * 1024];
    loop {
        match from.read(&mut buffer) {
            Ok(0) => {
                to.shutdown(Shutdown::Write).unwrap_or_default();
                return;
            }
            Ok(count) => {
                let bytes = &buffer[..count];
                let mut now = state.lock().unwrap();
                now.seen.extend_from_slice(bytes);
                let silent = number < now.silent;
                drop(now);
                if silent {
                    continue;
                }
                if !write_unless_reset(to, bytes, || number < state.lock().unwrap().reset) {
                    return;
                }
            }
            Err(_) => {
                SockRef::from(&*to)
                    .set_linger(Some(Duration::ZERO))
                    .unwrap_or_default();
                to.shutdown(Shutdown::Both).unwrap_or_default();
                return;
            }
        }
    }
}

/// Whether all of `bytes` were written. A write to an end that does not read would otherwise block
/// with both descriptors, and the reset goes out only when they are closed.
fn write_unless_reset(to: &mut TcpStream, mut bytes: &[u8], is_reset: impl Fn() -> bool) -> bool {
    while !bytes.is_empty() {
        match to.write(bytes) {
            Ok(count) => bytes = &bytes[count..],
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock && !is_reset() => {}
            Err(_) => return false,
        }
    }
    true
}

/// How often a thread that cannot accept or write looks again.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[test]
fn a_tunnel_whose_end_does_not_read_is_reset() {
    let relay = Relay::start();
    let core = TcpListener::bind(nobody()).unwrap();
    let address = relay.handle().relay_to(core.local_addr().unwrap());
    let mut edge = TcpStream::connect(address).unwrap();
    let _never_read = core.accept().unwrap();
    edge.set_write_timeout(Some(20 * POLL_INTERVAL)).unwrap();
    while edge.write(&[0; 64 << 10]).is_ok() {}
    relay.reset_all();
    assert!(relay.has_open(0));
}
