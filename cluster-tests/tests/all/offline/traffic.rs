//! HL7, DICOM, UDP and a reverse route, each on a connection that stays open.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::thread;
use std::time::Duration;

use cluster_harness::peers::dicom_echo::{self, EchoClient};
use cluster_harness::peers::hl7::Hl7Client;
use cluster_harness::process::wait;

use super::hospital::{Hospital, MONITOR};

/// The listeners of routes that are stored in the cluster. That for HL7 is in the edge's file.
pub(super) struct Routes {
    dicom: SocketAddr,
    udp: SocketAddr,
    pub(super) reverse: SocketAddr,
}

/// One connection on each route.
pub(super) struct Connections {
    hl7: Hl7Client,
    dicom: EchoClient,
    udp: UdpSocket,
    reverse: EchoClient,
}

impl Routes {
    pub(super) fn add(hospital: &Hospital) -> Self {
        let [dicom, udp, reverse] = [2601, 2602, 2603].map(at_host);
        let [pacs, central, scanner] = [2701, 2702, 2703].map(at_host);

        dicom_echo::start_server(pacs);
        dicom_echo::start_server(scanner);
        start_udp_echo(central);

        let at_edge = format!("--edge edge --from {HOST} --wait=60");
        for line in [
            format!("service add pacs --protocol dicom --upstream {pacs}"),
            format!("service add vitals --protocol udp --upstream {central}"),
            format!("device add {SCANNER} --gateway edge"),
            format!("route add {MONITOR} --service vitals --listen {udp} {at_edge}"),
            format!("route add {SCANNER} --service pacs --listen {dicom} {at_edge}"),
            format!(
                "route add {SCANNER} --reverse --service images --protocol dicom \
                 --target {scanner} --listen core={reverse} --from {HOST} --wait=60"
            ),
        ] {
            hospital.succeed(&line);
        }

        Self {
            dicom,
            udp,
            reverse,
        }
    }

    /// Connects as devices do after a gateway was down: again and again.
    #[track_caller]
    pub(super) fn reconnect(&self, hospital: &Hospital) -> Connections {
        let connected = wait::within(wait::DEADLINE, || self.connect(hospital).ok());

        match connected.map_or_else(|| self.connect(hospital), Ok) {
            Ok(connections) => connections,
            Err(error) => panic!("a route is not served again: {error}"),
        }
    }

    /// The open connections and new ones must all work at the first attempt.
    #[track_caller]
    pub(super) fn assert_served(&self, hospital: &Hospital, open: &mut Connections) {
        open.exchange(hospital).expect("open connections go on");
        self.connect(hospital).expect("new connections work");
    }

    fn connect(&self, hospital: &Hospital) -> io::Result<Connections> {
        let udp = UdpSocket::bind(at_host(0))?;
        udp.connect(self.udp)?;
        udp.set_read_timeout(Some(DATAGRAM_INTERVAL))?;

        let mut connections = Connections {
            hl7: Hl7Client::open(hospital.listener("edge", MONITOR)).map_err(of("HL7"))?,
            dicom: EchoClient::open(self.dicom).map_err(of("DICOM"))?,
            udp,
            reverse: EchoClient::open(self.reverse).map_err(of("the reverse route"))?,
        };
        connections.exchange(hospital)?;
        Ok(connections)
    }
}

impl Connections {
    /// Sends an HL7 message, and returns it once it has arrived and is answered.
    pub(super) fn send_hl7(&mut self, hospital: &Hospital) -> io::Result<Vec<u8>> {
        let message = hospital.message(MONITOR);
        self.hl7.exchange(&message, wait::DEADLINE)?;

        assert!(hospital.has_arrived(&message), "another has answered");
        Ok(message)
    }

    fn exchange(&mut self, hospital: &Hospital) -> io::Result<()> {
        let message = self.send_hl7(hospital).map_err(of("HL7"))?;
        self.dicom.echo().map_err(of("DICOM"))?;
        self.reverse.echo().map_err(of("the reverse route"))?;

        self.echo_datagram(&message).map_err(of("UDP"))
    }

    /// Gateways drop a datagram that is late, as on a busy machine, so it is repeated.
    fn echo_datagram(&self, datagram: &[u8]) -> io::Result<()> {
        let mut answer = [0; DATAGRAM_BYTES_MAX];

        let echoed = wait::within(wait::DEADLINE, || {
            self.udp.send(datagram).ok()?;
            loop {
                let length = self.udp.recv(&mut answer).ok()?;
                if answer[..length] == *datagram {
                    return Some(());
                }
            }
        });
        echoed.ok_or_else(|| io::ErrorKind::TimedOut.into())
    }
}

/// Its thread ends with the process.
fn start_udp_echo(address: SocketAddr) {
    let socket = UdpSocket::bind(address).unwrap();

    thread::spawn(move || {
        let mut datagram = [0; DATAGRAM_BYTES_MAX];
        while let Ok((length, sender)) = socket.recv_from(&mut datagram) {
            socket.send_to(&datagram[..length], sender).unwrap();
        }
    });
}

fn at_host(port: u16) -> SocketAddr {
    (HOST, port).into()
}

/// Names the route in an error.
fn of(route: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{route}: {error:?}"))
}

/// Routes of the cluster cannot use loopback, so all run in a namespace with this address.
pub(super) const HOST: Ipv4Addr = Ipv4Addr::new(10, 20, 0, 1);

pub(super) const SCANNER: &str = "ct-1";

const DATAGRAM_INTERVAL: Duration = Duration::from_secs(2);
const DATAGRAM_BYTES_MAX: usize = 1_024;
