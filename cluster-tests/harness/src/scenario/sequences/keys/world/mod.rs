//! The running hospital of the topic *keys*, on loopback: a node with a share for backups, a core
//! with a disk for its archive, perhaps a second core, an edge with two devices, an
//! application's agent, and perhaps a KMIP listener with a storage array.

mod agent;
mod archives;
mod commands;
mod cores;
mod events;
mod install;
mod kmip;
mod practice;
mod volumes;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use tempfile::TempDir;

use self::agent::Agent;
pub(super) use self::archives::Export;
use self::volumes::Volumes;
use super::layout::{CORES, Process};
use super::model::{Answer, Model};
use crate::cluster::clock::Clock;
use crate::peers::hl7::AckServer;
use crate::peers::kmip::Results;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::wait;
use crate::scenario::sequences::key_action::KeyAction;
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::Step;

/// Dropping it kills the processes, and then removes the disk and the files.
pub(super) struct World {
    /// By the name of their folder.
    processes: BTreeMap<String, Running>,
    /// False from a start or a jump of the clocks until the other processes have reached the node.
    is_connected: bool,
    pub(super) agent: Agent,
    /// From the step `add-array` on.
    array: Option<RefCell<Results>>,
    server: AckServer,
    /// Where a device connects to reach a core.
    listeners: BTreeMap<(&'static str, Process), SocketAddr>,
    volumes: Volumes,
    tool: Tool,
    clock: Clock,
    clock_offset: Duration,
    /// How many unique values were made.
    value_count: usize,
    /// The file of the last `backup save` since the last restore.
    saved_file: Option<String>,
    dir: TempDir,
}

impl World {
    pub(super) fn execute(
        &mut self,
        action: KeyAction,
        step: &Step,
        model: &Model,
    ) -> Result<Answer, Inconclusive> {
        if !model.hosts.is_possible(action, step) {
            return Ok(Answer::default());
        }

        match action {
            KeyAction::Command(command) => self.command(command, step, model),
            KeyAction::Request(request) => {
                let value = self.unique_value();
                self.agent.request(request, step, &value, model)
            }
            KeyAction::Event(event) => Ok(self.event(event, step, model)),
            KeyAction::Kmip(kmip) => self.kmip(kmip, step, model),
        }
    }

    /// Without this wait, the speed of the machine would decide whether the next step is refused.
    pub(super) fn wait_until_connected(&mut self) -> Result<(), Inconclusive> {
        if self.is_connected {
            return Ok(());
        }

        let has_reported = |core: Process| {
            let running = self.processes.get(&core.to_string());
            running
                .is_none_or(|it| self.core_status(core)["pid"] == it.pid().as_raw_nonzero().get())
        };
        let connected = wait::within(wait::DEADLINE, || {
            let has_cores = || CORES.into_iter().all(has_reported);
            (self.agent.is_healthy() && has_cores() && self.is_array_served()).then_some(())
        });

        self.is_connected = connected.is_some();
        connected.ok_or_else(|| Inconclusive("a process does not reach the node".to_owned()))
    }

    fn start_process(&mut self, process: Process) {
        let running = self.spawn(&process.to_string(), &self.command_of(process));

        // A core of a release is not ready without the node.
        if process == Process::Node {
            running.wait_ready();
        }
    }

    /// Returns whether it was running.
    fn stop_process(&mut self, process: Process) -> bool {
        let running = self.processes.remove(&process.to_string());

        running.map(|mut running| running.terminate()).is_some()
    }

    fn spawn(&mut self, name: &str, line: &str) -> &mut Running {
        let service = Service {
            name: name.to_owned(),
            program: self.tool.program.clone(),
            arguments: line.split_whitespace().map(str::to_owned).collect(),
            environment: self.clock.environment(),
            folder: self.dir.path().to_owned(),
        };

        self.is_connected = false;
        self.processes
            .entry(name.to_owned())
            .or_insert_with(|| service.start())
    }

    fn command_of(&self, process: Process) -> String {
        let file = self.settings_file(process);

        match process {
            Process::Node => format!("node --config {file}"),
            Process::Core | Process::SecondCore => format!("gateway --config {file}"),
        }
    }

    fn settings_file(&self, process: Process) -> String {
        match process {
            Process::Node => self.path("node/node.toml"),
            Process::Core | Process::SecondCore => self.path(&format!("{process}/gateway.toml")),
        }
    }

    fn unique_value(&mut self) -> String {
        self.value_count += 1;
        format!("V{}", self.value_count)
    }

    fn path(&self, name: &str) -> String {
        path_text(&self.dir.path().join(name))
    }
}
