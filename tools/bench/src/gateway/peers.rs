//! The pairs under load: two without encryption, stunnel, haproxy, nginx stream, spiped, and Ward.

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{fs, io};

use rustix::process::Pid;

use cluster_harness::peers::authority::{Authority, CertificateExpiry};
use cluster_harness::process::ports::{free_address, free_addresses};
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};

use super::archive;

/// Who can be put under load.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Peer {
    /// haproxy as a plain TCP relay, splicing.
    Splice,
    /// `bin/minimal_relay.rs`: Ward's connections and system calls, and nothing else.
    Minimal,
    /// stunnel.
    Stunnel,
    /// haproxy with TLS.
    Haproxy,
    /// nginx's stream module.
    Nginx,
    /// spiped, whose ends share a key.
    Spiped,
    /// Ward without an archive.
    Ward,
    /// The same with the hybrid key exchange. All others have X25519, as Debian's OpenSSL has.
    WardHybrid,
    /// Ward as installed: with its archive, which observes what was forwarded.
    WardObserve,
    /// Ward whose archive has a request on disk before the device receives the answer.
    WardDurable,
}

impl Peer {
    /// Those that are measured unless others are named. spiped has no certificates, and takes
    /// minutes for many connections.
    pub const DEFAULT: [Self; 9] = [
        Self::WardObserve,
        Self::Splice,
        Self::Minimal,
        Self::Stunnel,
        Self::Haproxy,
        Self::Nginx,
        Self::Ward,
        Self::WardHybrid,
        Self::WardDurable,
    ];

    /// What the table calls it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Splice => "no encryption",
            Self::Minimal => "minimal relay",
            Self::Stunnel => "stunnel",
            Self::Haproxy => "haproxy",
            Self::Nginx => "nginx",
            Self::Spiped => "spiped",
            Self::Ward => "Ward, archive off",
            Self::WardHybrid => "Ward, archive off, hybrid",
            Self::WardObserve => "Ward as installed",
            Self::WardDurable => "Ward, durable",
        }
    }

    /// Whether its two halves speak TLS with each other.
    pub fn has_tls(self) -> bool {
        match self {
            Self::Splice | Self::Minimal | Self::Spiped => false,
            Self::Stunnel
            | Self::Haproxy
            | Self::Nginx
            | Self::Ward
            | Self::WardHybrid
            | Self::WardObserve
            | Self::WardDurable => true,
        }
    }

    /// Whether it is Ward, with any archive.
    pub fn is_ward(self) -> bool {
        matches!(
            self,
            Self::Ward | Self::WardHybrid | Self::WardObserve | Self::WardDurable
        )
    }

    /// Whether it is Ward with an archive.
    pub fn has_archive(self) -> bool {
        matches!(self, Self::WardObserve | Self::WardDurable)
    }

    /// Whether Ward's goals are ratios to it.
    pub fn is_other_tls_proxy(self) -> bool {
        matches!(self, Self::Stunnel | Self::Haproxy | Self::Nginx)
    }

    /// Whether what it needs is installed.
    pub fn installed(self) -> bool {
        let program = match self {
            Self::Splice | Self::Haproxy => "haproxy",
            Self::Stunnel => "stunnel",
            // Debian has it in a separate package: libnginx-mod-stream.
            Self::Nginx if !Path::new(NGINX_STREAM).exists() => return false,
            Self::Nginx => "nginx",
            Self::Spiped => "spiped",
            Self::Minimal
            | Self::Ward
            | Self::WardHybrid
            | Self::WardObserve
            | Self::WardDurable => return true,
        };
        ["/usr/sbin", "/usr/bin", "/usr/local/sbin", "/usr/local/bin"]
            .iter()
            .any(|folder| Path::new(folder).join(program).exists())
    }
}

const DEVICE: &str = "mon-1";

/// Longer than the archive's jobs pause.
const IDLE_INTERVAL: Duration = Duration::from_millis(1_200);

/// The key exchange of all pairs, for programs without an option for it, such as haproxy's client
/// side. Without this the settings of the machine decide: with P-384 first, a handshake costs
/// several times as much.
const OPENSSL_CONF: &str = "openssl_conf = all\n[all]\nssl_conf = ssl\n[ssl]\n\
                            system_default = defaults\n[defaults]\nGroups = X25519\n";

/// A socket for each worker, and Ward's backlog.
const NGINX_LISTEN: &str = "reuseport backlog=4096";

const NGINX_STREAM: &str = "/usr/lib/nginx/modules/ngx_stream_module.so";

/// A running pair: plaintext in at `address`, mutual TLS 1.3 in between, plaintext out.
pub struct Pair {
    pub address: SocketAddr,
    /// The same, and those of further devices where the product has devices.
    pub addresses: Vec<SocketAddr>,
    /// That of an imaging device, where the product has devices.
    pub scanner: SocketAddr,
    running: Running,
}

enum Running {
    Processes(Vec<Child>),
    Ward(Box<Stack>),
    Stopped,
}

impl Pair {
    /// Starts a pair in front of `upstream`, with its files under `dir`. Only Ward uses `protocol`,
    /// for its first device.
    ///
    /// # Errors
    /// When a program cannot be started or a file not written.
    pub fn start(
        peer: Peer,
        ward: &Path,
        dir: &Path,
        (protocol, upstream): (&str, SocketAddr),
    ) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let [edge, core] = free_addresses();
        let pki = Pki::create(dir)?;
        let children = match peer {
            Peer::Splice => vec![
                haproxy(dir, "edge", &haproxy_relay(edge, core))?,
                haproxy(dir, "core", &haproxy_relay(core, upstream))?,
            ],
            Peer::Minimal => vec![
                minimal_relay(dir, "edge", edge, core)?,
                minimal_relay(dir, "core", core, upstream)?,
            ],
            Peer::Haproxy => vec![
                haproxy(dir, "edge", &pki.haproxy_edge(edge, core))?,
                haproxy(dir, "core", &pki.haproxy_core(core, upstream))?,
            ],
            Peer::Stunnel => vec![
                stunnel(dir, "edge", &pki.stunnel(true, edge, core))?,
                stunnel(dir, "core", &pki.stunnel(false, core, upstream))?,
            ],
            Peer::Nginx => vec![
                nginx(dir, "edge", &pki.nginx_edge(edge, core))?,
                nginx(dir, "core", &pki.nginx_core(core, upstream))?,
            ],
            Peer::Spiped => {
                let key = dir.join("spiped.key");
                fs::write(&key, [0x5a; 32])?;
                vec![
                    spiped(dir, &key, ["-e", "-s"], edge, core)?,
                    spiped(dir, &key, ["-d", "-s"], core, upstream)?,
                ]
            }
            Peer::Ward | Peer::WardHybrid | Peer::WardObserve | Peer::WardDurable => {
                return Self::start_ward(peer, ward, dir, (protocol, upstream));
            }
        };
        let mut pair = Self {
            address: edge,
            addresses: vec![edge],
            scanner: edge,
            running: Running::Processes(children),
        };
        for listener in [edge, core] {
            wait::until("a peer listens", || {
                pair.expect_alive(dir);
                TcpStream::connect(listener).ok()
            });
        }
        Ok(pair)
    }

    /// Starts Ward or nginx for UDP, with an address for each of so many devices. nginx does not
    /// encrypt it.
    ///
    /// # Errors
    /// When a program cannot be started or a file not written.
    pub fn start_udp(
        peer: Peer,
        ward: &Path,
        dir: &Path,
        (upstream, devices): (SocketAddr, usize),
    ) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let [edge, core] = free_addresses();
        let (addresses, running) = if peer.is_ward() {
            let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
            plan.archive = peer.has_archive();
            let stack = plan.start();
            let run = |line: String| stack.json(&line.split(' ').collect::<Vec<_>>());
            run(format!(
                "service add vitals --protocol udp --upstream {upstream}"
            ));
            let route = |number| {
                let listen = free_address();
                run(format!(
                    "route add mon-{number} --service vitals --listen {listen} --from 127.0.0.1"
                ));
                listen
            };
            let addresses = (1..=devices).map(route).collect();
            (addresses, Running::Ward(Box::new(stack)))
        } else {
            let relay =
                |from, to| format!("listen {from} udp reuseport rcvbuf=4m; proxy_pass {to};");
            let children = vec![
                nginx(dir, "edge", &relay(edge, core))?,
                nginx(dir, "core", &relay(core, upstream))?,
            ];
            // It writes this file when its sockets are bound.
            let has_started = |half| dir.join(format!("nginx-{half}.pid")).exists();
            let have_started = || (has_started("edge") && has_started("core")).then_some(());
            wait::until("nginx listens", have_started);
            (vec![edge; devices], Running::Processes(children))
        };
        Ok(Self {
            address: addresses[0],
            scanner: addresses[0],
            addresses,
            running,
        })
    }

    fn start_ward(
        peer: Peer,
        ward: &Path,
        dir: &Path,
        (protocol, upstream): (&str, SocketAddr),
    ) -> io::Result<Self> {
        let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
        plan.archive = peer.has_archive();
        let devices = [(DEVICE, protocol), ("mon-2", "tcp"), ("mon-3", "tcp")];
        let addresses = devices.map(|(device, protocol)| plan.route(device, protocol, upstream));
        let scanner = plan.route("ct-1", "dicom", upstream);
        let mut stack = plan.start();
        if peer == Peer::WardDurable {
            stack = with_durable_archive(stack)?;
        }
        let running = Running::Ward(Box::new(stack));
        Ok(Self {
            address: addresses[0],
            addresses: addresses.into(),
            scanner,
            running,
        })
    }

    fn expect_alive(&mut self, dir: &Path) {
        let Running::Processes(children) = &mut self.running else {
            return;
        };
        for child in children {
            if let Some(status) = child.try_wait().expect("our own child") {
                let log = fs::read_to_string(dir.join("peers.log")).unwrap_or_default();
                panic!("a peer ended with {status}: {log}");
            }
        }
    }

    /// The CPU time of both halves, once they are idle. An archive hashes a segment up to a second
    /// after it was closed.
    pub fn cpu_time_when_idle(&self) -> Duration {
        let cpu_time = || cluster_harness::process::usage::cpu_time(&self.pids());
        wait::until("the pair is idle", || {
            let before = cpu_time();
            std::thread::sleep(IDLE_INTERVAL);
            (cpu_time() - before < IDLE_INTERVAL / 20).then_some(before)
        })
    }

    /// Stops it. An archive is verified and then removed, so that the loads do not fill the disk.
    ///
    /// # Errors
    /// When the archive is empty or has gaps.
    ///
    /// # Panics
    /// When `ward archive verify` fails.
    pub fn finish(mut self) -> io::Result<()> {
        match std::mem::replace(&mut self.running, Running::Stopped) {
            Running::Ward(stack) => {
                // Only a gateway that has stopped has written all its objects and gaps.
                let plan = stack.stop();
                if plan.archive {
                    let stack = plan.start();
                    let report = stack.json(&["archive", "verify"]);
                    stack.stop();
                    archive::expect_complete(&report)?;
                    fs::remove_dir_all(&plan.dir)?;
                }
            }
            other @ (Running::Processes(_) | Running::Stopped) => self.running = other,
        }
        Ok(())
    }

    /// The processes of both halves; of Ward the two gateways.
    pub fn pids(&self) -> Vec<Pid> {
        match &self.running {
            Running::Processes(children) => children
                .iter()
                .flat_map(|child| {
                    cluster_harness::process::usage::with_descendants(Pid::from_child(child))
                })
                .collect(),
            Running::Ward(stack) => vec![stack.pid("edge"), stack.pid("core")],
            Running::Stopped => Vec::new(),
        }
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        match std::mem::replace(&mut self.running, Running::Stopped) {
            Running::Processes(children) => {
                for mut child in children {
                    for pid in
                        cluster_harness::process::usage::with_descendants(Pid::from_child(&child))
                    {
                        cluster_harness::process::service::signal(
                            pid,
                            rustix::process::Signal::KILL,
                        );
                    }
                    child.wait().expect("our own child");
                }
            }
            // A build that is instrumented for profile-guided optimisation writes when it ends.
            Running::Ward(stack) if !std::thread::panicking() => drop(stack.stop()),
            Running::Ward(_) | Running::Stopped => {}
        }
    }
}

/// A CA, and one certificate for each half.
struct Pki {
    dir: PathBuf,
}

impl Pki {
    fn create(dir: &Path) -> io::Result<Self> {
        let authority = Authority::new("bench CA");
        fs::write(dir.join("ca.pem"), &authority.pem)?;
        fs::write(dir.join("openssl.cnf"), OPENSSL_CONF)?;
        for half in ["edge", "core"] {
            let issued = authority.issue(half, CertificateExpiry::Later);
            fs::write(dir.join(format!("{half}.pem")), issued.chain + &issued.key)?;
        }
        Ok(Self {
            dir: dir.to_owned(),
        })
    }

    fn haproxy_edge(&self, listen: SocketAddr, core: SocketAddr) -> String {
        let dir = self.dir.display();
        haproxy_config(
            &format!("bind {listen}"),
            &format!(
                "server core {core} ssl verify required ca-file {dir}/ca.pem crt {dir}/edge.pem \
                 ssl-min-ver TLSv1.3 verifyhost core"
            ),
            "",
        )
    }

    fn haproxy_core(&self, listen: SocketAddr, upstream: SocketAddr) -> String {
        let dir = self.dir.display();
        haproxy_config(
            &format!(
                "bind {listen} ssl crt {dir}/core.pem ca-file {dir}/ca.pem verify required \
                 ssl-min-ver TLSv1.3 curves X25519"
            ),
            &format!("server upstream {upstream}"),
            "",
        )
    }

    fn stunnel(&self, client: bool, accept: SocketAddr, connect: SocketAddr) -> String {
        let dir = self.dir.display();
        let (client, half) = if client {
            ("yes", "edge")
        } else {
            ("no", "core")
        };
        format!(
            "foreground = yes\npid =\ndebug = err\nsocket = l:TCP_NODELAY=1\n\
             socket = r:TCP_NODELAY=1\n[pair]\nclient = {client}\naccept = {accept}\n\
             connect = {connect}\ncert = {dir}/{half}.pem\nCAfile = {dir}/ca.pem\n\
             verifyChain = yes\nsslVersionMin = TLSv1.3\n\
             curves = X25519\n"
        )
    }

    fn nginx_edge(&self, listen: SocketAddr, core: SocketAddr) -> String {
        let dir = self.dir.display();
        format!(
            "listen {listen} {NGINX_LISTEN}; proxy_pass {core}; proxy_ssl on; \
             proxy_ssl_protocols TLSv1.3; proxy_ssl_session_reuse on; \
             proxy_ssl_certificate {dir}/edge.pem; proxy_ssl_certificate_key {dir}/edge.pem; \
             proxy_ssl_trusted_certificate {dir}/ca.pem; proxy_ssl_verify on; proxy_ssl_name core; \
             proxy_ssl_conf_command Groups X25519;"
        )
    }

    fn nginx_core(&self, listen: SocketAddr, upstream: SocketAddr) -> String {
        let dir = self.dir.display();
        format!(
            "listen {listen} ssl {NGINX_LISTEN}; ssl_protocols TLSv1.3; \
             ssl_session_cache shared:sessions:10m; ssl_certificate {dir}/core.pem; \
             ssl_certificate_key {dir}/core.pem; ssl_client_certificate {dir}/ca.pem; \
             ssl_verify_client on; ssl_ecdh_curve X25519; proxy_pass {upstream};"
        )
    }
}

/// Restarts it with the rule that its device's requests are on disk before their answers are
/// forwarded.
fn with_durable_archive(stack: Stack) -> io::Result<Stack> {
    let plan = stack.stop();
    let path = plan.dir.join("core/gateway.toml");
    let rule = format!("\n[[archive.device]]\nid = \"{DEVICE}\"\ndurable = true\n");
    fs::write(&path, fs::read_to_string(&path)? + &rule)?;
    Ok(plan.start())
}

fn haproxy_relay(listen: SocketAddr, target: SocketAddr) -> String {
    haproxy_config(
        &format!("bind {listen}"),
        &format!("server target {target}"),
        "  option splice-auto\n",
    )
}

fn haproxy_config(bind: &str, server: &str, options: &str) -> String {
    format!(
        "global\n  nbthread 2\n  maxconn 9950\n  maxpipes 16\n  tune.bufsize 65536\n\
         defaults\n  mode tcp\n  option tcp-smart-connect\n  timeout connect 5s\n  \
         timeout client 1h\n  timeout server 1h\n{options}frontend pair\n  {bind}\n  \
         default_backend next\nbackend next\n  {server}\n"
    )
}

fn haproxy(dir: &Path, half: &str, config: &str) -> io::Result<Child> {
    let path = dir.join(format!("haproxy-{half}.cfg"));
    fs::write(&path, config)?;
    spawn(
        dir,
        Command::new("/usr/sbin/haproxy")
            .arg("-db")
            .arg("-f")
            .arg(path),
    )
}

fn stunnel(dir: &Path, half: &str, config: &str) -> io::Result<Child> {
    let path = dir.join(format!("stunnel-{half}.conf"));
    fs::write(&path, config)?;
    spawn(dir, Command::new("/usr/bin/stunnel").arg(path))
}

fn nginx(dir: &Path, half: &str, server: &str) -> io::Result<Child> {
    let path = dir.join(format!("nginx-{half}.conf"));
    let here = dir.display();
    let config = format!(
        "load_module {NGINX_STREAM};\ndaemon off;\nuser root;\n\
         worker_processes 2;\nworker_rlimit_nofile 19900;\npid {here}/nginx-{half}.pid;\n\
         error_log {here}/nginx-{half}.log;\nevents {{ worker_connections 19800; }}\n\
         stream {{ tcp_nodelay on; proxy_buffer_size 64k; server {{ {server} }} }}\n"
    );
    fs::write(&path, config)?;
    spawn(dir, Command::new("/usr/sbin/nginx").arg("-c").arg(path))
}

fn minimal_relay(
    dir: &Path,
    half: &str,
    listen: SocketAddr,
    target: SocketAddr,
) -> io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?.with_file_name("minimal_relay"));
    spawn(
        dir,
        command.args([half, &listen.to_string(), &target.to_string()]),
    )
}

fn spiped(
    dir: &Path,
    key: &Path,
    direction: [&str; 2],
    listen: SocketAddr,
    target: SocketAddr,
) -> io::Result<Child> {
    let bracketed = |it: SocketAddr| format!("[{}]:{}", it.ip(), it.port());
    let mut command = Command::new("/usr/bin/spiped");
    command.args(["-F", "-n", "9900"]).args(direction);
    command
        .arg(bracketed(listen))
        .arg("-t")
        .arg(bracketed(target));
    spawn(dir, command.arg("-k").arg(key))
}

fn spawn(dir: &Path, command: &mut Command) -> io::Result<Child> {
    let log = fs::OpenOptions::new()
        .create(true)
        .append(true)
        .open(dir.join("peers.log"))?;
    command
        .env("OPENSSL_CONF", dir.join("openssl.cnf"))
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .spawn()
}
