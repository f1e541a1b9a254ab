//! The links between nodes, each direction of which can be cut or slow. Nothing is reset: data
//! waits, as on a network that loses packets.
//!
//! ```text
//! node A ──connection──▶ proxy of B ──▶ node B's peer listener
//!        A→B: held while (A, B) is cut      B→A: held while (B, A) is cut
//! ```

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use rustix::process::Pid;
use sys::task::{AbortOnDrop, spawn_on};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::network::{relay, socket_owner};

/// All links; dropping it closes them.
pub(super) struct Network {
    runtime: Handle,
    links: Arc<Links>,
    listeners: Vec<AbortOnDrop<()>>,
}

/// The fault of a link.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    Cut,
    /// Everything is delayed by so much.
    Slow(Duration),
}

/// The sending and the receiving node.
type NodeLink = (usize, usize);

type Faults = BTreeMap<NodeLink, Fault>;

/// The node that a connection comes from, once that is known.
type SourceNode = Shared<BoxFuture<'static, Option<usize>>>;

struct Links {
    processes: Mutex<BTreeMap<usize, Pid>>,
    faults: watch::Sender<Faults>,
}

impl Network {
    /// A network without nodes, whose listeners run on this runtime.
    pub(super) fn new(runtime: &Handle) -> Self {
        Self {
            runtime: runtime.clone(),
            links: Arc::new(Links {
                processes: Mutex::default(),
                faults: watch::Sender::new(Faults::new()),
            }),
            listeners: Vec::new(),
        }
    }

    /// Makes the address by which others reach the listener of node `to`.
    ///
    /// # Panics
    /// When loopback has no port left.
    pub(super) fn add_node(&mut self, to: usize, listener: SocketAddr) -> SocketAddr {
        let _inside = self.runtime.enter();
        let proxy = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        proxy.set_nonblocking(true).expect("a socket");
        let address = proxy.local_addr().expect("it is bound");
        let proxy = TcpListener::from_std(proxy).expect("a socket");
        let links = Arc::clone(&self.links);
        let accepting = relay::accept(proxy, move |stream, peer| {
            let faults = links.faults.subscribe();
            let links = Arc::clone(&links);
            let finding = tokio::task::spawn_blocking(move || links.source_node(peer, address));
            let source = finding.map(|source| source.ok().flatten());
            forward(stream, listener, (source.boxed().shared(), to), faults)
        });
        let task = spawn_on(&self.runtime, "link", accepting);
        self.listeners.push(AbortOnDrop(task));
        address
    }

    /// Sets the process of a node.
    ///
    /// # Panics
    /// Never: no code panics while it holds the lock.
    pub(super) fn set_process(&self, node: usize, process: Pid) {
        let mut processes = self.links.processes.lock().expect("no task panicked");
        processes.insert(node, process);
    }

    /// Cuts these links, whatever the faults of others.
    pub(super) fn cut(&self, links: impl IntoIterator<Item = NodeLink>) {
        self.add_fault(links, Fault::Cut);
    }

    /// Delays everything on these links by so much.
    pub(super) fn slow(&self, links: impl IntoIterator<Item = NodeLink>, by: Duration) {
        self.add_fault(links, Fault::Slow(by));
    }

    fn add_fault(&self, links: impl IntoIterator<Item = NodeLink>, fault: Fault) {
        let links = links.into_iter().map(|link| (link, fault));
        self.links.faults.send_modify(|faults| faults.extend(links));
    }

    /// Restores every link; what was sent in the meantime arrives.
    pub(super) fn heal(&self) {
        self.links.faults.send_replace(Faults::new());
    }
}

impl Links {
    fn source_node(&self, peer: SocketAddr, here: SocketAddr) -> Option<usize> {
        let processes = self.processes.lock().expect("no task panicked").clone();
        let index = socket_owner::owner(processes.values().copied(), peer, here)?;
        processes.keys().nth(index).copied()
    }
}

async fn forward(
    near: TcpStream,
    listener: SocketAddr,
    (source, to): (SourceNode, usize),
    faults: watch::Receiver<Faults>,
) {
    let Ok(far) = TcpStream::connect(listener).await else {
        return;
    };
    for end in [&near, &far] {
        // This affects the speed only.
        drop(end.set_nodelay(true));
    }
    let (near_read, near_write) = near.into_split();
    let (far_read, far_write) = far.into_split();
    let there = copy(
        near_read,
        far_write,
        (source.clone(), |from| (from, to)),
        faults.clone(),
    );
    let back = copy(far_read, near_write, (source, |from| (to, from)), faults);
    // An error of one direction ends both, an end of it only that one.
    drop(tokio::try_join!(there, back));
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    (source, link): (SourceNode, impl Fn(usize) -> NodeLink),
    mut faults: watch::Receiver<Faults>,
) -> std::io::Result<()> {
    let mut buffer = vec![0; 64 * 1024];
    loop {
        let count = from.read(&mut buffer).await?;
        // On a busy machine it takes long to find the node, and only a faulty network needs it.
        let is_harmed = !faults.borrow().is_empty();
        if is_harmed {
            // A process that has ended owns no connection; a closed channel means that the network
            // was dropped.
            let closed = std::io::ErrorKind::NotConnected;
            let link = link(source.clone().await.ok_or(closed)?);
            let open = faults.wait_for(|faults| faults.get(&link) != Some(&Fault::Cut));
            let fault = open.await.map_err(|_| closed)?.get(&link).copied();
            if let Some(Fault::Slow(by)) = fault {
                tokio::time::sleep(by).await;
            }
        }
        if count == 0 {
            return to.shutdown().await;
        }
        to.write_all(&buffer[..count]).await?;
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;

    use super::*;
    use crate::process::wait;

    #[test]
    #[ignore = "ci: needs root"]
    fn a_cut_holds_one_direction_and_a_slow_link_delays_one_and_nothing_is_lost() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let mut network = Network::new(runtime.handle());
        let address = network.add_node(2, listener.local_addr().unwrap());
        let own = rustix::process::getpid();
        if !socket_owner::can_see_sockets(own) {
            testkit::skip("ways between nodes (only root sees whose a connection is)");
            return;
        }
        network.set_process(1, own);
        let mut near = TcpStream::connect(address).unwrap();
        let (mut far, _) = listener.accept().unwrap();
        let exchange = |from: &mut TcpStream, to: &mut TcpStream| {
            from.write_all(b"x").unwrap();
            to.read_exact(&mut [0]).unwrap();
        };
        exchange(&mut near, &mut far);
        exchange(&mut far, &mut near);
        network.cut([(1, 2)]);
        exchange(&mut far, &mut near);
        near.write_all(b"held").unwrap();
        far.set_read_timeout(Some(Duration::from_millis(100)))
            .unwrap();
        assert!(
            far.read(&mut [0; 4]).is_err(),
            "nothing comes while it is cut"
        );
        network.heal();
        let mut held = [0; 4];
        let come = wait::within(wait::DEADLINE, || far.read_exact(&mut held).ok());
        assert!(come.is_some() && &held == b"held");
        let by = Duration::from_millis(200);
        network.slow([(2, 1)], by);
        let begun = sys::clock::monotonic();
        exchange(&mut near, &mut far);
        exchange(&mut far, &mut near);
        assert!(begun.elapsed() >= by, "{:?}", begun.elapsed());
    }
}
