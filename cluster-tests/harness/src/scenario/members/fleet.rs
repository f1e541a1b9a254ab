//! One node, a core gateway and the members, each a group with one device and one route.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use kms_client::Client;
use kms_client::join::join;
use kms_client::model::{GatewayHealth, RouteChanges};
use net::identity::IdentityDir;
use routes::{Route, Service as ClusterService};
use tokio::runtime::Handle;

use super::simulated::Member;
use crate::cluster::{Cluster, FaultSupport, Plan};
use crate::process::ports::free_address;
use crate::process::service::{Running, Service};
use crate::process::tool::path_text;
use crate::process::{files, wait};
use crate::site::{settings, source_address};

/// The members with the first numbers are processes.
pub const REAL_MEMBERS: usize = 3;

/// Dropping it ends every process and task.
pub(super) struct Fleet {
    simulated: Vec<Member>,
    real: Vec<Running>,
    _core: Running,
    pub(super) cluster: Cluster,
    pub(super) operator: Client,
    pub(super) runtime: Handle,
    /// By the members' numbers.
    pub(super) routes: Vec<Route>,
}

impl Fleet {
    /// Enrols and starts all, and waits until every route is in force.
    pub(super) fn start(runtime: &Handle, ward: &Path, root: &Path, members: usize) -> Self {
        let plan = Plan {
            ward: ward.to_owned(),
            root: root.to_owned(),
            nodes: 1,
            fault_support: FaultSupport::default(),
        };
        let cluster = Cluster::start(runtime, &plan).expect("it needs no fault support");
        let tunnel = free_address();
        enroll(&cluster, "core", "core", &[], &settings::tunnel(tunnel));
        let mut core = gateway(&cluster, "core").start();
        core.wait_ready();
        let cores = format!("[[core]]\nid = 'core'\naddress = '{tunnel}'\n");
        for number in 0..REAL_MEMBERS {
            let id = id(number);
            let group = group(number);
            enroll(&cluster, &id, "edge", &["--group", &group], &cores);
        }
        let service = ClusterService::new("lab", "hl7", &free_address().to_string());
        let unused = free_address();
        let route = |number: usize| {
            let source = source_address(number);
            let listen = if number < REAL_MEMBERS {
                free_address()
            } else {
                SocketAddr::from((source, unused.port()))
            };
            let device = format!("mon-{number}");
            let from = vec![source.to_string()];
            Route::new(&device, &service, &group(number), listen, from)
        };
        let mut fleet = Self {
            simulated: Vec::new(),
            real: Vec::new(),
            _core: core,
            operator: cluster.client(1, wait::DEADLINE),
            cluster,
            runtime: runtime.clone(),
            routes: (0..members).map(route).collect(),
        };
        let numbers = stream::iter(REAL_MEMBERS..members);
        let joins = numbers.for_each_concurrent(JOINS_MAX, |it| Box::pin(fleet.join(it)));
        runtime.block_on(joins);
        fleet.switch_on(members);
        for (at, routes) in fleet.routes.chunks(500).enumerate() {
            fleet.change(&RouteChanges {
                routes: routes.to_vec(),
                services: Vec::from_iter((at == 0).then(|| service.clone())),
                ..RouteChanges::default()
            });
        }
        fleet.wait_in_force(None);
        fleet
    }

    /// Starts so many members at once, and returns how long it takes until all are served.
    pub(super) fn switch_on(&mut self, members: usize) -> Duration {
        let begun = sys::clock::monotonic();
        let real = (0..REAL_MEMBERS).map(|it| gateway(&self.cluster, &id(it)).start());
        self.real = real.collect();
        let start = |number: usize| {
            let _inside = self.runtime.enter();
            Member::start(&self.home(number), source_address(number))
        };
        self.simulated = (REAL_MEMBERS..members).map(start).collect();
        for real in &mut self.real {
            real.wait_ready();
        }
        self.wait_served(begun)
    }

    pub(super) fn switch_off(&mut self) {
        self.simulated.clear();
        self.real.clear();
    }

    /// Kills and starts the node, and returns how long it takes until all members are served.
    pub(super) fn restart_node(&mut self) -> Duration {
        self.cluster.kill(1);
        self.simulated.iter().for_each(Member::forget_node);
        let begun = sys::clock::monotonic();
        self.cluster.restart(1);
        self.wait_served(begun)
    }

    pub(super) fn change(&self, changes: &RouteChanges) {
        let changed = self.runtime.block_on(self.operator.change_routes(changes));
        changed.expect("the routes are valid");
    }

    /// Waits until all routes, or those of one device, are in force.
    pub(super) fn wait_in_force(&self, device: Option<&str>) {
        wait::until_at_most(WAIT_MAX, "routes are in force", || {
            let list = self.runtime.block_on(self.operator.list_routes(device));
            let routes = list.ok()?.routes;
            let are_in_force = routes.iter().all(|(_, status)| status.is_in_force());
            (are_in_force && !routes.is_empty()).then_some(())
        });
    }

    fn wait_served(&self, begun: Instant) -> Duration {
        wait::until_at_most(WAIT_MAX, "the simulated members are served", || {
            self.simulated.iter().all(Member::is_served).then_some(())
        });
        let real: Vec<String> = (0..REAL_MEMBERS).map(id).collect();
        wait::until("the real members have a new lease", || {
            let elapsed = begun.elapsed();
            let is_served = |health: &&GatewayHealth| {
                health.last_contact < elapsed && real.contains(&health.gateway_id)
            };
            let report = self.runtime.block_on(self.operator.cluster_report()).ok()?;
            (report.gateways.iter().filter(is_served).count() == REAL_MEMBERS).then_some(())
        });
        begun.elapsed()
    }

    /// Enrols a simulated member, as `ward token create` and `ward enroll` do.
    async fn join(&self, number: usize) {
        let id = id(number);
        let group = group(number);
        let created = self.operator.create_member_token(&id, &group, WAIT_MAX);
        let token = created.await.expect("a token").token;
        files::create_private_folder(&self.home(number));
        let dir = IdentityDir::new(self.home(number));
        let request = dir.create_csr().expect("a key");
        let address = self.cluster.listen(1).join.to_string();
        // A node limits the rate of joins.
        let joined = wait::until_async("a member joins", async || {
            match Box::pin(join(&address, &token, &request, None)).await {
                Err(error) if error.reason().may_pass() => None,
                joined => Some(joined.expect("the token is valid")),
            }
        });
        joined.await.store(&dir).expect("its folder");
    }

    fn home(&self, number: usize) -> PathBuf {
        self.cluster.root().join(id(number))
    }
}

fn enroll(cluster: &Cluster, id: &str, role: &str, token_options: &[&str], rest: &str) {
    let home = cluster.root().join(id);
    files::create_private_folder(&home);
    let config = home.join("gateway.toml");
    let home = path_text(&home);
    let settings = settings::gateway(&home, id, role, free_address(), rest);
    fs::write(config, settings).expect("a file");
    let invited = [&["--role", role, "--id", id][..], token_options].concat();
    cluster
        .tool
        .enroll(&invited, &["--role", role, "--out", &home]);
}

fn gateway(cluster: &Cluster, id: &str) -> Service {
    let config = path_text(&cluster.root().join(id).join("gateway.toml"));
    let arguments = ["gateway", "--config", &config, "--one-machine"];
    Service {
        name: id.to_owned(),
        program: cluster.tool.program.clone(),
        arguments: arguments.map(String::from).into(),
        environment: Vec::new(),
        folder: cluster.root().to_owned(),
    }
}

fn id(number: usize) -> String {
    format!("box-{number}")
}

fn group(number: usize) -> String {
    format!("bed-{number}")
}

const JOINS_MAX: usize = 4;
/// Far beyond the goals, so that a slow run still has figures.
const WAIT_MAX: Duration = Duration::from_secs(300);
