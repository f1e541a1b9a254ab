//! A relay in front of one listener. It can be cut for some processes while others use it: all of
//! them are given the same address.

use std::collections::HashSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::Pid;
use socket2::SockRef;
use sys::task::{AbortOnDrop, spawn_on};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::network::socket_owner;
use crate::process::wait;

/// The relay, for as long as it is held.
pub struct Relay {
    pub address: SocketAddr,
    state: Arc<RelayState>,
    _accepting: AbortOnDrop<()>,
}

struct RelayState {
    address: SocketAddr,
    target: SocketAddr,
    /// Who is refused, and whose connections are reset.
    cut: watch::Sender<Vec<Pid>>,
    /// The other ends of what is connected.
    live: Mutex<HashSet<SocketAddr>>,
}

impl Relay {
    /// Listens on a free port of loopback and forwards to `target`.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start(runtime: &Handle, target: SocketAddr) -> Self {
        Self::start_at(runtime, (Ipv4Addr::LOCALHOST, 0).into(), target)
    }

    /// As [`start`](Self::start), on an address that clients already have.
    ///
    /// # Panics
    /// When it is in use.
    pub fn start_at(runtime: &Handle, listen: SocketAddr, target: SocketAddr) -> Self {
        let _inside = runtime.enter();
        let listener = wait::until("the address is free", || {
            std::net::TcpListener::bind(listen).ok()
        });
        listener.set_nonblocking(true).expect("a socket");
        let address = listener.local_addr().expect("it is bound");
        let listener = TcpListener::from_std(listener).expect("a socket");
        let state = Arc::new(RelayState {
            address,
            target,
            cut: watch::Sender::new(Vec::new()),
            live: Mutex::default(),
        });
        let all = Arc::clone(&state);
        let accepting = accept(listener, move |stream, peer| {
            forward(stream, peer, Arc::clone(&all))
        });
        Self {
            address,
            state,
            _accepting: AbortOnDrop(spawn_on(runtime, "relay", accepting)),
        }
    }

    /// Whether the connections of this process can be identified: only root can do that for a
    /// process that hardens itself, as Ward's do.
    pub fn can_identify(process: Pid) -> bool {
        socket_owner::can_see_sockets(process)
    }

    /// Refuses and resets the connections of these processes; returns when they have none.
    ///
    /// # Panics
    /// When a connection outlives that.
    pub fn cut(&self, processes: &[Pid]) {
        self.state.cut.send_replace(processes.to_vec());
        wait::until("the way is cut", || {
            let live = self.state.live.lock().expect("no task panicked").clone();
            let theirs = |peer: &SocketAddr| self.state.is_from(processes, *peer);
            (!live.iter().any(theirs)).then_some(())
        });
    }

    /// Accepts the connections of all processes.
    pub fn reopen(&self) {
        self.state.cut.send_replace(Vec::new());
    }
}

/// Forwards each connection in its own task, which ends with this one.
pub(crate) async fn accept<Forwarding: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    forward: impl Fn(TcpStream, SocketAddr) -> Forwarding,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                if let Ok((stream, peer)) = accepted {
                    connections.spawn(forward(stream, peer));
                }
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn forward(mut stream: TcpStream, peer: SocketAddr, state: Arc<RelayState>) {
    state.live.lock().expect("no task panicked").insert(peer);
    let mut cut = state.cut.subscribe();
    tokio::select! {
        // First, so that a process that is cut off transfers not one more byte.
        biased;
        _ = cut.wait_for(|cut| state.is_from(cut, peer)) => {}
        () = copy_to(state.target, &mut stream) => {}
    }
    // However it ended: a broken network causes a reset.
    reset(stream);
    state.live.lock().expect("no task panicked").remove(&peer);
}

async fn copy_to(target: SocketAddr, stream: &mut TcpStream) {
    if let Ok(mut onward) = TcpStream::connect(target).await {
        copy(stream, &mut onward).await;
    }
}

/// Forwards both directions until both have ended.
pub(crate) async fn copy(near: &mut TcpStream, far: &mut TcpStream) {
    for end in [&*near, &*far] {
        // This affects the speed only.
        drop(end.set_nodelay(true));
    }
    // Both peers notice how it ended.
    drop(copy_bidirectional(near, far).await);
}

/// Closes a connection with a reset. A peer whose connection has ended in order does not notice.
pub(crate) fn reset(stream: TcpStream) {
    drop(SockRef::from(&stream).set_linger(Some(Duration::ZERO)));
}

impl RelayState {
    /// Whether the connection from `peer` is of one of these processes.
    fn is_from(&self, processes: &[Pid], peer: SocketAddr) -> bool {
        socket_owner::owner(processes.iter().copied(), peer, self.address).is_some()
    }
}
