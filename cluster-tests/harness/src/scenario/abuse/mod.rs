//! Abuse of a gateway's ports while a device sends messages: its answer times before, during and
//! after each attack.
//!
//! ```text
//!  mon-1, which sends ───▶ ┌──────┐   ┌──────┐
//!  a newcomer ───────────▶ │ edge │══▶│ core │──▶ server
//!  a hostile device ─────▶ └──────┘   └──────┘
//!  an unauthenticated client ────────────▲
//! ```
//!
//! mon-1 has tunnels already, whose handshakes were made before. So in each phase another device
//! connects for the first time.
//!
//! All of them share this machine, so that some of a delay is the attacker's own work.

mod attackers;
mod probe_client;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use std::{fmt, thread};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::runtime::Runtime;

pub use self::attackers::Attack;
use self::attackers::Targets;
use self::probe_client::ProbeClient;
use crate::peers::echo::Echo;
use crate::peers::hl7::{AckServer, exchange, message};
use crate::process::ports::free_address;
use crate::process::usage::resident_bytes;
use crate::process::wait;
use crate::site::Site;
use crate::site::settings::{self, RESULTS};
pub use probe_client::ClientStats;

#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Connections that are held, or are made at a time in floods a hundredth of.
    pub clients: usize,
    /// The shortest duration of each attack.
    pub time: Duration,
}

/// One attack, or a time of quiet.
#[derive(Debug)]
pub struct Phase {
    /// `None` for the quiet before and after.
    pub attack: Option<Attack>,
    /// Connections that the attackers made.
    pub connections: usize,
    pub persistent: ClientStats,
    /// Its messages that each have a connection of their own.
    pub new: ClientStats,
    /// How long the first message of a new device took during the attack, when it was answered.
    pub newcomer: Option<Duration>,
    /// The most that edge and core had resident, in bytes.
    pub resident: [u64; 2],
    /// Connections that a gateway could not accept, as its own figures have it.
    pub not_accepted: usize,
    /// From the end of the attack until a new connection was served.
    pub recovered_after: Duration,
}

/// What a phase needs. The runtime is dropped last: the others have tasks on it.
struct Setup {
    size: Size,
    site: Site,
    targets: Targets,
    probe: ProbeClient,
    /// The ports of devices that have not connected yet.
    newcomers: Vec<SocketAddr>,
    _echo: Echo,
    runtime: Runtime,
}

/// Runs it.
///
/// # Panics
/// When the site does not start, or the device is not served again.
pub fn run(ward: &Path, dir: &Path, size: Size) -> Vec<Phase> {
    raise_descriptors();
    let mut stage = Setup::start(ward, dir, size);
    let mut phases = Vec::from_iter(stage.phase(None));
    for attack in Attack::ALL {
        phases.extend(stage.phase(Some(attack)));
    }
    phases.extend(stage.phase(None));
    stage.probe.stop();
    stage.site.stop();
    phases
}

impl Setup {
    fn start(ward: &Path, dir: &Path, size: Size) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let server = AckServer::start();
        let echo = Echo::start(runtime.handle());
        let mut site = Site::with_elections(runtime.handle(), ward, dir);
        // One for each attack, and for the quiet before and after.
        let newcomers = (0..Attack::ALL.len() + 2).map(|number| format!("new-{number}"));
        let newcomers: Vec<String> = newcomers.collect();
        let mut devices = vec!["mon-1"];
        devices.extend(newcomers.iter().map(String::as_str));
        let tunnel = free_address();
        let core = [
            settings::tunnel(tunnel),
            RESULTS.service(server.address, &devices),
            ATTACKED.service(echo.address, &["pump-9"]),
        ];
        site.start_gateway(CORE, "core", &core.concat());
        let mut edge = String::new();
        let mut route = |device, service: settings::Service<'_>| {
            let listen = free_address();
            site.enroll(device, EDGE, None);
            edge += &service.route(device, listen, (tunnel, CORE));
            listen
        };
        let device = route("pump-9", ATTACKED);
        let mut ports: Vec<_> = devices.iter().map(|it| route(it, RESULTS)).collect();
        site.start_gateway(EDGE, "edge", &edge);
        for device in &devices {
            site.device_identity(EDGE, device);
        }
        let targets = Targets {
            device,
            tunnel,
            gateways: [EDGE, CORE].map(|name| site.pid(name)),
            anonymous_tls: attackers::anonymous_tls(&site.operator()),
        };
        Self {
            size,
            site,
            targets,
            probe: ProbeClient::start(ports.remove(0)),
            newcomers: ports,
            _echo: echo,
            runtime,
        }
    }

    /// `None` where an attack is not possible.
    fn phase(&mut self, attack: Option<Attack>) -> Option<Phase> {
        let before = self.not_accepted();
        let attackers = match attack {
            Some(attack) => {
                let clients = self.size.clients;
                Some(attackers::start(
                    &self.runtime,
                    &self.targets,
                    attack,
                    clients,
                )?)
            }
            None => None,
        };
        let half = self.size.time / 2;
        let first = self.resident_within(half);
        // The attack is at full strength.
        let port = self.newcomers.pop().expect("one for each phase");
        let newcomer = thread::spawn(move || {
            let begun = sys::clock::monotonic();
            // As devices do, it tries again.
            wait::within(NEWCOMER_TIMEOUT, || {
                let answered = exchange(port, &message("M1", "DOE^JANE"));
                answered.is_ok().then(|| begun.elapsed())
            })
        });
        let second = self.resident_within(half);
        let newcomer = newcomer.join().expect("the device does not panic");
        // On a slow machine it lasts until there is enough to judge by.
        let is_short = attack == Some(Attack::Descriptors);
        if let Some(attackers) = &attackers {
            wait::within(wait::DEADLINE, || {
                (attackers.made() > CONNECTIONS_MIN).then_some(())
            });
        }
        self.probe.wait_answered(SERVED_MIN, is_short);
        let ended = sys::clock::monotonic();
        let connections = attackers.map_or(0, |attackers| attackers.stop(&self.runtime));
        let back = self.probe.served_after(ended);
        if is_short {
            self.wait_until_backlogs_are_empty();
            // An exchange that began during the shortage must not count for the next phase.
            self.probe.served_after(sys::clock::monotonic());
        }
        let [persistent, new] = self.probe.take_stats(ended);
        Some(Phase {
            attack,
            connections,
            persistent,
            new,
            newcomer,
            resident: [0, 1].map(|gateway| first[gateway].max(second[gateway])),
            not_accepted: self.not_accepted() - before,
            recovered_after: back.duration_since(ended),
        })
    }

    /// Waits until the attackers' closed connections are gone from both gateways. They wait in the
    /// backlog of their listener, and each takes a descriptor once it is accepted.
    fn wait_until_backlogs_are_empty(&self) {
        // A backlog is accepted in order, so this connection is served after all of theirs.
        wait::until("the attacked port serves again", || {
            exchange(self.targets.device, &message("M1", "DOE^JANE")).ok()
        });

        for gateway in [EDGE, CORE] {
            wait::until("only the device's connections are open", || {
                // The space excludes the metrics whose names begin with this one.
                let open = self.site.metric(gateway, "ward_flows ")?;
                (open <= PROBE_CONNECTIONS).then_some(())
            });
        }
    }

    /// The largest resident memory of each gateway in this time.
    fn resident_within(&self, time: Duration) -> [u64; 2] {
        let mut resident = [0; 2];
        wait::within(time, || {
            for (most, pid) in resident.iter_mut().zip(self.targets.gateways) {
                *most = resident_bytes(pid).unwrap_or_default().max(*most);
            }
            None::<()>
        });
        resident
    }

    /// Of both gateways, once they answer.
    fn not_accepted(&self) -> usize {
        let counts = [EDGE, CORE].map(|name| {
            wait::until("the metrics of a gateway", || {
                self.site.metric(name, "ward_accept_failures_total")
            })
        });
        counts.iter().sum::<f64>() as usize
    }
}

impl Phase {
    /// Asserts the promised service.
    ///
    /// # Panics
    /// When a device was affected, or the attack had no effect to withstand.
    pub fn check(&self) {
        // Without descriptors no new connection can be accepted; existing ones work.
        let is_short = self.attack == Some(Attack::Descriptors);
        assert!(!is_short || self.not_accepted > 0, "no shortage: {self}");
        assert!(
            self.attack.is_none() || self.connections > CONNECTIONS_MIN,
            "{self}"
        );
        let served = [Some(&self.persistent), (!is_short).then_some(&self.new)];
        for fared in served.into_iter().flatten() {
            assert_eq!(fared.failed, 0, "a message has no answer: {self}");
            assert!(
                fared.answered_during_attack >= SERVED_MIN,
                "hardly served: {self}"
            );
        }
        let is_let_in = is_short || self.newcomer.is_some();
        assert!(is_let_in, "a newcomer is kept out: {self}");
    }
}

/// Lets this process, and the gateways that it starts, have as many descriptors as they may: root
/// may always have more.
fn raise_descriptors() {
    let most = getrlimit(Resource::Nofile).maximum;
    let limits = [Some(DESCRIPTORS), most];
    let raised = limits.map(|limit| Rlimit {
        current: limit,
        maximum: limit.max(most),
    });
    // Who cannot have more attacks with less.
    let _is_raised = raised
        .into_iter()
        .any(|limit| setrlimit(Resource::Nofile, limit).is_ok());
}

/// The heading of a table of phases.
pub const HEADING: &str = "\
attack               connections  same: failed   p50   p99   max ms  new: failed   p50   p99   max ms  newcomer ms  edge  core MiB  back ms";

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self
            .attack
            .map_or("quiet".into(), |attack| format!("{attack:?}"));
        let [edge, core] = self.resident.map(|bytes| bytes >> 20);
        let newcomer = self.newcomer.map(|took| took.as_millis().to_string());
        write!(
            out,
            "{name:<20} {:>11}  {}     {}     {:>11} {edge:>5} {core:>5}     {:>7}",
            self.connections,
            self.persistent,
            self.new,
            newcomer.as_deref().unwrap_or("refused"),
            self.recovered_after.as_millis()
        )?;
        match self.not_accepted {
            0 => Ok(()),
            count => write!(out, "  {count} not accepted"),
        }
    }
}

/// The service of the attacking device.
const ATTACKED: settings::Service<'_> = settings::Service {
    name: "wild",
    protocol: "hl7",
};

const CORE: &str = "core-1";
const EDGE: &str = "edge-1";
const DESCRIPTORS: u64 = 100_000;
/// The device that sends has one persistent connection, and one for its current message.
const PROBE_CONNECTIONS: f64 = 2.0;
/// Messages of each kind that are answered during any attack.
const SERVED_MIN: usize = 20;
/// How long a new device retries.
const NEWCOMER_TIMEOUT: Duration = Duration::from_secs(15);
/// With no more connections than these, an attack shows nothing.
const CONNECTIONS_MIN: usize = 100;
