//! Starts and stops the processes, and runs the steps of hosts and time.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use net::identity::IdentityDir;
use rustix::process::{Pid, Signal};

use super::World;
use crate::cluster::clock::CLOCKS_FOLLOW;
use crate::process::files::{self, create_private_folder};
use crate::process::service::{Running, Service, is_alive, signal};
use crate::process::wait;
use crate::scenario::sequences::access::layout::{
    GATEWAYS, NODE_FOLDER, NODE_SETTINGS, gateway_folder,
};
use crate::scenario::sequences::access::model::{Answer, Expected, Model};
use crate::scenario::sequences::access_action::Event;
use crate::scenario::sequences::step::Step;

impl World {
    /// Waits until the node answers somebody. The error has the end of the log, and the answers.
    pub(crate) fn wait_until_started(&mut self, model: &Model) -> Result<(), String> {
        if model.outage.is_node_off {
            return Ok(());
        }

        let name = if model.is_up { "up" } else { "node" };
        let needs_ready_file = model.is_up && model.must_serve() && !model.outage.is_sealed;

        let is_running = wait::within(2 * wait::DEADLINE, || {
            if self.processes.get_mut(name)?.exit_status().is_some() {
                return Some(false);
            }

            if self.is_starting && (!needs_ready_file || self.exists("ready")) {
                self.is_starting = !self.has_leader(model);
            }
            (!self.is_starting).then_some(true)
        });

        if is_running == Some(true) {
            return Ok(());
        }

        let log = self.read(&format!("{name}.log"));
        let answers: Vec<_> = model
            .people()
            .map(|key| self.run(&key.folder, "cluster status").last_line())
            .collect();
        Err(format!(
            "{name} ({}); the status ends with {answers:?}",
            log.lines().last().unwrap_or_default()
        ))
    }

    pub(super) fn event(&mut self, event: Event, step: &Step, model: &Model) -> Answer {
        let name = step.argument(0);

        match event {
            Event::Restore => return self.restore(step),
            Event::ConsoleLogin => return self.log_in_at_console(name, model),

            Event::Install => self.install(step),
            Event::Restart => self.restart(step),
            Event::Day => self.pass_day(model),
            Event::HostOff => self.stop(name),
            Event::HostOn if GATEWAYS.contains(&name) => _ = self.start(name),
            // The application has no process between its uses of Ward.
            Event::HostOn => {}
            Event::ReadOnly => self.set_writable(name, false),
            Event::Writable => self.set_writable(name, true),

            Event::NodeOff => drop(self.processes.remove("node")),
            Event::NodeOn => _ = self.start("node"),
            Event::DaysWithoutKms => self.pass_days_without_kms(step.parsed(0), model),
            Event::Reboot => self.reboot(name),
            Event::WrongClock => self.set_clock_error(name, step.parsed(1)),
            Event::RightClock => self.set_clock_error(name, 0),
        }

        Answer {
            is_done: true,
            ..Answer::default()
        }
    }

    pub(super) fn start(&mut self, name: &str) -> &mut Running {
        let line = match name {
            "up" => format!(
                "up --nodes 1 --data-dir {} --ready-file {} {}",
                self.path("site"),
                self.path("ready"),
                self.route_options(),
            ),
            "node" => format!("node --config {}", self.path(NODE_SETTINGS)),
            _ => format!(
                "gateway --config {}/gateway.toml",
                self.path(&gateway_folder(name))
            ),
        };

        let running = self.spawn(name, &line);
        self.is_starting = true;
        self.processes.entry(name.to_owned()).or_insert(running)
    }

    pub(super) fn spawn(&self, name: &str, line: &str) -> Running {
        let machine = self.machines.get(name).unwrap_or(&self.central_machine);

        machine.start(&Service {
            name: name.to_owned(),
            program: self.ward.clone(),
            arguments: line.split_whitespace().map(str::to_owned).collect(),
            environment: Vec::new(),
            folder: self.dir.path().to_owned(),
        })
    }

    fn route_options(&self) -> String {
        let server = self.server.address;
        let option = |(device, listener)| format!("--route {device}:hl7@{listener}={server}");

        Vec::from_iter(self.listeners.iter().map(option)).join(" ")
    }

    pub(super) fn stop(&mut self, name: &str) {
        if let Some(mut running) = self.processes.remove(name)
            && running.exit_status().is_none()
        {
            running.terminate();
        }
    }

    pub(super) fn cut_power(&mut self) {
        let mut children = Vec::new();

        // Only while `ward up` runs do its files name its own children.
        if self
            .processes
            .get_mut("up")
            .is_some_and(|up| up.exit_status().is_none())
        {
            for name in ["node-1", "core", "edge", "collector"] {
                let id = self.read(&format!("site/run/{name}.pid")).trim().parse();
                children.extend(id.ok().and_then(Pid::from_raw));
            }
        }

        self.processes.clear();
        for child in &children {
            signal(*child, Signal::KILL);
        }

        wait::within(wait::DEADLINE, || {
            (!children.iter().copied().any(is_alive)).then_some(())
        });
    }

    pub(super) fn set_writable(&self, gateway: &str, is_writable: bool) {
        let folder = gateway_folder(gateway);
        let mode = fs::Permissions::from_mode(if is_writable { 0o700 } else { 0o500 });

        if self.exists(&folder) {
            fs::set_permissions(self.path(&folder), mode).expect("our own folder");
        }
    }

    pub(super) fn has_node(&self) -> bool {
        let process = self.processes.get("up").or(self.processes.get("node"));

        process.is_some_and(|process| is_alive(process.pid()))
    }

    fn restart(&mut self, step: &Step) {
        let names: Vec<_> = self.processes.keys().cloned().collect();

        if step.has_argument("kill") {
            self.cut_power();
        }
        for name in &names {
            self.stop(name);
        }

        files::remove(Path::new(&self.path("ready")));
        for name in names.iter().rev() {
            self.start(name);
        }
    }

    /// Only the node's settings and the seal are used again. The new operators take their folders.
    fn restore(&mut self, step: &Step) -> Answer {
        let settings = self.read(NODE_SETTINGS);
        let folder = self.unique("operator");

        self.processes.remove("node");
        fs::remove_dir_all(self.path(NODE_FOLDER)).expect("the node's folder");
        create_private_folder(Path::new(&self.path(NODE_FOLDER)));
        self.write(NODE_SETTINGS, &settings);

        let line = format!("backup {step} backups --out {NODE_FOLDER} --operator-out {folder}");
        let answer = self.run(&folder, &line);

        if answer.is_done {
            if step.has_argument("--second-operator") {
                self.rename(
                    &format!("{NODE_FOLDER}/second-operator"),
                    &format!("{folder}-second"),
                );
            }
            self.start("node");
        }
        Answer { folder, ..answer }
    }

    /// The clocks advance in two jumps, so that running processes renew before they expire.
    fn pass_day(&mut self, model: &Model) {
        for _ in 0..2 {
            self.advance_clocks(Duration::from_hours(13), model);
            self.wait_for_node_clock();
            self.wait_for_renewals(model);
        }

        for key in model.current() {
            if !key.is_gateway() && !model.off.contains(&key.name) {
                self.use_key(key);
            }
        }
    }

    fn pass_days_without_kms(&mut self, days: u64, model: &Model) {
        self.advance_clocks(Duration::from_hours(24 * days), model);

        // The clock of a gateway cannot be read from outside.
        sleep(CLOCKS_FOLLOW);
    }

    /// A wrong clock stays as wrong as it is.
    fn advance_clocks(&mut self, time: Duration, model: &Model) {
        self.clock_offset += time;
        self.central_machine.set_clock(self.clock_offset, 0);

        for (name, machine) in &mut self.machines {
            let error_days = model.outage.wrong_clocks.get(*name).copied();
            machine.set_clock(self.clock_offset, error_days.unwrap_or(0));
            machine.add_uptime(time);
        }
    }

    fn set_clock_error(&self, gateway: &str, days: i64) {
        self.machines[gateway].set_clock(self.clock_offset, days);
        sleep(CLOCKS_FOLLOW);
    }

    fn reboot(&mut self, gateway: &str) {
        self.processes.remove(gateway);
        self.machines.get_mut(gateway).expect("a gateway").reboot();
        self.start(gateway);
    }

    /// A running process sees a jump up to a second later than the provider and new processes do.
    /// The node's certificate lasts too long to show it, but its pages have a date.
    fn wait_for_node_clock(&self) {
        let settings = self.read(NODE_SETTINGS);
        let ops = settings
            .lines()
            .find_map(|line| line.strip_prefix("ops = "));
        let ops = ops.expect("an address").trim_matches(['"', '\'']);

        wait::until("the node has the new time", || {
            let now_s = sys::clock::wall_ms() / 1000 + self.clock_offset.as_secs();
            let has_followed = hour_of_pages(ops) == Some(now_s / 3600 % 24);
            (has_followed || !self.has_node()).then_some(())
        });
    }

    /// A renewed certificate also shows that its process has the new time.
    fn wait_for_renewals(&self, model: &Model) {
        let can_store = |name: &&str| {
            let is_hindered = model.off.contains(*name) || model.read_only.contains(*name);
            model.expected(name) == Expected::Admitted && !is_hindered
        };
        let mut folders = vec![format!("{NODE_FOLDER}/tls")];
        folders.extend(GATEWAYS.into_iter().filter(can_store).map(gateway_folder));

        let has_renewed = |folder: &String| {
            let certificate = IdentityDir::new(self.dir.path().join(folder)).key_holder();
            let now_ms = sys::clock::wall_ms() + self.clock_offset.as_secs() * 1000;
            certificate.is_some_and(|it| !it.is_due_for_renewal(now_ms))
        };
        wait::within(RENEWAL_TIMEOUT, || {
            folders.iter().all(has_renewed).then_some(())
        });
    }
}

/// The hour of the day, in UTC, in the header `Date` of a process's pages.
fn hour_of_pages(address: &str) -> Option<u64> {
    let mut stream = TcpStream::connect(address).ok()?;
    let request = "GET /live HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n";
    stream.write_all(request.as_bytes()).ok()?;
    let page = io::read_to_string(stream).ok()?;

    // As in "Mon, 04 Jan 2027 11:35:19 GMT".
    let date = page.lines().find_map(|line| line.strip_prefix("date: "))?;
    let (hour, _) = date.split(' ').nth(4)?.split_once(':')?;
    hour.parse().ok()
}

/// A process that is slower renews an expired certificate, which must work too.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(15);
