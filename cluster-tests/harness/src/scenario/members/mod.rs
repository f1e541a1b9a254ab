//! Thousands of members of edge groups at one node, a tenth of them off: what an order, a route
//! edit, idling and a cold start cost.

mod fleet;
mod simulated;

use std::path::Path;
use std::time::Duration;

pub use fleet::REAL_MEMBERS;
use kms_client::model::{ContainLevel, ContainOrder, RouteChanges};
use routes::Route;
use tokio::runtime::Runtime;

use self::fleet::Fleet;
use crate::process::{usage, wait};

#[derive(Clone, Copy)]
pub struct Size {
    /// At least ten.
    pub members: usize,
    /// Orders, and as many route edits; at most one for each member that is on.
    pub rounds: usize,
    /// For how long the idle node is measured.
    pub idle: Duration,
}

#[derive(Debug)]
pub struct Report {
    /// The members that are on.
    pub running: usize,
    /// From the call until the order is complete.
    pub orders: Series,
    /// From the call until the route is listed as in force.
    pub route_edits: Series,
    /// The idle node's share of one core.
    pub idle_cores: f64,
    pub resident_bytes: u64,
    /// From the start of the node until all members have a lease and their tables.
    pub node_start: Duration,
    /// The same from the start of all members at once.
    pub members_start: Duration,
}

#[derive(Debug)]
pub struct Series {
    /// All that the Raft log grew by meanwhile, divided by the number of changes.
    pub entries_each: f64,
    /// The shortest first.
    pub times: Vec<Duration>,
}

/// # Panics
/// When a process does not start, or a change does not come into force.
pub fn run(ward: &Path, dir: &Path, size: Size) -> Report {
    sys::harden::raise_open_files().expect("the limit of open files");
    let runtime = Runtime::new().expect("a runtime");
    let mut fleet = Fleet::start(runtime.handle(), ward, dir, size.members);
    let running = size.members - size.members / 10;
    fleet.switch_off();
    let members_start = fleet.switch_on(running);

    let node = fleet.cluster.pid(1).expect("it runs");
    let before = usage::cpu_time(&[node]);
    let begun = sys::clock::monotonic();
    std::thread::sleep(size.idle);
    let used = usage::cpu_time(&[node]).saturating_sub(before);
    let idle_cores = used.div_duration_f64(begun.elapsed());
    let resident_bytes = usage::resident_bytes(node).expect("it runs");

    let routes = &fleet.routes[..size.rounds.min(running)];
    let route_edits = measure(&fleet, routes, edit);
    let orders = measure(&fleet, routes, contain);
    Report {
        running,
        orders,
        route_edits,
        idle_cores,
        resident_bytes,
        node_start: fleet.restart_node(),
        members_start,
    }
}

fn measure(fleet: &Fleet, routes: &[Route], change: fn(&Fleet, &Route)) -> Series {
    let log_index = || {
        let index = fleet.cluster.metric(1, "ward_raft_last_log_index");
        index.expect("the node's metrics")
    };
    let before = log_index();
    let timed = |route: &Route| {
        let begun = sys::clock::monotonic();
        change(fleet, route);
        begun.elapsed()
    };
    let mut times: Vec<_> = routes.iter().map(timed).collect();
    times.sort();
    // Members that a change does not concern would write after it is in force.
    let mut last = log_index();
    wait::until("the log stops growing", || {
        std::thread::sleep(QUIET_TIME);
        let earlier = std::mem::replace(&mut last, log_index());
        (last <= earlier).then_some(())
    });
    Series {
        entries_each: (last - before) / routes.len() as f64,
        times,
    }
}

fn edit(fleet: &Fleet, route: &Route) {
    let edited = Route {
        tcp_user_timeout_seconds: Some(600),
        ..route.clone()
    };
    fleet.change(&RouteChanges {
        routes: vec![edited],
        ..RouteChanges::default()
    });
    fleet.wait_in_force(Some(&route.device));
}

fn contain(fleet: &Fleet, route: &Route) {
    let operator = &fleet.operator;
    let device = route.device.as_str();
    let order = ContainOrder::of(ContainLevel::Isolate);
    let report = fleet
        .runtime
        .block_on(operator.contain_device(device, &order));
    if report.expect("the operator may").is_complete() {
        return;
    }
    wait::until("the order is complete", || {
        let report = operator.describe_containment(device, Duration::from_secs(1));
        fleet
            .runtime
            .block_on(report)
            .ok()?
            .is_complete()
            .then_some(())
    });
}

const QUIET_TIME: Duration = Duration::from_millis(200);
