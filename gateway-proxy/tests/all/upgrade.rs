//! One process of a gateway after the other: the new one has the listeners before the old one
//! closes them, flows continue in the old one, and a new one that fails costs nothing.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;

use gateway_proxy::admin::{self, Request, Status};
use gateway_proxy::limits::HANDOFF_DRAIN_MIN;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use crate::handed::start_with;
use crate::pair::{TIMEOUT, accept, pass, until};
use crate::reload::Knocking;
use crate::site::{PROGRAM, Site, get, last_line, start, start_by};

const UPGRADE: Request = Request::Upgrade { within_s: 3_600 };

/// A process that the test has not started itself.
pub(crate) struct Successor(Pid);

impl Successor {
    pub(crate) fn of(site: &Site, id: &str) -> Self {
        let pid: u32 = site.order(id, &UPGRADE);
        Self(Pid::from_raw(i32::try_from(pid).unwrap()).unwrap())
    }

    fn serves(&self, site: &Site, id: &str) {
        let process = self.0.as_raw_nonzero().get().unsigned_abs();
        assert_eq!(status(site, id).process, process);
    }
}

/// How the gateway is, once it takes orders.
fn status(site: &Site, id: &str) -> Status {
    let status = until("it takes orders", || {
        admin::send_request(&site.socket(id), &Request::Status).ok()
    });
    match status {
        admin::AdminResponse::Done(status) => status,
        admin::AdminResponse::Refused { reason, .. } => panic!("{reason}"),
    }
}

impl Drop for Successor {
    fn drop(&mut self) {
        kill_process(self.0, Signal::KILL).unwrap_or_default();
    }
}

/// Mutations: a listener that the old process closes before the new one accepts; a new one that
/// binds by itself; an old one that ends with the upgrade.
#[test]
fn connections_during_an_upgrade_are_served_and_flows_continue() {
    let site = Site::new();
    let (edge, core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    let knocking = Knocking::start(site.route, &site.server);
    let mut successors = Vec::new();
    for (id, ops, former) in [("edge", site.edge_ops, edge), ("core", site.core_ops, core)] {
        knocking.serve_more(5);
        let successor = Successor::of(&site, id);
        successor.serves(&site, id);
        knocking.serve_more(5);
        pass(&mut device, &mut server, id.as_bytes());
        pass(&mut server, &mut device, id.as_bytes());
        until("the new process is ready", || {
            get(ops, "/ready").filter(|page| page.contains("200"))
        });
        // The old one is found by the new one, and by requests for its status.
        let old = admin::predecessors(&site.dir.path().join(id)).unwrap();
        assert_eq!(old.len(), 1);
        successors.push((id, successor, former));
    }
    knocking.all_were_served();
    // Long enough for an old process that ended with the upgrade.
    let begun = sys::clock::monotonic();
    while begun.elapsed() < 2 * HANDOFF_DRAIN_MIN {
        pass(&mut device, &mut server, &[7; 10_000]);
        pass(&mut server, &mut device, &[9; 10_000]);
    }
    drop(device);
    assert_eq!(server.read(&mut [0]).unwrap(), 0);
    drop(server);
    for (id, successor, mut former) in successors {
        assert_eq!(
            former.exit_code(),
            Some(0),
            "the old process ends with its last flow"
        );
        successor.serves(&site, id);
    }
}

/// Mutation: an old process that takes no orders any more.
#[test]
#[ignore = "ci: real processes"]
fn the_old_process_reports_which_orders_it_has_enforced() {
    let site = Site::new();
    let (_edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    let _successor = Successor::of(&site, "edge");
    let old = admin::predecessors(&site.dir.path().join("edge")).unwrap();
    let obeys = |epoch| {
        let device = "mon-1".to_owned();
        let request = Request::Obeys { device, epoch };
        match admin::send_request::<bool>(&old[0], &request).unwrap() {
            admin::AdminResponse::Done(obeyed) => obeyed,
            admin::AdminResponse::Refused { reason, .. } => panic!("{reason}"),
        }
    };
    assert!(obeys(0));
    // It has received no such order, and has a flow that this may forbid.
    assert!(!obeys(1));
    let status: admin::AdminResponse<Status> =
        admin::send_request(&old[0], &Request::Status).unwrap();
    let admin::AdminResponse::Done(status) = status else {
        panic!("{status:?}");
    };
    assert_eq!((status.state.as_str(), status.flows), ("stopping", 1));
}

/// As long as the old one runs, systemd starts no other, and new connections are refused.
///
/// Mutation: an old process that continues with its flows.
#[test]
#[ignore = "ci: real processes"]
fn an_old_process_ends_when_the_one_that_took_over_dies() {
    let site = Site::new();
    let (mut edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    drop(Successor::of(&site, "edge"));
    let cut = device.read(&mut [0]).unwrap_err();
    assert_eq!(cut.kind(), ErrorKind::ConnectionReset);
    assert_eq!(edge.exit_code(), Some(0));
}

/// Mutation: one that ends whenever its successor does.
#[test]
#[ignore = "ci: real processes"]
fn flows_outlive_two_upgrades() {
    let site = Site::new();
    let _both = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    let second = Successor::of(&site, "edge");
    let _third = Successor::of(&site, "edge");
    until(
        "the second process has ended, and the first one knows",
        || test_kill_process(second.0).err(),
    );
    let former = admin::predecessors(&site.dir.path().join("edge")).unwrap();
    let status: admin::AdminResponse<Status> =
        admin::send_request(&former[0], &Request::Status).unwrap();
    assert!(matches!(status, admin::AdminResponse::Done(status) if status.flows == 1));
    pass(&mut device, &mut server, b"after");
}

#[test]
#[ignore = "ci: real processes"]
fn a_new_process_that_fails_costs_nothing() {
    let site = Site::new();
    let (_edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    let identity = site.dir.path().join("edge/identity");
    let away = site.dir.path().join("away");
    std::fs::rename(&identity, &away).unwrap();
    let (reason, sentence) = site.refusal("edge", &UPGRADE);
    assert_eq!(reason, "UNAVAILABLE", "{sentence}");
    assert!(sentence.contains("this one continues"), "{sentence}");
    std::fs::rename(&away, &identity).unwrap();
    pass(&mut device, &mut server, b"as before");
    let (mut new_device, mut new_server) = site.connect();
    pass(&mut new_device, &mut new_server, b"as before");
    // Other settings come by a reload, and not by the way.
    site.edit("edge", "threads = 2", "threads = 2\ndrain_seconds = 7");
    let (_, sentence) = site.refusal("edge", &UPGRADE);
    assert!(sentence.contains("reload it first"), "{sentence}");
    site.reload("edge");
    drop(Successor::of(&site, "edge"));
}

/// A process that takes over, as far as the test lets it: the old one accepts nothing more, and
/// waits for its message.
struct Actor(UnixStream);

impl Actor {
    fn at_the_switch(site: &Site, id: &str) -> Self {
        let mut actor = Self(UnixStream::connect(site.socket(id)).unwrap());
        actor.0.set_read_timeout(Some(TIMEOUT)).unwrap();
        actor.0.write_all(b"\"take_over\"\n").unwrap();
        // The listeners come with these bytes, and are closed where they are not received.
        while actor.read_byte() != b'.' {}
        actor.0.write_all(b"p").unwrap();
        assert_eq!(actor.read_byte(), b'y');
        actor
    }

    fn read_byte(&mut self) -> u8 {
        let mut message = [0];
        self.0.read_exact(&mut message).unwrap();
        message[0]
    }
}

/// Mutations: an old process that waits for a dead one; one that does not accept again.
#[test]
#[ignore = "ci: real processes"]
fn a_new_process_that_dies_at_the_switch_costs_a_moment() {
    let site = Site::new();
    let (edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    let actor = Actor::at_the_switch(&site, "edge");
    let mut waiting = TcpStream::connect(site.route).unwrap();
    drop(actor);
    let mut its_server = accept(&site.server);
    pass(&mut waiting, &mut its_server, b"served after all");
    pass(&mut device, &mut server, b"as before");
    let status = status(&site, "edge");
    assert_eq!(
        (status.state.as_str(), status.process),
        ("ready", edge.0.id())
    );
    assert_eq!(site.reload("edge"), Vec::<String>::new());
}

/// Mutation: an edge that has handed over once does not probe its cores any more.
#[test]
#[ignore = "ci: real processes"]
fn after_a_failed_upgrade_an_edge_still_checks_its_cores() {
    let site = Site::new();
    let _edge = start(&site.config("edge"), &[]);
    let is_away = || status(&site, "edge").cores[0].away_s.is_some();
    until("the core is missed", || is_away().then_some(()));
    drop(Actor::at_the_switch(&site, "edge"));
    let _core = start(&site.config("core"), &[]);
    until("the core is found", || (!is_away()).then_some(()));
}

/// Mutation: an order that waits until the last flow of the old process has ended.
#[test]
#[ignore = "ci: real processes"]
fn an_order_that_comes_during_the_switch_is_refused_after_it() {
    let site = Site::new();
    let (_edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"before");
    let mut actor = Actor::at_the_switch(&site, "edge");
    let old = admin::predecessors(&site.dir.path().join("edge")).unwrap();
    let mut order = UnixStream::connect(&old[0]).unwrap();
    order.set_read_timeout(Some(TIMEOUT)).unwrap();
    order.write_all(b"{\"drain\":{\"within_s\":0}}\n").unwrap();
    // A later request is answered later: the command is in the queue by then.
    admin::send_request::<Status>(&old[0], &Request::Status).unwrap();
    actor.0.write_all(b"s").unwrap();
    let mut answer = String::new();
    order.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("UNAVAILABLE"), "{answer}");
    pass(&mut device, &mut server, b"after");
}

/// Lets the core write one, and gives flows a second at its end.
fn archive(site: &Site) -> PathBuf {
    let dir = site.dir.path().join("core/archive");
    let more = format!("[archive]\nmode = \"on\"\ndir = \"{}\"\n", dir.display());
    site.serve_at(site.server.local_addr().unwrap(), &more);
    site.edit("core", "threads = 2", "threads = 2\ndrain_seconds = 1");
    dir
}

/// Mutation: a new process that accepts while the old one still writes the archive.
#[test]
#[ignore = "ci: real processes"]
fn a_core_with_an_archive_changes_over_while_connections_wait() {
    let site = Site::new();
    let archive = archive(&site);
    let (_edge, mut core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"half a message");
    let successor = Successor::of(&site, "core");
    let (mut new_device, mut new_server) = site.connect();
    pass(&mut new_device, &mut new_server, b"served by the new one");
    assert_eq!(core.exit_code(), Some(0));
    let cut = device.read(&mut [0]).unwrap_err();
    assert_eq!(cut.kind(), ErrorKind::ConnectionReset, "its time was over");
    until("the new process writes there", || {
        archive.join("running").exists().then_some(())
    });
    successor.serves(&site, "core");
}

/// The service manager's end. It reads all the time, as systemd does: the queue of the socket is
/// short.
struct Manager {
    path: PathBuf,
    messages: mpsc::Receiver<String>,
}

impl Manager {
    fn new(site: &Site) -> Self {
        let path = site.dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        let (sender, messages) = mpsc::channel();
        thread::spawn(move || {
            let mut received = [0; 64];
            while let Ok(count) = socket.recv(&mut received) {
                let message = String::from_utf8_lossy(&received[..count]).into_owned();
                if sender.send(message).is_err() {
                    return;
                }
            }
        });
        Self { path, messages }
    }

    fn receives(&self, message: &str) {
        while self.messages.recv_timeout(TIMEOUT).expect(message) != message {}
    }
}

/// Mutation: a watchdog that belongs to the former process.
#[test]
#[ignore = "ci: real processes"]
fn the_service_manager_is_notified_of_the_main_process() {
    let site = Site::new();
    let manager = Manager::new(&site);
    let mut former = start_with(None, &manager.path, &site.config("edge"));
    manager.receives("READY=1");
    let successor = Successor::of(&site, "edge");
    manager.receives(&format!("MAINPID={}", successor.0.as_raw_nonzero()));
    // Without a flow the old one has ended, so that these notifications are the new one's.
    let ended = until("the old process ends", || {
        while manager.messages.try_recv().is_ok() {}
        former.0.try_wait().unwrap()
    });
    assert!(ended.success());
    manager.receives("WATCHDOG=1");
}

/// The new process says nothing while it waits, and one that is the gateway must.
///
/// Mutation: one that is named as the gateway before the old one has ended.
#[test]
#[ignore = "ci: real processes"]
fn a_core_with_an_archive_is_the_gateway_until_it_has_ended() {
    let site = Site::new();
    archive(&site);
    let manager = Manager::new(&site);
    let _edge = start(&site.config("edge"), &[]);
    let mut core = start_with(None, &manager.path, &site.config("core"));
    manager.receives("READY=1");
    until("the edge is ready", || {
        get(site.edge_ops, "/ready").filter(|page| page.contains("200"))
    });
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, b"half a message");
    let successor = Successor::of(&site, "core");
    manager.receives(&format!("MAINPID={}", successor.0.as_raw_nonzero()));
    server.set_nonblocking(true).unwrap();
    let cut = server.read(&mut [0]).unwrap_err();
    assert_eq!(cut.kind(), ErrorKind::ConnectionReset, "its time was over");
    assert_eq!(core.exit_code(), Some(0));
    manager.receives("READY=1");
}

/// Mutation: a link that is followed when the gateway starts, as `current_exe` does.
#[test]
#[ignore = "ci: real processes"]
fn an_upgrade_starts_the_program_that_its_path_names_then() {
    let site = Site::new();
    let name = site.dir.path().join("newest");
    symlink(PROGRAM, &name).unwrap();
    let _edge = start_by(&name, &site.config("edge"), &[]);
    until("the edge takes orders", || {
        site.socket("edge").exists().then_some(())
    });
    std::fs::remove_file(&name).unwrap();
    symlink("/bin/false", &name).unwrap();
    let (_, sentence) = site.refusal("edge", &UPGRADE);
    assert!(sentence.contains("(exit status: 1)"), "{sentence}");
}

#[test]
#[ignore = "ci: real processes"]
fn taking_over_needs_a_running_gateway() {
    let site = Site::new();
    let line = last_line(start(&site.config("edge"), &["--take-over"]));
    assert!(line.starts_with("error[UNAVAILABLE]: "), "{line}");
}
