//! A server that returns what it receives, on any number of connections.

use std::net::{Ipv4Addr, SocketAddr};

use sys::task::{AbortOnDrop, spawn_on};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// The server, for as long as it is held.
pub struct Echo {
    pub address: SocketAddr,
    _serving: AbortOnDrop<()>,
}

impl Echo {
    /// Listens on a free port of loopback.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub fn start(runtime: &Handle) -> Self {
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("a free port");
        Self {
            address: listener.local_addr().expect("it is bound"),
            _serving: AbortOnDrop(spawn_on(runtime, "echo", serve(listener))),
        }
    }
}

async fn serve(listener: TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => if let Ok((stream, _)) = accepted {
                connections.spawn(answer(stream));
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn answer(mut stream: TcpStream) {
    // This affects the speed only.
    drop(stream.set_nodelay(true));
    let (mut from, mut to) = stream.split();
    // The client notices how it ended.
    drop(tokio::io::copy(&mut from, &mut to).await);
}
