//! The running hospital of the topic *access*, on loopback: a node, a core and an edge with two
//! devices, as separate processes or under `ward up`, and the hospital's provider and CA.
//!
//! The tool runs in the world's folder, so the paths in its arguments are relative.

mod commands;
mod hospital_ca;
mod hosts;
mod install;
mod logins;
mod people;

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::layout::{GATEWAYS, ISOLATED_DEVICE};
use super::model::{Answer, Model};
use crate::cluster::machine::Machine;
use crate::network::capture::contains;
use crate::peers::hl7::{self, AckServer};
use crate::peers::provider::Provider;
use crate::process::service::Running;
use crate::process::tool::{elements, path_text};
use crate::scenario::sequences::access_action::AccessAction;
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::Step;

/// Dropping it ends the processes, and then removes the files.
pub(super) struct World {
    /// `up`, or `node` and the gateways.
    processes: BTreeMap<String, Running>,
    /// True from a start until the node has answered.
    is_starting: bool,
    server: AckServer,
    /// How many bytes the server had got when the second device was isolated.
    bytes_before_isolation: usize,
    /// Where each device connects.
    listeners: BTreeMap<&'static str, SocketAddr>,
    provider: Provider,
    ward: PathBuf,
    /// Of the gateways, unless `ward up` runs them.
    machines: BTreeMap<&'static str, Machine>,
    /// Of all other processes. The tool has its wall clock.
    central_machine: Machine,
    clock_offset: Duration,
    /// How many unique names were made.
    name_count: usize,
    dir: TempDir,
}

impl World {
    pub(super) fn execute(
        &mut self,
        action: AccessAction,
        step: &Step,
        model: &Model,
    ) -> Result<Answer, Inconclusive> {
        let answer = match action {
            AccessAction::Command(command) => self.command(command, step, model),
            AccessAction::Event(event) => self.event(event, step, model),
        };

        if answer.is_undecided {
            return Err(Inconclusive(format!(
                "it was neither done nor refused: {}",
                answer.text
            )));
        }
        Ok(answer)
    }

    /// A device sends a message. The error is what it meets instead of an answer.
    pub(super) fn send(&self, device: &str) -> Result<(), String> {
        let message = hl7::message_from(device, "1", "DOE^JANE");
        let answer = hl7::exchange(self.listeners[device], &message);

        answer.map(drop).map_err(|error| error.to_string())
    }

    pub(super) fn has_isolated_device_passed(&self) -> bool {
        let received = &self.server.received()[self.bytes_before_isolation..];

        contains(received, ISOLATED_DEVICE.as_bytes())
    }

    fn unique(&mut self, name: &str) -> String {
        self.name_count += 1;
        format!("{name}.{}", self.name_count)
    }

    /// The file is private, as Ward demands of keys and secrets.
    fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.path(name), contents).expect("a file");
        fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o600)).expect("its mode");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).expect("the same file system");
    }

    fn exists(&self, name: &str) -> bool {
        self.dir.path().join(name).exists()
    }

    fn path(&self, name: &str) -> String {
        path_text(&self.dir.path().join(name))
    }
}

impl Drop for World {
    fn drop(&mut self) {
        self.cut_power();

        for gateway in GATEWAYS {
            self.set_writable(gateway, true);
        }
    }
}

/// Its part of the status; null if it has none.
pub(super) fn gateway<'a>(status: &'a Value, id: &str) -> &'a Value {
    let mut gateways = elements(&status["gateways"]).iter();

    gateways
        .find(|gateway| gateway["id"] == id)
        .unwrap_or(&Value::Null)
}

pub(super) fn is_called_healthy(gateway: &Value) -> bool {
    gateway["healthy"] == true && elements(&gateway["faults"]).is_empty()
}
