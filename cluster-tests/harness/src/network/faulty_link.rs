//! The network between two gateways, with the faults of real ones: a link that flaps, a firewall
//! that has lost its connection table, a switch that is down for a while.

use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use sys::task::{AbortOnDrop, spawn_on};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::network::relay;

/// The link, for as long as it is held.
pub struct Link {
    pub address: SocketAddr,
    connections: Arc<Connections>,
    _accepting: AbortOnDrop<()>,
}

#[derive(Default)]
struct Connections {
    made: AtomicU64,
    /// Those that have not ended.
    open: AtomicUsize,
    state: watch::Sender<State>,
}

/// What becomes of connections, by their numbers.
#[derive(Default)]
struct State {
    /// Those before this one are reset.
    reset: u64,
    /// Connections before this one stay open, and nothing is forwarded.
    blackholed: u64,
    /// All are reset, also new ones.
    is_down: bool,
}

impl Link {
    /// Listens on a free port of loopback and forwards to `target`.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start(runtime: &Handle, target: SocketAddr) -> Self {
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let connections = Arc::new(Connections::default());
        let all = Arc::clone(&connections);
        let accepting = relay::accept(listener, move |near, _| {
            forward(near, target, Arc::clone(&all))
        });
        Self {
            address,
            connections,
            _accepting: AbortOnDrop(spawn_on(runtime, "link", accepting)),
        }
    }

    /// How many connections there are.
    pub fn open(&self) -> usize {
        self.connections.open.load(Ordering::Acquire)
    }

    /// Resets every connection at both ends; new ones pass.
    pub fn reset(&self) {
        self.change(|state, made| state.reset = made);
    }

    /// Stops forwarding without closing any connection; new ones work.
    pub fn blackhole(&self) {
        self.change(|state, made| state.blackholed = made);
    }

    /// Resets every connection, and all new ones, for so long.
    pub async fn take_down(&self, time: Duration) {
        self.change(|state, _| state.is_down = true);
        tokio::time::sleep(time).await;
        self.change(|state, _| state.is_down = false);
    }

    fn change(&self, with: impl FnOnce(&mut State, u64)) {
        let Connections { made, state, .. } = &*self.connections;
        state.send_modify(|state| with(state, made.load(Ordering::Acquire)));
    }
}

async fn forward(mut near: TcpStream, to: SocketAddr, connections: Arc<Connections>) {
    let number = connections.made.fetch_add(1, Ordering::AcqRel);
    let Ok(mut far) = TcpStream::connect(to).await else {
        return relay::reset(near);
    };
    connections.open.fetch_add(1, Ordering::AcqRel);
    let mut resets = connections.state.subscribe();
    tokio::select! {
        biased;
        _ = resets.wait_for(|state| state.is_down || number < state.reset) => {}
        () = copy_until_blackholed(&mut near, &mut far, number, connections.state.subscribe()) => {}
    }
    connections.open.fetch_sub(1, Ordering::AcqRel);
    relay::reset(near);
    relay::reset(far);
}

async fn copy_until_blackholed(
    near: &mut TcpStream,
    far: &mut TcpStream,
    number: u64,
    mut state: watch::Receiver<State>,
) {
    tokio::select! {
        biased;
        _ = state.wait_for(|state| number < state.blackholed) => {}
        () = relay::copy(near, far) => return,
    }
    pending().await
}
