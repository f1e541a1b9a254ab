//! An edge with two core gateways, as real processes: one dies, drains, comes back, or does not
//! answer.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

use gateway_proxy::admin::{Request, Status};
use gateway_proxy::edge::core_health::CoreState;
use gateway_proxy::flow::FlowState;
use gateway_proxy::limits::CORE_RETURN_TIME;
use testkit::wait::until_at_most;

use crate::pair::{TIMEOUT, accept, nobody, pass, until};
use crate::relay::Relay;
use crate::reload::Knocking;
use crate::site::{Gateway, Site, get, start};

/// The edge prefers `core` to `core-2`.
struct Two {
    site: Site,
    second: SocketAddr,
}

impl Two {
    fn new() -> Self {
        let site = Site::new();
        let second = site.another_core("core-2");
        let two = Self { site, second };
        two.lead_to(two.site.tunnel, second);
        two
    }

    /// Sets the addresses at which the edge expects its cores.
    fn lead_to(&self, first: SocketAddr, second: SocketAddr) {
        let route = self.site.route;
        let rest = format!(
            "[[core]]\nid = \"core\"\naddress = \"{first}\"\n\
             [[core]]\nid = \"core-2\"\naddress = \"{second}\"\npriority = 2\n\
             [[route]]\ndevice = \"mon-1\"\nprotocol = \"tcp\"\nlisten = \"{route}\"\n\
             service = \"lab\"\n"
        );
        self.site.write("edge", "edge", self.site.edge_ops, &rest);
    }

    /// Starts a core, and waits until it takes tunnels.
    fn start(&self, id: &str) -> Gateway {
        let gateway = start(&self.site.config(id), &[]);
        let at = if id == "core" {
            self.site.tunnel
        } else {
            self.second
        };
        until("the core takes tunnels", || TcpStream::connect(at).ok());
        gateway
    }

    fn start_edge(&self) -> Gateway {
        let gateway = start(&self.site.config("edge"), &[]);
        until("the edge is ready", || {
            get(self.site.edge_ops, "/ready").filter(|page| page.contains("200"))
        });
        gateway
    }

    /// Connects; returns both ends and the core that forwards the flow.
    fn connect(&self) -> (TcpStream, TcpStream, String) {
        let (mut device, mut server) = self.site.connect();
        pass(&mut device, &mut server, b"a message");
        let source = device.local_addr().unwrap();
        let flows: Vec<FlowState> = self.site.order("edge", &Request::Flows);
        let flow = flows.into_iter().find(|flow| flow.source == Some(source));
        (device, server, flow.unwrap().core.unwrap())
    }

    fn core(&self, id: &str) -> CoreState {
        let status: Status = self.site.order("edge", &Request::Status);
        let mut cores = status.cores.into_iter();
        cores.find(|core| core.id == id).unwrap()
    }

    fn is_away(&self, id: &str) -> bool {
        self.core(id).away_s.is_some()
    }
}

fn is_reset(device: &mut TcpStream) {
    let error = device.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

// Mutations: a core that is unreachable stays the first choice; the priorities the other way round.
#[test]
#[ignore = "ci: real processes"]
fn when_a_core_is_killed_new_flows_go_to_the_next_at_once_and_return_later() {
    let two = Two::new();
    let core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let (mut old, _server, core_id) = two.connect();
    assert_eq!(core_id, "core");
    drop(core);
    for _ in 0..5 {
        let (_device, _server, core_id) = two.connect();
        assert_eq!(core_id, "core-2");
    }
    assert!(two.is_away("core"));
    until("the metrics name the core that answers", || {
        let page = get(two.site.edge_ops, "/metrics").unwrap();
        page.contains("ward_core_up{core=\"core-2\"} 1")
            .then_some(())
    });
    // Its server's connection belonged to the process that has ended.
    is_reset(&mut old);
    until("the flow was given up because another core answers", || {
        let page = get(two.site.edge_ops, "/metrics").unwrap();
        page.contains("ward_flows_not_resumed_total{reason=\"CORE_AWAY\"}")
            .then_some(())
    });
    let _core = two.start("core");
    until_at_most(CORE_RETURN_TIME + TIMEOUT, "the first core is used", || {
        (two.connect().2 == "core").then_some(())
    });
}

/// Devices that connect for each message, while the cores are killed and started in turn.
#[test]
#[ignore = "ci: real processes"]
fn a_connection_during_a_core_crash_loses_at_most_the_bytes_in_flight() {
    let two = Two::new();
    let mut core = two.start("core");
    let mut second = two.start("core-2");
    let _edge = two.start_edge();
    let knocking = Knocking::start(two.site.route, &two.site.server);
    knocking.serve_more(20);
    drop(core);
    knocking.serve_more(20);
    core = two.start("core");
    until("the edge has heard of it", || {
        (!two.is_away("core")).then_some(())
    });
    drop(second);
    knocking.serve_more(20);
    second = two.start("core-2");
    // Three devices, and two cores that were killed under them.
    let lost = knocking.end();
    assert!(lost.len() <= 3 * 2, "{lost:?}");
    drop((core, second));
}

// Mutation: a drain that is mistaken for a lost path.
#[test]
#[ignore = "ci: real processes"]
fn a_core_that_drains_keeps_its_flows_and_gets_no_others() {
    let two = Two::new();
    let _core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let (mut device, mut server, core_id) = two.connect();
    assert_eq!(core_id, "core");
    let left: usize = two.site.order("core", &Request::Drain { within_s: 0 });
    assert_eq!(left, 1);
    let (_device, _server, core_id) = two.connect();
    assert_eq!(core_id, "core-2");
    pass(&mut device, &mut server, b"still here");
    assert_eq!((two.core("core").flows, two.core("core-2").flows), (1, 1));
}

#[test]
#[ignore = "ci: real processes"]
fn without_any_core_devices_are_reset_and_served_again_by_the_first_that_is_there() {
    let two = Two::new();
    let core = two.start("core");
    let second = two.start("core-2");
    let _edge = two.start_edge();
    drop((two.connect(), core, second));
    two.site.refused();
    let _second = two.start("core-2");
    let (_device, _server, core_id) = two.connect();
    assert_eq!(core_id, "core-2");
}

// The timeout and the place that each core gets are tested with `CoreSelector`.
#[test]
#[ignore = "ci: real processes"]
fn a_core_that_accepts_and_never_answers_is_waited_for_once() {
    let two = Two::new();
    // The kernel takes them.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    two.lead_to(silent.local_addr().unwrap(), two.second);
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let (_device, _server, core_id) = two.connect();
    assert_eq!(core_id, "core-2");
    until("it is known", || two.is_away("core").then_some(()));
    assert_eq!(two.connect().2, "core-2");
}

/// One core has lost its way to the server.
// Mutation: what the device has sent is lost with each refusal.
#[test]
#[ignore = "ci: real processes"]
fn a_flow_that_one_core_cannot_carry_goes_to_the_next() {
    let two = Two::new();
    let upstream = two.site.server.local_addr().unwrap().to_string();
    two.site.edit("core", &upstream, &nobody().to_string());
    let _core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    // It waits for the server to speak first.
    let (mut device, mut server) = two.site.connect();
    pass(&mut server, &mut device, b"hello");
    // Now that it is known, nothing that is sent at once is lost either.
    for _ in 0..20 {
        assert_eq!(two.connect().2, "core-2");
    }
    assert!(!two.is_away("core"));
}

// Mutation: a core that ends a fresh tunnel without an answer is as good as any.
#[test]
#[ignore = "ci: real processes"]
fn a_core_that_does_not_take_the_device_s_certificate_costs_one_connection() {
    let two = Two::new();
    two.site.distrust("core");
    let _core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let speaks_at_once = || {
        let mut device = TcpStream::connect(two.site.route).unwrap();
        device.set_read_timeout(Some(TIMEOUT)).unwrap();
        device.write_all(b"it is on its way already").unwrap();
        device
    };
    is_reset(&mut speaks_at_once());
    for _ in 0..3 {
        let mut device = speaks_at_once();
        let mut server = accept(&two.site.server);
        pass(&mut server, &mut device, b"an answer");
    }
}

// Mutation: an answer of another core is checked for only after an attempt that began before has
// failed.
#[test]
#[ignore = "ci: real processes"]
fn after_a_network_failure_of_the_edge_a_flow_resumes_whichever_core_returns_first() {
    // Where a try begins between the two, it fails and the flow is reset, rightly: then once more.
    assert!((0..5).any(|_| continues_after_a_pause()));
}

fn continues_after_a_pause() -> bool {
    let two = Two::new();
    let [first, second] = [two.site.tunnel, two.second].map(|core| {
        let relay = Relay::start();
        (relay.handle().relay_to(core), relay)
    });
    two.lead_to(first.0, second.0);
    let first = first.1;
    let second = second.1;
    let _core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let (mut device, mut server, core_id) = two.connect();
    assert_eq!(core_id, "core");
    first.fall_silent();
    second.fall_silent();
    first.reset();
    until("both are missed", || two.is_away("core-2").then_some(()));
    second.forget();
    let mut tries = first.connections();
    let before = until("the other core is back", || {
        let before = std::mem::replace(&mut tries, first.connections());
        (!two.is_away("core-2")).then_some(before)
    });
    first.forget();
    if first.connections() != before {
        return false;
    }
    pass(&mut device, &mut server, b"after the pause");
    true
}

#[test]
#[ignore = "ci: real processes"]
fn a_server_reaches_the_device_through_either_core() {
    let two = Two::new();
    let device = TcpListener::bind("127.0.0.1:0").unwrap();
    let listeners = ["core", "core-2"].map(|id| {
        let listen = nobody();
        let config = two.site.config(id);
        let text = std::fs::read_to_string(&config).unwrap();
        let reverse = format!(
            "[[reverse_listener]]\ndevice = \"mon-1\"\nprotocol = \"tcp\"\n\
             listen = \"{listen}\"\nservice = \"back\"\n"
        );
        std::fs::write(config, text + &reverse).unwrap();
        listen
    });
    let config = two.site.config("edge");
    let text = std::fs::read_to_string(&config).unwrap();
    let reverse = format!(
        "[[reverse_route]]\ndevice = \"mon-1\"\nprotocol = \"tcp\"\ntarget = \"{}\"\n\
         service = \"back\"\n",
        device.local_addr().unwrap()
    );
    std::fs::write(config, text + &reverse).unwrap();
    let core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    for listener in listeners {
        let mut server = TcpStream::connect(listener).unwrap();
        pass(&mut server, &mut accept(&device), b"an image");
    }
    drop(core);
    let mut server = TcpStream::connect(listeners[1]).unwrap();
    pass(&mut server, &mut accept(&device), b"another");
}

#[test]
#[ignore = "ci: real processes"]
fn cores_come_and_go_by_a_reload() {
    let two = Two::new();
    let _core = two.start("core");
    let _second = two.start("core-2");
    let _edge = two.start_edge();
    let (mut device, mut server, ..) = two.connect();
    let second = two.second;
    let second_entry = format!("[[core]]\nid = \"core-2\"\naddress = \"{second}\"\npriority = 2\n");
    two.site.edit("edge", &second_entry, "");
    let removed = format!("- core core-2: address {second}");
    assert_eq!(two.site.reload("edge"), [removed]);
    until("nothing is said of it any more", || {
        let page = get(two.site.edge_ops, "/metrics")?;
        page.contains("ward_core_up{core=\"core-2\"} NaN")
            .then_some(())
    });
    two.lead_to(two.site.tunnel, second);
    let added = format!("+ core core-2: address {second}");
    assert_eq!(two.site.reload("edge"), [added]);
    pass(&mut device, &mut server, b"all the time");
}
