//! The addresses that devices connect to, and servers on their way to devices. They are the user's:
//! never replaced, checked first.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::os::fd::OwnedFd;

use gateway_proxy::config::AddressKind;
use gateway_proxy::socket::{listen_local, udp};
use routes::loopback::ExposedServer;

use crate::error::{Failure, Reason};
use crate::route::Route;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RouteDirection {
    /// By the device, to the edge.
    ToService,
    /// By a server, to the core.
    ToDevice,
}

/// A route and the number behind its LISTEN.
#[derive(Clone, Debug)]
pub(crate) struct RouteListener {
    /// As it was typed.
    pub(crate) route: Route,
    /// What is bound.
    pub(crate) listen: SocketAddr,
    pub(crate) direction: RouteDirection,
}

impl RouteListener {
    /// Resolves LISTEN, which may be a name.
    pub(crate) fn find(route: Route, direction: RouteDirection) -> Result<Self, Failure> {
        let found = route.listen.to_string().to_socket_addrs();
        match found.map(|mut addresses| addresses.next()) {
            Ok(Some(listen)) if route.protocol.is_udp() && !listen.ip().is_loopback() => {
                let sentence = format!(
                    "route {route}: `udp` needs the sender's address unless LISTEN is a loopback \
                     address; add this route with `ward route add --from`"
                );
                Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
            }
            Ok(Some(listen)) => Ok(Self {
                route,
                listen,
                direction,
            }),
            Ok(None) | Err(_) => Err(Failure::new(
                Reason::INVALID_ARGUMENT,
                format!(
                    "route {route}: the name in LISTEN is not known here; write an address of this machine"
                ),
            )),
        }
    }

    /// Whether it is every address of this machine.
    pub(crate) fn listens_everywhere(&self) -> bool {
        self.listen.ip().is_unspecified()
    }

    /// Its server, if that takes devices on the network for localhost.
    pub(crate) fn exposed_server(&self) -> Option<ExposedServer> {
        match self.direction {
            RouteDirection::ToService => ExposedServer::find(self.listen, &self.route.upstream),
            RouteDirection::ToDevice => None,
        }
    }

    /// Its `from`, which UDP requires: this machine.
    pub(crate) fn sources(&self) -> Vec<String> {
        match self.listen {
            _ if !self.route.protocol.is_udp() => Vec::new(),
            SocketAddr::V4(_) => vec!["127.0.0.0/8".to_owned()],
            SocketAddr::V6(_) => vec!["::1".to_owned()],
        }
    }

    /// Binds the address as its gateway will.
    fn bind(&self) -> Result<OwnedFd, Failure> {
        let bound = if self.route.protocol.is_udp() {
            udp::bind(self.listen, AddressKind::Own).map(OwnedFd::from)
        } else {
            listen_local(self.listen).map(OwnedFd::from)
        };
        bound.map_err(|error| self.refused(&error))
    }

    fn refused(&self, error: &io::Error) -> Failure {
        let route = &self.route;
        let listen = self.listen;
        if error.kind() == io::ErrorKind::AddrInUse {
            let transport = if route.protocol.is_udp() { 'u' } else { 't' };
            let sentence = format!(
                "route {route}: {listen} is in use by another program; \
                 stop it (see `ss -l{transport}np`), or choose another LISTEN"
            );
            return Failure::new(Reason::PORT_IN_USE, sentence);
        }
        if error.kind() == io::ErrorKind::AddrNotAvailable {
            let sentence =
                format!("route {route}: {listen} is no address of this machine; see `ip address`");
            return Failure::new(Reason::INVALID_ARGUMENT, sentence);
        }
        if error.kind() == io::ErrorKind::PermissionDenied {
            let sentence = format!(
                "route {route}: binding {listen} is not permitted; \
                 ports below 1024 need CAP_NET_BIND_SERVICE"
            );
            return Failure::new(Reason::INVALID_ARGUMENT, sentence);
        }
        let what = format!("route {route}: cannot bind {listen}");
        Failure::io(what, error)
    }

    /// Whether both want the same port of some address. The edge's listeners are of one family
    /// each, so 0.0.0.0 covers no address of IPv6.
    fn overlaps(&self, other: &Self) -> bool {
        let one = self.listen.ip();
        let two = other.listen.ip();
        let covers = one == two || one.is_unspecified() || two.is_unspecified();
        self.route.protocol.is_udp() == other.route.protocol.is_udp()
            && self.listen.port() == other.listen.port()
            && one.is_ipv4() == two.is_ipv4()
            && covers
    }
}

/// Refuses a LISTEN that is every address of this machine unless `--any-address` is given.
pub(crate) fn refuse_any_address(listeners: &[RouteListener]) -> Result<(), Failure> {
    let Some(listener) = listeners
        .iter()
        .find(|listener| listener.listens_everywhere())
    else {
        return Ok(());
    };
    let sentence = format!(
        "route {}: {} is every address of this machine: write the one that is meant, \
         or add --any-address",
        listener.route,
        listener.listen.ip()
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// Checks that all addresses can be bound now, together.
pub(crate) fn check(listeners: &[RouteListener]) -> Result<(), Failure> {
    for (at, listener) in listeners.iter().enumerate() {
        let Some(earlier) = listeners[..at]
            .iter()
            .find(|earlier| listener.overlaps(earlier))
        else {
            continue;
        };
        let sentence = format!(
            "the routes {} and {} use the same port ({} and {}): choose another LISTEN for one",
            earlier.route, listener.route, earlier.listen, listener.listen
        );
        return Err(Failure::new(Reason::PORT_IN_USE, sentence));
    }
    // All are held until the last one is bound, as the gateways will hold them.
    let held = listeners
        .iter()
        .map(RouteListener::bind)
        .collect::<Result<Vec<_>, _>>()?;
    drop(held);
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use sys::port::ReservedPort;

    use super::*;

    fn listener(listen: &str) -> Result<RouteListener, Failure> {
        let route = format!("m:tcp@{listen}=192.0.2.1:1");
        RouteListener::find(route.parse().unwrap(), RouteDirection::ToService)
    }

    #[test]
    fn a_taken_port_is_refused_with_the_route() {
        let address = ReservedPort::take_for_good().unwrap().to_string();
        let holder = TcpListener::bind(&address).unwrap();
        let failure = check(&[listener(&address).unwrap()]).unwrap_err();
        assert_eq!(failure.reason(), &Reason::PORT_IN_USE);
        let route = format!("m:tcp@{address}=192.0.2.1:1");
        assert!(failure.to_string().contains(&route), "{failure}");
        drop(holder);
        check(&[listener(&address).unwrap()]).unwrap();
    }

    #[test]
    fn an_address_of_another_machine_is_refused() {
        let failure = check(&[listener("192.0.2.7:2575").unwrap()]).unwrap_err();
        assert_eq!(failure.reason(), &Reason::INVALID_ARGUMENT);
    }

    #[test]
    fn overlapping_routes_are_refused_by_name() {
        let port = ReservedPort::take_for_good().unwrap().port();
        let both = |one: &str, two: &str| {
            let at = |ip: &str| listener(&format!("{ip}:{port}")).unwrap();
            check(&[at(one), at(two)])
        };
        for (one, two) in [
            ("0.0.0.0", "127.0.0.1"),
            ("127.0.0.1", "0.0.0.0"),
            ("127.0.0.1", "127.0.0.1"),
            ("[::]", "[::1]"),
        ] {
            let failure = both(one, two).unwrap_err();
            assert_eq!(failure.reason(), &Reason::PORT_IN_USE);
            for ip in [one, two] {
                let route = format!("m:tcp@{ip}:{port}=192.0.2.1:1");
                assert!(failure.to_string().contains(&route), "{failure}");
            }
        }
        both("127.0.0.1", "127.0.0.2").unwrap();
        both("0.0.0.0", "[::1]").unwrap();
    }

    #[test]
    fn every_address_is_refused_with_what_to_write() {
        for listen in ["0.0.0.0:2575", "[::]:2575"] {
            let listeners = ["127.0.0.1:2575", listen].map(|listen| listener(listen).unwrap());
            let failure = refuse_any_address(&listeners).unwrap_err();
            assert_eq!(failure.reason(), &Reason::INVALID_ARGUMENT);
            let message = failure.to_string();
            assert!(
                message.contains(listen) && message.contains("--any-address"),
                "{message}"
            );
            refuse_any_address(&listeners[..1]).unwrap();
        }
    }

    #[test]
    fn udp_has_its_own_ports_and_only_on_loopback() {
        let datagrams = |listen: &str| {
            let route = format!("m:udp@{listen}=192.0.2.1:1");
            RouteListener::find(route.parse().unwrap(), RouteDirection::ToService)
        };
        let holder = UdpSocket::bind("127.0.18.1:0").unwrap();
        let address = holder.local_addr().unwrap().to_string();
        let taken = datagrams(&address).unwrap();
        assert!(!taken.overlaps(&listener(&address).unwrap()));
        let failure = check(&[taken]).unwrap_err();
        assert!(failure.to_string().contains("ss -lunp"), "{failure}");
        for listen in ["0.0.0.0:514", "192.0.2.7:514"] {
            let failure = datagrams(listen).unwrap_err();
            assert!(failure.to_string().contains("--from"), "{failure}");
        }
    }

    #[test]
    fn a_server_on_loopback_is_exposed_by_a_listener_on_the_network() {
        for (listen, expected) in [("192.0.2.7:104", true), ("localhost:104", false)] {
            let route = format!("m:dicom@{listen}=127.0.0.1:4242").parse().unwrap();
            let listener = RouteListener::find(route, RouteDirection::ToService).unwrap();
            assert_eq!(listener.exposed_server().is_some(), expected, "{listen}");
        }
    }

    #[test]
    fn an_unknown_name_is_refused() {
        let failure = listener("no-such-host.invalid:2575").unwrap_err();
        assert_eq!(failure.reason(), &Reason::INVALID_ARGUMENT);
    }
}
