//! Starts, kills and stops a whole `ward up`, and runs the tool against it.

use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal};

use crate::cluster::clock::Clock;
use crate::process::ports::free_address;
use crate::process::service::{is_alive, signal};
use crate::process::{files, wait};

#[derive(Clone)]
pub struct Plan {
    pub ward: PathBuf,
    pub dir: PathBuf,
    pub nodes: usize,
    /// `DEVICE:PROTOCOL@LISTEN=UPSTREAM` each.
    pub routes: Vec<String>,
    /// `DEVICE:PROTOCOL@LISTEN=DEVICE_ADDRESS` each.
    pub reverse_routes: Vec<String>,
    pub archive: bool,
    /// Whether a collector runs, and the gateways report to it.
    pub collector: bool,
    /// Where a KMIP listener runs.
    pub kmip: Option<SocketAddr>,
    /// What all its processes have in their environment beside the usual.
    pub environment: Vec<(String, String)>,
    /// The log filter, as `WARD_LOG`; the default where there is none.
    pub log: Option<String>,
    /// The longest time for a start.
    pub start_timeout: Duration,
    /// Whether several nodes have the slower timers of `testkit::timers`.
    pub slow_timers: bool,
}

impl Plan {
    /// A plan with three nodes, an archive and no route.
    pub fn new(ward: impl Into<PathBuf>, dir: impl Into<PathBuf>) -> Self {
        Self {
            ward: ward.into(),
            dir: dir.into(),
            nodes: 3,
            routes: Vec::new(),
            reverse_routes: Vec::new(),
            archive: true,
            collector: true,
            kmip: None,
            environment: Vec::new(),
            log: None,
            start_timeout: wait::DEADLINE,
            slow_timers: true,
        }
    }

    /// Sets the number of nodes.
    #[must_use]
    pub fn nodes(mut self, nodes: usize) -> Self {
        self.nodes = nodes;
        self
    }

    /// Gives the nodes the product's timers, for a scenario that restarts or measures them.
    #[must_use]
    pub fn with_elections(mut self) -> Self {
        self.slow_timers = false;
        self
    }

    /// Sets what the processes log: a level or directives.
    #[must_use]
    pub fn log(mut self, filter: &str) -> Self {
        self.log = Some(filter.to_owned());
        self
    }

    /// Sets the longest time for a start.
    #[must_use]
    pub fn start_timeout(mut self, timeout: Duration) -> Self {
        self.start_timeout = timeout;
        self
    }

    /// Sets the wall clocks of its processes so far ahead; `None` without libfaketime.
    #[must_use]
    pub fn later(mut self, offset: Duration) -> Option<Self> {
        let clock = Clock::new(self.dir.parent()?, "stack")?;
        clock.set(offset, true);
        self.environment = clock.environment();
        Some(self)
    }

    /// The log of `ward up` itself.
    pub fn log_file(&self) -> PathBuf {
        self.dir.with_extension("stderr")
    }

    /// Adds a route and returns where its device connects.
    pub fn route(&mut self, device: &str, protocol: &str, upstream: SocketAddr) -> SocketAddr {
        let listen = free_address();
        self.routes
            .push(format!("{device}:{protocol}@{listen}={upstream}"));
        listen
    }

    /// Adds a reverse route and returns where the server connects to reach the device.
    pub fn reverse_route(
        &mut self,
        device: &str,
        protocol: &str,
        target: SocketAddr,
    ) -> SocketAddr {
        let listen = free_address();
        self.reverse_routes
            .push(format!("{device}:{protocol}@{listen}={target}"));
        listen
    }

    /// Starts it and waits until every edge listener is bound.
    ///
    /// # Panics
    /// When it ends or is not ready in time; its output goes into the message.
    pub fn start(&self) -> Stack {
        let ready = self.dir.with_extension("ready");
        files::remove(&ready);
        let log_file = self.log_file();
        let errors = fs::File::create(&log_file).expect("the parent directory is writable");
        let mut command = Command::new(&self.ward);
        command.arg("up").arg("--data-dir").arg(&self.dir);
        command.args(["--nodes", &self.nodes.to_string()]);
        command.args(["--archive", if self.archive { "on" } else { "off" }]);
        if !self.collector {
            command.args(["--collector", "off"]);
        }
        if let Some(address) = self.kmip {
            command.args(["--kmip", &address.to_string()]);
        }
        command.envs(self.environment.iter().cloned());
        command.arg("--ready-file").arg(&ready);
        for route in &self.routes {
            command.args(["--route", route]);
        }
        for route in &self.reverse_routes {
            command.args(["--reverse-route", route]);
        }
        if let Some(filter) = &self.log {
            command.env("WARD_LOG", filter);
        }
        if self.slow_timers && self.nodes > 1 {
            command.envs([testkit::timers::variable()]);
        }
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(errors);
        let up = command.spawn().expect("the tool can be started");
        let mut stack = Stack {
            plan: self.clone(),
            up,
        };
        let ready = wait::within(self.start_timeout, || {
            if let Some(status) = stack.up.try_wait().expect("our own child") {
                let log_text = fs::read_to_string(&log_file).unwrap_or_default();
                panic!("ward up ended with {status}: {log_text}");
            }
            ready.exists().then_some(())
        });
        assert!(
            ready.is_some(),
            "ward up is not ready after {:?}: {}",
            self.start_timeout,
            fs::read_to_string(&log_file).unwrap_or_default()
        );
        stack
    }
}

/// A running `ward up`. Dropping it kills it.
pub struct Stack {
    plan: Plan,
    up: Child,
}

impl Stack {
    pub fn dir(&self) -> &Path {
        &self.plan.dir
    }

    /// Runs the tool against this stack.
    ///
    /// # Panics
    /// When the tool cannot be started.
    pub fn ward(&self, args: &[&str]) -> Output {
        self.ward_with_input(args, b"")
    }

    /// Runs the tool with `input` on its standard input.
    ///
    /// # Panics
    /// When the tool cannot be started.
    pub fn ward_with_input(&self, args: &[&str], input: &[u8]) -> Output {
        let mut child = Command::new(&self.plan.ward)
            .arg("--data-dir")
            .arg(self.dir())
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the tool can be started");
        let mut stdin = child.stdin.take().expect("asked for a pipe");
        let input = input.to_vec();
        let feeder = std::thread::spawn(move || {
            // A tool that refuses early closes its end; its exit code is checked.
            match stdin.write_all(&input) {
                Ok(()) | Err(_) => drop(stdin),
            }
        });
        let output = child.wait_with_output().expect("our own child");
        feeder.join().expect("the feeder does not panic");
        output
    }

    /// Runs the tool with `--output json` and parses its output.
    ///
    /// # Panics
    /// When it fails or prints something else.
    pub fn json(&self, args: &[&str]) -> serde_json::Value {
        let args: Vec<&str> = args.iter().copied().chain(["--output", "json"]).collect();
        let output = self.ward(&args);
        assert!(
            output.status.success(),
            "ward {args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        serde_json::from_slice(&output.stdout).expect("JSON on standard output")
    }

    /// The objects of the archive, oldest first.
    pub fn objects(&self) -> Vec<serde_json::Value> {
        let output = self.ward(&["archive", "list", "--output", "json"]);
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .map(|line| serde_json::from_str(line).expect("a JSON line"))
            .collect()
    }

    /// The process id in `run/<name>.pid`.
    ///
    /// # Panics
    /// When there is none.
    pub fn pid(&self, name: &str) -> Pid {
        let path = self.dir().join("run").join(format!("{name}.pid"));
        wait::until("a pid file", || {
            let text = fs::read_to_string(&path).ok()?;
            Pid::from_raw(text.trim().parse().ok()?)
        })
    }

    /// The process id of `ward up` itself.
    pub fn supervisor_pid(&self) -> Pid {
        Pid::from_child(&self.up)
    }

    /// The names of the processes that have a pid file.
    pub fn processes(&self) -> Vec<String> {
        let entries = fs::read_dir(self.dir().join("run")).expect("the run folder");
        let mut names: Vec<String> = entries
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .filter_map(|name| name.strip_suffix(".pid").map(str::to_owned))
            .collect();
        names.sort();
        names
    }

    /// Sends SIGKILL to a process of the stack.
    pub fn kill(&self, name: &str) {
        signal(self.pid(name), Signal::KILL);
    }

    /// The name of the leading node, once there is one.
    pub fn leader(&self) -> String {
        wait::until("a leader", || {
            let output = self.ward(&["cluster", "status", "--output", "json"]);
            let status: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
            Some(format!("node-{}", status["leader"].as_u64()?))
        })
    }

    /// Sends SIGKILL to everything at once.
    pub fn power_off(mut self) -> Plan {
        let children: Vec<Pid> = self.processes().iter().map(|name| self.pid(name)).collect();
        signal(Pid::from_child(&self.up), Signal::KILL);
        for child in &children {
            signal(*child, Signal::KILL);
        }
        self.up.wait().expect("our own child");
        // Until then a port may still be theirs.
        wait::until("every process is gone", || {
            (!children.iter().any(|child| is_alive(*child))).then_some(())
        });
        self.plan.clone()
    }

    /// Sends SIGTERM and waits for a clean end.
    ///
    /// # Panics
    /// When it does not end with success.
    pub fn stop(mut self) -> Plan {
        signal(Pid::from_child(&self.up), Signal::TERM);
        let status = wait::until("ward up stops", || {
            self.up.try_wait().expect("our own child")
        });
        assert!(status.success(), "ward up ended with {status}");
        self.plan.clone()
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        // Its children end with it: they hold the other ends of its pipes.
        if let Ok(None) = self.up.try_wait() {
            signal(Pid::from_child(&self.up), Signal::KILL);
            self.up.wait().expect("our own child");
        }
    }
}
