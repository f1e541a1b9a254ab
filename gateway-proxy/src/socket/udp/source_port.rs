//! A device's own address and port as the source of a core's session, so that what a server sends
//! to the device's fixed port reaches that session.
//!
//! Sockets may share such a port: a device may use it for several servers, and a session may begin
//! before the former one has ended. Of those with the same server, the newest gets the answers.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use common::ids::{DeviceId, ServiceName};

use super::queue::Queue;
use super::unbound;
use crate::config::AddressKind;

/// One route's exclusive use of a source towards a server. Devices behind different edges may have
/// the same address, and must not get each other's answers.
pub(super) struct SourcePort {
    source: SocketAddr,
    server: SocketAddr,
    route: (DeviceId, ServiceName),
    sessions: Mutex<Vec<Weak<Queue>>>,
}

impl SourcePort {
    /// For the session of this queue. Fails if another route has the port.
    pub(super) fn claim(
        route: (DeviceId, ServiceName),
        (source, server): (SocketAddr, SocketAddr),
        queue: &Arc<Queue>,
    ) -> io::Result<Arc<Self>> {
        let mut all = claims();
        let known = all.get(&(source, server)).and_then(Weak::upgrade);
        let port = known.unwrap_or_else(|| {
            Arc::new(Self {
                source,
                server,
                route: route.clone(),
                sessions: Mutex::default(),
            })
        });
        all.insert((source, server), Arc::downgrade(&port));
        drop(all);

        if port.route != route {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        port.sessions().retain(|session| session.strong_count() > 0);
        port.sessions().push(Arc::downgrade(queue));
        Ok(port)
    }

    pub(super) fn bind(&self) -> io::Result<UdpSocket> {
        let socket = unbound(self.source, AddressKind::Transparent)?;
        socket.set_reuse_address(true)?;
        socket.bind(&self.source.into())?;
        Ok(socket.into())
    }

    /// The device has sent through this session. The others may lead to an edge that it has left.
    pub(super) fn end_others(&self, queue: &Arc<Queue>) {
        let mut sessions = self.sessions();
        if sessions.len() == 1 || queue.is_closed() {
            return;
        }

        let others = sessions.extract_if(.., |session| session.as_ptr() != Arc::as_ptr(queue));
        for other in others.filter_map(|session| session.upgrade()) {
            other.set_persistent(false);
            other.close();
        }
    }

    fn sessions(&self) -> MutexGuard<'_, Vec<Weak<Queue>>> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for SourcePort {
    fn drop(&mut self) {
        let key = (self.source, self.server);
        let mut all = claims();

        // Another thread may have claimed it again.
        if all.get(&key).is_some_and(|port| port.strong_count() == 0) {
            all.remove(&key);
        }
    }
}

/// By source and server.
type Claims = BTreeMap<(SocketAddr, SocketAddr), Weak<SourcePort>>;

fn claims() -> MutexGuard<'static, Claims> {
    static CLAIMS: Mutex<Claims> = Mutex::new(BTreeMap::new());
    CLAIMS.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::MemoryReservation;

    #[test]
    fn a_port_belongs_to_one_route_and_to_the_session_that_the_device_uses() {
        let queue = |()| Arc::new(Queue::new(MemoryReservation::of(&Arc::default()), 0));
        let [used, left, foreign] = [(); 3].map(queue);
        let claim = |device: &str, queue| {
            let route = (device.parse().unwrap(), "vitals".parse().unwrap());
            let addresses = [64, 7].map(|host| SocketAddr::from(([192, 0, 2, host], 4_100)));
            SourcePort::claim(route, addresses.into(), queue)
        };

        let ports = [&used, &left].map(|queue| claim("mon-1", queue).unwrap());
        assert!(claim("mon-2", &foreign).is_err());

        ports[0].end_others(&used);
        ports[1].end_others(&left);
        assert!(left.is_closed() && !used.is_closed());
        assert_eq!(left.is_persistent(), Some(false));

        drop(ports);
        assert!(claim("mon-2", &foreign).is_ok());
    }
}
