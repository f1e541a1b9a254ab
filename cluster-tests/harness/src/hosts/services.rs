//! The hosts of the documentation with their folders and services. It runs blocks of commands
//! unchanged.
//!
//! Each block and service runs as the user whom the documentation names, here a bare number. Only
//! these differ from real hosts: the folders `/var/lib/ward`, `/etc/ward` and `/home/alice` are
//! below a temporary one, all hosts share `/mnt/ward-backups`, `scp` copies, `nc` is a script, a
//! script holds the shares, and `systemctl` starts the unit's ExecStart and waits for its READY=1,
//! as systemd does. A block whose comment says `repeat until: TEXT` is repeated until it prints
//! that. Alice has set `WARD_HOME`, as the manual tells her to. SoftHSM has its settings in the
//! shared folder, and so stands for a network HSM.

use std::collections::HashMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};

use rustix::process::{Pid, Signal};

use super::document::Block;
use crate::network::namespaces::Network;
use crate::process::programs::script;
use crate::process::readiness::Ready;
use crate::process::service::signal;
use crate::process::wait;

/// The hosts while they run. Dropping it kills every service, then the network goes.
pub struct Hosts {
    services: HashMap<(String, String), Child>,
    /// The values of TOKEN and CA_SHA256 in the documentation: those printed last.
    printed: HashMap<&'static str, String>,
    approver: Option<Approver>,
    root: PathBuf,
    units: PathBuf,
    ward: PathBuf,
    network: Network,
}

/// The second operator of a hardened cluster.
pub struct Approver {
    pub host: &'static str,
    pub user: &'static str,
    /// The folder of the identity.
    pub folder: &'static str,
}

impl Hosts {
    /// Makes hosts below `root`, with the tool `ward` and the units of folder `units`.
    ///
    /// # Panics
    /// When a folder or namespace cannot be made.
    pub fn new(hosts: &[(&str, &str)], ward: &Path, units: &Path, root: &Path) -> Self {
        for (host, _) in hosts {
            for folder in FOLDERS {
                create_folder(root, host, folder);
            }
            create_folder(root, host, "/etc/ward/seal");
        }
        create_folder(root, "", BACKUPS);
        // Others than root work in folders of their own below it.
        fs::set_permissions(root, fs::Permissions::from_mode(0o755)).expect("its mode");
        let hosts_made = Self {
            services: HashMap::new(),
            printed: HashMap::new(),
            approver: None,
            root: root.to_owned(),
            units: units.to_owned(),
            ward: ward.to_owned(),
            network: Network::new(hosts),
        };
        hosts_made.write_stand_ins();
        hosts_made
    }

    /// From now on, a block that fails and has left requests is repeated after their approval.
    pub fn set_approver(&mut self, approver: Approver) {
        self.approver = Some(approver);
    }

    /// Runs a block; its standard output.
    ///
    /// # Panics
    /// When a command of it fails, or a service does not start.
    pub fn run(&mut self, block: &Block) -> String {
        if block
            .script
            .lines()
            .any(|line| line.starts_with("systemctl "))
        {
            return self.run_lines(block);
        }
        let output_text = match block.script.split_once("repeat until: ") {
            None => self.run_block(block),
            Some((_, rest)) => self.repeat(block, rest.lines().next().unwrap_or_default()),
        };
        for (placeholder, label) in [("TOKEN", "token "), ("CA_SHA256", "ca sha256 ")] {
            let line = output_text
                .lines()
                .find_map(|line| line.strip_prefix(label));
            if let Some(value) = line {
                self.printed.insert(placeholder, value.trim().to_owned());
            }
        }
        output_text
    }

    /// Starts a program of `host` that the documentation presumes; it ends with the hosts.
    ///
    /// # Panics
    /// When it cannot be started.
    pub fn start_program(&mut self, host: &str, name: &str, program: &Path, arguments: &[&str]) {
        let mut command = self.network.on(host, program);
        command.args(arguments).stdin(Stdio::null());
        let child = command.stdout(Stdio::null()).spawn();
        let key = (host.to_owned(), name.to_owned());
        self.services.insert(key, child.expect("it can be started"));
    }

    /// Runs one command on a host and answers what it printed, where it succeeded.
    pub fn try_run(&self, host: &str, user: &str, script: &str) -> Option<String> {
        let output = self.shell(host, user, &self.localize(host, script));
        let output_text = String::from_utf8_lossy(&output.stdout).into_owned();
        output.status.success().then_some(output_text)
    }

    /// Runs a block until it succeeds and prints `expected`.
    fn repeat(&self, block: &Block, expected: &str) -> String {
        let user = block.user.as_deref().unwrap_or(SERVICE);
        // With the space, "0 changes" is not found in "10 changes".
        let expected = format!(" {expected}");

        let mut last = None;
        let output = wait::within(wait::DEADLINE, || {
            last = self.try_run(&block.host, user, &block.script);
            last.take_if(|output| output.contains(&expected))
        });
        output.unwrap_or_else(|| panic!("{} timed out after printing {last:?}", block.location))
    }

    /// Runs a block with `systemctl` line by line.
    fn run_lines(&mut self, block: &Block) -> String {
        let mut output = String::new();
        for line in block.script.lines() {
            match line.strip_prefix("systemctl ") {
                Some(order) => self.systemctl(&block.host, order),
                None => {
                    let script = line.to_owned();
                    output += &self.run_block(&Block {
                        script,
                        ..block.clone()
                    });
                }
            }
        }
        output
    }

    fn run_block(&self, block: &Block) -> String {
        let mut script = self.localize(&block.host, &block.script);
        for (placeholder, value) in &self.printed {
            script = script.replace(placeholder, value);
        }
        let user = block.user.as_deref().unwrap_or(SERVICE);
        let mut output = self.shell(&block.host, user, &script);
        for _ in 0..APPROVALS_MAX {
            if output.status.success() || self.approve_request().is_none() {
                break;
            }
            output = self.shell(&block.host, user, &script);
        }

        let output_text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(
            output.status.success(),
            "the block at {} fails on {}:\n{}\n{output_text}\n{}",
            block.location,
            block.host,
            block.script,
            String::from_utf8_lossy(&output.stderr)
        );
        output_text
    }

    /// Approves a request that waits; `None` if there is none, or it is refused.
    fn approve_request(&self) -> Option<()> {
        let Approver { host, user, folder } = self.approver.as_ref()?;
        let ward = format!("ward --data-dir {folder} --output json");
        let listed = self.try_run(host, user, &format!("{ward} approval list"))?;
        let listed: Vec<serde_json::Value> = serde_json::from_str(&listed).ok()?;

        let id = listed.first()?.get("id")?.as_str()?;
        self.try_run(host, user, &format!("{ward} approve {id} --yes"))
            .map(drop)
    }

    fn shell(&self, host: &str, user: &str, script: &str) -> Output {
        let mut command = match uid(user) {
            0 => self.network.on(host, "/bin/sh"),
            uid => self.network.on_as(host, uid, "/bin/sh"),
        };
        let stand_ins = self.stand_ins();
        let path = format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", stand_ins.display());
        command.args(["-euc", script]).env("PATH", path);
        command.env("SOFTHSM2_CONF", self.hsm_settings());
        if user == "alice" {
            command.env("WARD_HOME", self.localize(host, "/home/alice/.ward"));
        }
        let output = command.stdin(Stdio::null()).output();
        output.expect("a shell can be started")
    }

    /// The script with the folders of `host`, and with numbers for users that only the document
    /// has.
    fn localize(&self, host: &str, script: &str) -> String {
        let root = self.root.join(host);
        let script = script.replace(BACKUPS, &format!("{}{BACKUPS}", self.root.display()));
        let script = FOLDERS.iter().fold(script, |script, folder| {
            script.replace(folder, &format!("{}{folder}", root.display()))
        });
        USERS.iter().fold(script, |script, (user, uid)| {
            script.replace(&format!(" {user}: "), &format!(" {uid}:{uid} "))
        })
    }

    fn systemctl(&mut self, host: &str, order: &str) {
        let (verb, unit) = order.trim().rsplit_once(' ').expect("a unit");
        let key = (host.to_owned(), unit.to_owned());
        if let Some(service) = self.services.get_mut(&key) {
            signal(Pid::from_child(service), Signal::TERM);
            let ended = || service.try_wait().expect("our own child");
            let status = wait::until("a service stops", ended);
            assert!(status.success(), "{unit} of {host} ended with {status}");
            self.services.remove(&key);
        }
        if verb != "stop" {
            self.start(host, unit);
        }
    }

    fn start(&mut self, host: &str, unit: &str) {
        let file = self.units.join(format!("{unit}.service"));
        let text = fs::read_to_string(&file).expect("the unit's file");
        let line = text
            .lines()
            .find_map(|line| line.strip_prefix("ExecStart="));
        let line = line.expect("a unit has an ExecStart");
        let arguments = line.strip_prefix("/usr/local/bin/ward ").expect("the tool");
        let arguments = self.localize(host, arguments);
        let socket = self.root.join(format!("{host}.notify"));
        let ready = Ready::listen(&socket);
        let log_file = self.root.join(host).join(format!("{unit}.log"));
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(&log_file);
        assert!(text.contains("\nUser=ward\n"), "{unit} is not root's");
        let mut command = self.network.on_as(host, uid(SERVICE), &self.ward);
        command
            .args(arguments.split(' '))
            .env("SOFTHSM2_CONF", self.hsm_settings())
            .env("NOTIFY_SOCKET", &socket);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command.stderr(log.expect("a log file"));
        let service = command.spawn().expect("the service can be started");
        // In the list from here on, so that it ends with the hosts in any case.
        let key = (host.to_owned(), unit.to_owned());
        let service = self.services.entry(key).or_insert(service);
        ready.wait(&format!("{unit} of {host}"), service, &log_file);
    }

    fn hsm_settings(&self) -> String {
        format!("{}{BACKUPS}/softhsm2.conf", self.root.display())
    }

    fn stand_ins(&self) -> PathBuf {
        self.root.join("bin")
    }

    fn write_stand_ins(&self) {
        let bin = self.stand_ins();
        fs::create_dir_all(&bin).expect("a folder");
        let nc = format!("exec python3 {} \"$@\"", script("nc.py").display());
        // `scp -p FILE HOST:FILE`; FILE of this host is below its folder already.
        let scp = format!(
            "to=${{3#*:}}; to=${{to#{0}/*/}}; exec cp -p \"$2\" \"{0}/${{3%%:*}}/$to\"",
            self.root.display()
        );
        let shares = self.root.join("shares");
        fs::write(&shares, "").expect("a file");
        fs::set_permissions(&shares, fs::Permissions::from_mode(0o666)).expect("its mode");
        let ward = format!(
            "case \"$*\" in *shares*) exec python3 {} {} {2} \"$@\";; esac\nexec {2} \"$@\"",
            script("holders.py").display(),
            shares.display(),
            self.ward.display()
        );
        for (name, commands) in [("nc", nc), ("scp", scp), ("ward", ward)] {
            let path = bin.join(name);
            fs::write(&path, format!("#!/bin/sh\n{commands}\n")).expect("a script");
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("its mode");
        }
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for service in self.services.values_mut() {
            // A process that was waited for gets no signal: its id may have been reused.
            service.kill().expect("our own child");
            service.wait().expect("our own child");
        }
    }
}

/// Creates a folder of a host with the owner that it has in the documentation.
fn create_folder(root: &Path, host: &str, folder: &str) {
    let owner = uid(if folder.starts_with("/home/") {
        "alice"
    } else {
        SERVICE
    });
    let folder = root.join(host).join(folder.trim_start_matches('/'));
    fs::create_dir_all(&folder).expect("a folder");
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o700)).expect("its mode");
    std::os::unix::fs::chown(&folder, Some(owner), Some(owner)).expect("its owner");
}

fn uid(user: &str) -> u32 {
    let found = USERS.iter().find(|(name, _)| *name == user);
    found.expect("a user of the document").1
}

/// Of one block: one for a seal, and one for all backups that it opened.
const APPROVALS_MAX: usize = 2;

/// The user of the services, and of blocks without a user.
const SERVICE: &str = "ward";
/// The users of the documentation; the numbers are unused on this machine.
const USERS: [(&str, u32); 3] = [("root", 0), (SERVICE, 64_201), ("alice", 64_202)];
const FOLDERS: [&str; 3] = ["/var/lib/ward", "/etc/ward", "/home/alice"];
/// The folder that all hosts have mounted.
const BACKUPS: &str = "/mnt/ward-backups";
