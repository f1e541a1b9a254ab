//! The loss of one end of a life-support flow reaches the other. A pulled cable is a filter that
//! drops every packet for a socket.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use common::criticality::Criticality;
use gateway_proxy::admission::ContainmentState;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{SockFilter, SockRef};

use crate::pair::{Pair, Setup, accept, nobody, pass, until};
use crate::relay::Relay;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Path {
    Forward,
    /// With a replay buffer.
    Resumable,
    Reverse,
    PlainText,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cable {
    Device,
    Server,
    Tunnel,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Traffic {
    Idle,
    /// Bytes are sent after the cable was pulled.
    InFlight,
    /// The lost end had stopped reading before.
    Stalled,
}

struct Flow {
    device: TcpStream,
    server: TcpStream,
    relay: Relay,
    pair: Pair,
}

impl Flow {
    fn open(path: Path, user_timeout: Option<Duration>) -> Self {
        let (relay, pair) = Setup {
            replay_kib: if path == Path::Resumable { 64 } else { 0 },
            reverse: (path == Path::Reverse).then_some(None),
            plain: path == Path::PlainText,
            dialled: (path == Path::PlainText).then(nobody),
            user_timeout,
            ..Setup::default()
        }
        .relayed();

        let (mut device, mut server) = if path == Path::Reverse {
            let server = TcpStream::connect(pair.reverse).unwrap();
            (accept(&pair.device_server), server)
        } else {
            pair.connect()
        };
        pass(&mut device, &mut server, b"request");
        pass(&mut server, &mut device, b"answer");

        Self {
            device,
            server,
            relay,
            pair,
        }
    }

    /// Declares the device while its flow is open.
    fn declare(self, criticality: Criticality) -> Self {
        let device = "mon-1".parse().unwrap();
        for table in [&self.pair.edge_devices, &self.pair.core_devices] {
            let containment = ContainmentState {
                criticality,
                ..table.containment(&device).unwrap()
            };
            table.apply(&device, containment);
        }
        self
    }

    /// Pulls a cable, and returns the ends that are still connected.
    fn pull(&self, cable: Cable, traffic: Traffic) -> Vec<&TcpStream> {
        let (lost, remaining) = match cable {
            Cable::Device => (Some(&self.device), vec![&self.server]),
            Cable::Server => (Some(&self.server), vec![&self.device]),
            Cable::Tunnel => (None, vec![&self.device, &self.server]),
        };
        if traffic == Traffic::Stalled {
            fill(remaining[0]);
        }

        if let Some(lost) = lost {
            assert!(drop_packets(lost));
        } else {
            self.relay.fall_silent();
            // The filter drops only what arrives, and a retransmission would be a sign of life.
            until("the relay has nothing to repeat", || {
                self.relay.is_acknowledged().then_some(())
            });
            assert!(self.relay.lose_packets());
        }

        if traffic == Traffic::InFlight {
            for mut end in remaining.iter().copied() {
                end.write_all(b"alarm").unwrap();
            }
        }
        remaining
    }

    fn assert_works(&mut self) {
        pass(&mut self.device, &mut self.server, b"still");
    }
}

/// False where only root may filter packets.
pub(crate) fn drop_packets(tcp: &TcpStream) -> bool {
    // RET 0: every incoming packet is dropped.
    let nothing = [SockFilter::new(0x06, 0, 0, 0)];
    SockRef::from(tcp).attach_filter(&nothing).is_ok()
}

/// Writes until nothing more is taken.
fn fill(mut tcp: &TcpStream) {
    let pause = Duration::from_millis(300);
    tcp.set_write_timeout(Some(pause)).unwrap();
    while tcp.write(&[0; 64 << 10]).is_ok() {}
}

/// Waits for less than any timeout of other devices.
fn is_reset(tcp: &TcpStream) -> bool {
    let limit = Timespec {
        tv_sec: 100,
        tv_nsec: 0,
    };
    let mut fds = [PollFd::new(tcp, PollFlags::empty())];
    poll(&mut fds, Some(&limit)).unwrap();
    fds[0].revents().contains(PollFlags::ERR)
}

fn cases(has_frequent_window_probes: bool) -> Vec<(Path, Cable, Traffic)> {
    let mut cases = Vec::new();
    for path in [
        Path::Forward,
        Path::Resumable,
        Path::Reverse,
        Path::PlainText,
    ] {
        for cable in [Cable::Device, Cable::Server, Cable::Tunnel] {
            let all = [Traffic::Idle, Traffic::InFlight, Traffic::Stalled];
            cases.extend(all.map(|traffic| (path, cable, traffic)));
        }
    }

    cases.retain(|(path, cable, _)| (*path, *cable) != (Path::PlainText, Cable::Tunnel));
    cases.retain(|(_, _, traffic)| has_frequent_window_probes || *traffic != Traffic::Stalled);
    cases
}

// One test, since each case takes a minute. Mutations: idle flows are not woken by the declaration;
// a flow that waits for another tunnel is not watched.
#[test]
#[ignore = "ci: slow"]
fn a_pulled_cable_resets_the_other_end_only_of_life_support() {
    let probe = Flow::open(Path::Forward, None);
    if !drop_packets(&probe.device) {
        return testkit::skip("pulled cables (only root may filter packets)");
    }
    let can_limit = sys::tcp::limit_retry_pause(&probe.device, Duration::ZERO).is_ok();

    // First, so that these have lasted longer than any flow that is reset below.
    let life_support = |path, timeout| Flow::open(path, timeout).declare(Criticality::LifeSupport);
    let mut unaffected = [
        Flow::open(Path::Forward, None).declare(Criticality::Unknown),
        life_support(Path::Forward, None).declare(Criticality::Other),
        life_support(Path::Forward, Some(Duration::from_secs(600))),
    ];
    for flow in &unaffected {
        flow.pull(Cable::Device, Traffic::Idle);
    }
    let mut idle = life_support(Path::Forward, None);
    let mut stalled = [Path::Forward, Path::Resumable].map(|path| life_support(path, None));
    for flow in &stalled {
        fill(&flow.server);
    }

    let cases = cases(can_limit);
    let flows = Vec::from_iter(cases.iter().map(|it| life_support(it.0, None)));
    let pulled = flows.iter().zip(&cases);
    let remaining = Vec::from_iter(pulled.map(|(flow, it)| flow.pull(it.1, it.2)));
    for (ends, case) in remaining.into_iter().zip(&cases) {
        assert!(ends.into_iter().all(is_reset), "{case:?}");
    }

    idle.assert_works();
    stalled.iter_mut().for_each(Flow::assert_works);
    for flow in &mut unaffected {
        SockRef::from(&flow.device).detach_filter().unwrap();
        flow.assert_works();
    }
}
