//! Switches and hosts as network namespaces. They are not visible outside, so that several tests
//! can use the addresses of the documentation at the same time.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// The hosts and their switches. Dropping it removes all namespaces.
pub struct Network {
    prefix: String,
    names: Vec<String>,
}

impl Network {
    /// Whether namespaces can be created on this machine.
    pub fn is_possible() -> bool {
        static IS_POSSIBLE: OnceLock<bool> = OnceLock::new();
        *IS_POSSIBLE.get_or_init(|| {
            let name = format!("{PREFIX}{}-probe", std::process::id());
            let made = quietly(&["netns", "add", &name]);
            made && quietly(&["netns", "del", &name])
        })
    }

    /// Makes hosts on one switch, each with its address in a /24.
    ///
    /// # Panics
    /// When the kernel refuses.
    pub fn new(hosts: &[(&str, &str)]) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        clear_leftovers();
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let mut network = Self {
            prefix: format!("{PREFIX}{}-{number}-", std::process::id()),
            names: Vec::new(),
        };
        network.add(SWITCHES);
        network.cable("eth0", hosts);
        network
    }

    /// Cables hosts to a switch of their own, each with its address in a /24 of `interface`; makes
    /// those that are not there yet.
    ///
    /// # Panics
    /// When the kernel refuses.
    pub fn cable(&mut self, interface: &str, hosts: &[(&str, &str)]) {
        let switches = format!("{}{SWITCHES}", self.prefix);
        let lan = format!("lan-{interface}");
        ip(&["-n", &switches, "link", "add", &lan, "type", "bridge"]);
        ip(&["-n", &switches, "link", "set", &lan, "up"]);
        for (at, (host, address)) in hosts.iter().enumerate() {
            let mut name = format!("{}{host}", self.prefix);
            if !self.names.contains(&name) {
                name = self.add(host);
            }
            let port = format!("{interface}-{at}");
            ip(&[
                "-n", &switches, "link", "add", &port, "type", "veth", "peer", "name", interface,
                "netns", &name,
            ]);
            ip(&["-n", &switches, "link", "set", &port, "master", &lan, "up"]);
            let address = format!("{address}/24");
            ip(&["-n", &name, "address", "add", &address, "dev", interface]);
            ip(&["-n", &name, "link", "set", interface, "up"]);
            ip(&["-n", &name, "link", "set", "lo", "up"]);
        }
    }

    /// Makes `new_host`, and cables it to `host` without a switch. Both ends are down.
    ///
    /// # Panics
    /// When the kernel refuses.
    pub fn direct_cable(&mut self, interface: &str, host: &str, new_host: &str) {
        let name = self.add(new_host);
        let cable = format!("ip link add {interface} type veth peer name {interface} netns {name}");

        self.shell(host, &cable);
        ip(&["-n", &name, "link", "set", "lo", "up"]);
    }

    /// A command that runs `program` on `host`; the process is the program itself.
    pub fn on(&self, host: &str, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("{}{host}", self.prefix)]);
        command.arg(program.as_ref());
        command
    }

    /// Runs a script on `host`, and returns what it prints.
    ///
    /// # Panics
    /// When it fails.
    pub fn shell(&self, host: &str, script: &str) -> Vec<u8> {
        let output = self.on(host, "sh").args(["-ec", script]).output();
        let output = output.expect("`ip` can be started");
        assert!(output.status.success(), "{script}: {output:?}");
        output.stdout
    }

    /// As [`Self::on`], as another user, without further groups or privileges.
    pub fn on_as(&self, host: &str, uid: u32, program: impl AsRef<Path>) -> Command {
        let mut command = self.on(host, "setpriv");
        let id = uid.to_string();
        command.args(["--reuid", &id, "--regid", &id, "--clear-groups"]);
        command.args(["--no-new-privs", "--inh-caps=-all"]);
        command.arg(program.as_ref());
        command
    }

    /// Runs `work` on `host`. The sockets and threads that it makes stay there.
    ///
    /// # Panics
    /// When the kernel refuses.
    pub fn within<T: Send>(&self, host: &str, work: impl FnOnce() -> T + Send) -> T {
        let namespace = File::open(format!("/run/netns/{}{host}", self.prefix)).expect("a host");
        let enter_and_work = || {
            let kind = Some(LinkNameSpaceType::Network);
            move_into_link_name_space(namespace.as_fd(), kind).expect("root may enter it");
            work()
        };
        let done = std::thread::scope(|scope| scope.spawn(enter_and_work).join());
        done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn add(&mut self, host: &str) -> String {
        let name = format!("{}{host}", self.prefix);
        ip(&["netns", "add", &name]);
        self.names.push(name.clone());
        name
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for name in &self.names {
            if !quietly(&["netns", "del", name]) {
                sys::terminal::print(format_args!("the namespace {name} stays behind"));
            }
        }
    }
}

/// Removes what a killed test left behind: the process whose id is in the name has ended.
fn clear_leftovers() {
    let Ok(entries) = std::fs::read_dir("/run/netns") else {
        return;
    };
    for name in entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()) {
        let of = name
            .strip_prefix(PREFIX)
            .and_then(|rest| rest.split('-').next());
        let has_ended = of.is_some_and(|pid| !Path::new("/proc").join(pid).exists());
        if has_ended {
            quietly(&["netns", "del", &name]);
        }
    }
}

fn ip(arguments: &[&str]) {
    let output = Command::new("ip").args(arguments).output();
    let output = output.expect("`ip` can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "ip {arguments:?}: {errors}");
}

fn quietly(arguments: &[&str]) -> bool {
    let output = Command::new("ip").args(arguments).output();
    output.is_ok_and(|output| output.status.success())
}

const PREFIX: &str = "wardtest-";
/// The namespace of all switches.
pub const SWITCHES: &str = "switches";
