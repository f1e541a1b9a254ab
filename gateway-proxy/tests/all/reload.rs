//! Settings that change while the gateways run: flows continue, new connections are served, and a
//! rejected file changes nothing.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use gateway_proxy::admin::{self, AdminResponse, Request, Status};
use gateway_proxy::flow::FlowState;
use gateway_proxy::limits::ACCEPT_PAUSE;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, prlimit};

use crate::pair::{TIMEOUT, accept, is_closed, nobody, pass, until};
use crate::site::{Site, get};

/// Connects again and again, and has a byte sent back each time. Whatever goes wrong is counted.
pub(crate) struct Knocking {
    over: Arc<AtomicBool>,
    served: Arc<AtomicUsize>,
    devices: Vec<JoinHandle<Vec<String>>>,
}

impl Knocking {
    /// At this address; the server is served here, too.
    pub(crate) fn start(at: SocketAddr, server: &TcpListener) -> Self {
        let over = Arc::<AtomicBool>::default();
        let served = Arc::<AtomicUsize>::default();
        let server = server.try_clone().unwrap();
        server.set_nonblocking(false).unwrap();
        std::thread::spawn(move || {
            for tcp in server.incoming() {
                // A thread each: one flow may be stuck in another process.
                std::thread::spawn(move || {
                    let mut tcp = tcp.unwrap();
                    let mut byte = [0];
                    while tcp.read_exact(&mut byte).is_ok() && tcp.write_all(&byte).is_ok() {}
                });
            }
        });
        let device = |number: u8| {
            let over = Arc::clone(&over);
            let served = Arc::clone(&served);
            std::thread::spawn(move || {
                let mut wrong = Vec::new();
                while !over.load(Ordering::Relaxed) {
                    match knock(at, number) {
                        Ok(()) => drop(served.fetch_add(1, Ordering::Relaxed)),
                        Err(error) => wrong.push(error.to_string()),
                    }
                }
                wrong
            })
        };
        let devices = (0..3).map(device).collect();
        Self {
            over,
            served,
            devices,
        }
    }

    /// Waits until so many more were served.
    pub(crate) fn serve_more(&self, count: usize) {
        let now = self.served.load(Ordering::Relaxed);
        until("devices are served", || {
            (self.served.load(Ordering::Relaxed) >= now + count).then_some(())
        });
    }

    /// No connection was refused or reset.
    pub(crate) fn all_were_served(self) {
        assert_eq!(self.end(), Vec::<String>::new());
    }

    /// Ends; answers what went wrong.
    pub(crate) fn end(self) -> Vec<String> {
        self.over.store(true, Ordering::Relaxed);
        let devices = self.devices.into_iter();
        devices.flat_map(|device| device.join().unwrap()).collect()
    }
}

fn knock(at: SocketAddr, byte: u8) -> std::io::Result<()> {
    let mut tcp = TcpStream::connect(at)?;
    tcp.set_read_timeout(Some(TIMEOUT))?;
    tcp.write_all(&[byte])?;
    let mut back = [!byte];
    tcp.read_exact(&mut back)?;
    assert_eq!(back, [byte]);
    tcp.shutdown(std::net::Shutdown::Write)?;
    assert_eq!(tcp.read(&mut back)?, 0);
    Ok(())
}

fn is_refused(at: SocketAddr) {
    let refused = TcpStream::connect(at).unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
}

/// Mutations: a reload that ends the data threads' tasks; one that leaves the old listener open.
#[test]
fn a_flow_outlives_changes_of_its_route() {
    let site = Site::new();
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    let other = nobody();
    for round in 0..10_u8 {
        site.write("edge", "edge", site.edge_ops, &site.route_at(other, ""));
        let moved = format!("~ route mon-1 → lab: listen {} → {other}", site.route);
        assert_eq!(site.reload("edge"), [moved]);
        is_refused(site.route);
        pass(&mut device, &mut server, &[round; 5000]);
        site.write("edge", "edge", site.edge_ops, "");
        let removed = format!("- route mon-1 → lab: listen {other}");
        assert_eq!(site.reload("edge"), [removed]);
        is_refused(other);
        pass(&mut server, &mut device, &[round; 5000]);
        site.write(
            "edge",
            "edge",
            site.edge_ops,
            &site.route_at(site.route, ""),
        );
        site.reload("edge");
        let (mut new_device, mut new_server) = site.connect();
        pass(&mut new_device, &mut new_server, b"new");
    }
    drop(device);
    assert_eq!(server.read(&mut [0]).unwrap(), 0, "its end is an end");
}

/// Mutation: services that a tunnel keeps for as long as it lasts.
#[test]
#[ignore = "ci: real processes"]
fn new_flows_reach_the_new_server_on_the_same_tunnel() {
    let site = Site::new();
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    drop((site.connect(), "leaves an idle tunnel"));
    let moved = TcpListener::bind("127.0.0.1:0").unwrap();
    site.serve_at(moved.local_addr().unwrap(), "");
    assert_eq!(site.reload("core").len(), 1);
    for _ in 0..3 {
        let mut device = TcpStream::connect(site.route).unwrap();
        pass(&mut device, &mut accept(&moved), b"after");
    }
    pass(&mut device, &mut server, b"the old flow has its old server");
    // Taken away from the device, and nothing else.
    site.edit("core", "devices = [\"mon-1\"]", "devices = []");
    assert_eq!(site.reload("core"), ["~ service lab: devices -mon-1"]);
    site.refused();
    pass(&mut server, &mut device, b"still");
}

/// Mutation: accept loops that are ended before the new ones have the listener.
#[test]
#[ignore = "ci: real processes"]
fn connections_during_a_reload_are_served() {
    let site = Site::new();
    let _both = site.start_both();
    let knocking = Knocking::start(site.route, &site.server);
    let other = nobody();
    for round in 0..20 {
        let bits = 8 + round % 8;
        let from = format!("from = [\"127.0.0.0/{bits}\"]\n");
        let mut routes = site.route_at(site.route, &from);
        if round % 2 == 0 {
            routes += &site.route_at(other, "");
        }
        site.write("edge", "edge", site.edge_ops, &routes);
        site.reload("edge");
        let upstream = site.server.local_addr().unwrap();
        site.serve_at(upstream, &from);
        site.reload("core");
        knocking.serve_more(5);
    }
    knocking.all_were_served();
}

#[test]
#[ignore = "ci: real processes"]
fn a_rejected_reload_changes_nothing_and_is_reported() {
    let site = Site::new();
    let (edge, _core) = site.start_both();
    let good = std::fs::read_to_string(site.config("edge")).unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap();
    let two = format!("{good}{}", site.route_at(taken, "from = [\"nowhere\"]\n"));
    let everywhere = format!("0.0.0.0:{}", site.route.port());
    for (text, reason, expected) in [
        (
            "id = ".to_owned(),
            "INVALID_ARGUMENT",
            "is not a gateway configuration",
        ),
        (
            two.replace("\"tcp\"", "\"tpc\""),
            "INVALID_ARGUMENT",
            "route[1].protocol",
        ),
        (
            good.replace("id = \"edge\"", "id = \"other\"")
                .replace("threads = 2", "threads = 3"),
            "INVALID_ARGUMENT",
            "`id`, `threads` cannot change while the gateway runs",
        ),
        (
            format!("{good}{}", site.route_at(taken, "")),
            "PORT_IN_USE",
            "stop what listens there",
        ),
        (
            good.replace(&site.route.to_string(), &everywhere) + "any_address = true\n",
            "PORT_IN_USE",
            "this gateway itself has",
        ),
    ] {
        std::fs::write(site.config("edge"), &text).unwrap();
        let (why, sentence) = site.refusal("edge", &site.reloading("edge"));
        assert_eq!(why, reason, "{sentence}");
        assert!(sentence.contains(expected), "{sentence}");
        let page = get(site.edge_ops, "/metrics").unwrap();
        assert!(page.contains("ward_reload_refused 1"), "{page}");
        let (mut device, mut server) = site.connect();
        pass(&mut device, &mut server, b"as before");
    }
    // Another file is none to reload.
    let other = Request::Reload {
        file: site.config("core"),
    };
    let (_, sentence) = site.refusal("edge", &other);
    assert!(sentence.contains("this gateway uses"), "{sentence}");
    // With the file fixed, a signal also triggers a reload.
    std::fs::write(site.config("edge"), good + "# mended\n").unwrap();
    edge.signal(Signal::HUP);
    until("the file is taken up", || {
        let page = get(site.edge_ops, "/metrics")?;
        page.contains("ward_reload_refused 0").then_some(())
    });
}

/// Mutations: a mode that depends on the umask; a peer whose user is not checked.
#[test]
#[ignore = "ci: real processes"]
fn only_the_gateway_s_user_may_use_the_admin_socket() {
    let site = Site::new();
    let _both = site.start_both();
    let socket = site.socket("edge");
    let status: Status = site.order("edge", &Request::Status);
    assert_eq!(
        (status.id.as_str(), status.state.as_str()),
        ("edge", "ready")
    );
    let mode = std::fs::metadata(&socket).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    if !rustix::process::geteuid().is_root() {
        testkit::skip("a request of another user, which needs root");
        return;
    }
    // Somebody has opened everything to everybody.
    for path in socket.ancestors().take(3) {
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o777)).unwrap();
    }
    // Each thread has its own user id.
    let other_user = std::thread::spawn(move || {
        let nobody = rustix::process::Uid::from_raw(65_534);
        rustix::thread::set_thread_res_uid(nobody, nobody, nobody).unwrap();
        admin::send_request::<Status>(&socket, &Request::Status).unwrap_err()
    });
    let refused = other_user.join().unwrap();
    let closed_kinds = [
        ErrorKind::UnexpectedEof,
        ErrorKind::ConnectionReset,
        ErrorKind::BrokenPipe,
    ];
    assert!(closed_kinds.contains(&refused.kind()), "{refused:?}");
}

/// The thread that would be busy also requests leases.
///
/// Mutation: a call that is tried again at once.
#[test]
#[ignore = "ci: real processes"]
fn accepting_without_descriptors_does_not_spin() {
    let site = Site::new();
    let (mut edge, _core) = site.start_both();
    let status: Status = site.order("edge", &Request::Status);
    let process = Pid::from_child(&edge.0);
    let limit_to = |current| {
        let limits = Rlimit {
            current,
            ..getrlimit(Resource::Nofile)
        };
        prlimit(Some(process), Resource::Nofile, limits).unwrap()
    };
    let before = limit_to(Some(0));
    let waiting = std::thread::spawn({
        let socket = site.socket("edge");
        move || admin::send_request::<Status>(&socket, &Request::Status).unwrap()
    });
    let log = BufReader::new(edge.0.stderr.take().unwrap()).lines();
    let mut log = log.map(Result::unwrap);
    let has_failed = |line: &String| line.contains("not accepted");
    assert!(log.any(|line| has_failed(&line)));
    let begun = sys::clock::monotonic();
    let busy = cpu_time(process);
    until("it has tried again and again", || {
        (begun.elapsed() >= 50 * ACCEPT_PAUSE).then_some(())
    });
    let busy = cpu_time(process) - busy;
    assert!(busy < begun.elapsed() / 2, "{busy:?}");
    limit_to(before.current);
    let AdminResponse::Done(answered) = waiting.join().unwrap() else {
        panic!("it was refused");
    };
    assert_eq!(answered.process, status.process);
    // All that time the log had one line.
    edge.signal(Signal::TERM);
    assert_eq!(log.filter(has_failed).count(), 0);
}

/// How long a process has been at work.
fn cpu_time(process: Pid) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.as_raw_nonzero())).unwrap();
    let (_, fields) = stat.rsplit_once(") ").unwrap();
    let ticks = fields.split(' ').skip(11).take(2);
    let ticks: u64 = ticks.map(|ticks| ticks.parse::<u64>().unwrap()).sum();
    Duration::from_millis(ticks * 10)
}

#[test]
#[ignore = "ci: real processes"]
fn a_drain_waits_for_flows_and_cuts_none() {
    let site = Site::new();
    let (mut edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    // Bytes are counted after they were forwarded.
    let flows = until("the edge has counted the bytes", || {
        let flows: Vec<FlowState> = site.order("edge", &Request::Flows);
        flows
            .iter()
            .any(|flow| flow.to_service > 0)
            .then_some(flows)
    });
    assert_eq!(flows.len(), 1);
    assert_eq!(
        (flows[0].device.as_str(), flows[0].to_service),
        ("mon-1", 6)
    );
    let left: usize = site.order("edge", &Request::Drain { within_s: 0 });
    assert_eq!(left, 1);
    until("nobody listens any more", || {
        is_closed(site.route).then_some(())
    });
    assert!(get(site.edge_ops, "/ready").unwrap().contains("503"));
    pass(&mut server, &mut device, b"during");
    let (why, _) = site.refusal("edge", &site.reloading("edge"));
    assert_eq!(why, "UNAVAILABLE");
    drop((device, server));
    let left: usize = site.order("edge", &Request::Drain { within_s: 20 });
    assert_eq!(left, 0);
    edge.signal(Signal::TERM);
    assert_eq!(edge.exit_code(), Some(0));
}

/// Mutations: a deadline that is read at the start alone; a flow that is cut without a record.
#[test]
#[ignore = "ci: real processes"]
fn a_stop_resets_what_is_open_at_the_deadline_of_the_settings() {
    let site = Site::new();
    site.edit("edge", "threads = 2", "threads = 2\ndrain_seconds = 3600");
    let (mut edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"half a message");
    site.edit("edge", "drain_seconds = 3600", "drain_seconds = 1");
    assert_eq!(site.reload("edge"), ["~ drain_seconds: 3600 → 1"]);
    let begun = sys::clock::monotonic();
    edge.signal(Signal::TERM);
    let cut = device.read(&mut [0]).unwrap_err();
    assert_eq!(cut.kind(), ErrorKind::ConnectionReset);
    assert!(begun.elapsed() >= Duration::from_secs(1));
    assert_eq!(edge.exit_code(), Some(0));
    let mut log = String::new();
    let mut stderr = edge.0.stderr.take().unwrap();
    stderr.read_to_string(&mut log).unwrap();
    assert!(log.contains("ending=\"dropped\""), "its last record: {log}");
}
