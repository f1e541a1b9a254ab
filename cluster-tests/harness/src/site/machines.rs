//! A site whose gateways each have a machine, which can reboot or have a wrong clock.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tokio::runtime::Handle;

use super::Site;
use crate::cluster::FaultSupport;
use crate::cluster::clock::{CLOCKS_FOLLOW, Clock};
use crate::cluster::machine::Machine;
use crate::process::files;

impl Site {
    /// Makes such a site, with one node. `None` where it cannot; the skip is reported.
    ///
    /// # Panics
    /// When it does not start.
    pub fn with_machines(runtime: &Handle, ward: &Path, root: &Path) -> Option<Self> {
        files::create_private_folder(root);
        if Machine::new(root, "probe").is_none() {
            testkit::skip(&format!("reboots of gateways ({})", Machine::NEEDS));
            return None;
        }

        let support = FaultSupport {
            clocks: true,
            ..FaultSupport::default()
        };
        let mut site = Self::start_with(runtime, ward, root, 1, support)?;
        site.clock = Some((Clock::new(root, "gateways")?, Duration::ZERO));
        site.has_machines = true;
        Some(site)
    }

    /// The tool, to be run once as the operator and with the site's time.
    pub fn command(&self) -> Command {
        let mut command = self.cluster.tool.command();
        if let Some((clock, _)) = &self.clock {
            command.envs(clock.environment());
        }
        command
    }

    /// Kills a gateway, as a power cut does. Its next start is after another boot.
    ///
    /// # Panics
    /// When it has no machine.
    pub fn power_off(&mut self, name: &str) {
        self.kill(name);
        self.machine(name).reboot();
    }

    /// Makes a gateway's wall clock wrong by so many days, until the site's clocks advance.
    ///
    /// # Panics
    /// When it has no machine.
    pub fn set_clock_error(&mut self, name: &str, days: i64) {
        let elapsed = self.elapsed();
        self.machine(name).set_clock(elapsed, days);

        // The clock of a process cannot be read from outside.
        std::thread::sleep(CLOCKS_FOLLOW);
    }

    /// Whether [`Self::advance_clocks`] also advances the boot clock that a gateway has after its
    /// next start. That takes time namespaces.
    pub fn has_boot_clocks(&self) -> bool {
        let mut machines = self.gateways.values().map(|it| it.machine.as_ref());

        machines.all(|machine| machine.is_some_and(Machine::has_boot_clock))
    }

    pub(super) fn create_machine(&self, name: &str) -> Machine {
        let machine = Machine::new(&self.root, name).expect("the site has tried one");

        machine.set_clock(self.elapsed(), 0);
        machine
    }

    /// How far the site's clocks were advanced.
    pub(super) fn elapsed(&self) -> Duration {
        self.clock
            .as_ref()
            .map_or(Duration::ZERO, |(_, ahead)| *ahead)
    }

    fn machine(&mut self, name: &str) -> &mut Machine {
        let gateway = self.gateways.get_mut(name).expect("a gateway of the site");

        gateway.machine.as_mut().expect("a machine of its own")
    }
}
