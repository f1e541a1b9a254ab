//! A machine for one process, with a wall clock, a boot id and a boot clock of its own.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::boot_id::BootId;
use super::clock::Clock;
use crate::process::service::{Running, Service};
use crate::process::tool::path_text;

/// A process keeps the boot id and the boot clock with which it has started.
pub(crate) struct Machine {
    clock: Clock,
    boot_id: BootId,
    /// How far its boot clock is ahead of the real one; `None` without time namespaces.
    uptime_offset_s: Option<i64>,
}

impl Machine {
    /// What [`Self::new`] needs.
    pub(crate) const NEEDS: &str = "root, faketime, unshare and setpriv";

    /// It has just booted, and its files are in `folder`. `None` where there can be none.
    pub(crate) fn new(folder: &Path, name: &str) -> Option<Self> {
        let boot_id = BootId::new(folder, name);
        let (program, arguments) = boot_id.command("setpriv".as_ref(), &["--version".to_owned()]);
        let probe = Command::new(program).args(arguments).output().ok()?;

        probe.status.success().then_some(Self {
            clock: Clock::new(folder, name)?,
            boot_id,
            uptime_offset_s: has_time_namespaces().then(offset_of_boot_s),
        })
    }

    /// Starts a process on it. Like a service's user, that cannot write what is read-only.
    pub(crate) fn start(&self, service: &Service) -> Running {
        let mut line = Vec::new();
        if let Some(offset_s) = self.uptime_offset_s {
            line.extend(["unshare".to_owned(), format!("--boottime={offset_s}")]);
            line.push("--time".to_owned());
        }
        line.extend(["setpriv", "--bounding-set=-dac_override"].map(String::from));
        line.push(path_text(&service.program));
        line.extend_from_slice(&service.arguments);

        let (program, arguments) = self.boot_id.command(line[0].as_ref(), &line[1..]);
        let mut environment = service.environment.clone();
        environment.extend(self.clock_environment());

        let on_machine = Service {
            program,
            arguments,
            environment,
            ..service.clone()
        };
        on_machine.start()
    }

    /// Gives its wall clock to a process that needs no more of it.
    pub(crate) fn clock_environment(&self) -> Vec<(String, String)> {
        self.clock.environment()
    }

    pub(crate) fn reboot(&mut self) {
        self.boot_id.reboot();
        self.uptime_offset_s = self.uptime_offset_s.map(|_| offset_of_boot_s());
    }

    /// Sets its wall clock to the real one plus `elapsed`, and wrong by so many days.
    pub(crate) fn set_clock(&self, elapsed: Duration, error_days: i64) {
        let offset_s = elapsed.as_secs().cast_signed() + error_days * DAY_S;

        self.clock
            .set(Duration::from_secs(offset_s.unsigned_abs()), offset_s >= 0);
    }

    /// Advances its boot clock for the next process, if it has one of its own.
    pub(crate) fn add_uptime(&mut self, time: Duration) {
        if let Some(offset_s) = &mut self.uptime_offset_s {
            *offset_s += time.as_secs().cast_signed();
        }
    }

    pub(crate) fn has_boot_clock(&self) -> bool {
        self.uptime_offset_s.is_some()
    }
}

/// The offset with which a boot clock shows a few seconds now.
fn offset_of_boot_s() -> i64 {
    BOOT_S - sys::clock::boottime().as_secs().cast_signed()
}

/// Before Linux 6.2 only the children of a process enter its new namespace, so the clock is read.
fn has_time_namespaces() -> bool {
    let ahead_s = sys::clock::boottime().as_secs().cast_signed() + DAY_S;
    let offset = format!("--boottime={DAY_S}");

    let mut unshare = Command::new("unshare");
    unshare.args(["--time", &offset, "cat", "/proc/uptime"]);
    let Ok(output) = unshare.output() else {
        return false;
    };

    let text = String::from_utf8_lossy(&output.stdout);
    let uptime_s = text.split('.').next().and_then(|it| it.parse().ok());
    uptime_s >= Some(ahead_s)
}

/// How long a machine has been up when its services start.
const BOOT_S: i64 = 5;
const DAY_S: i64 = 86_400;
