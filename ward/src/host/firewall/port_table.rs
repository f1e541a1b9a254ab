//! The table of a box's port in its kernel: loaded whenever it is missing, saved for the next boot,
//! and read for the audit.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use gateway_proxy::config::{Config, Inline};
use gateway_proxy::port::{LoadedPort, PortFiles};
use inventory::PortMode;
use segments::port::PortFilter;
use segments::port_nft::{TABLE, script};

use super::backstop;
use super::kernel::{run, run_nft, shell};
use super::port_audit::Auditor;
use crate::error::{Failure, Reason};

pub(crate) struct PortTable {
    files: PortFiles,
    auditor: Auditor,
    boot_script: Option<PathBuf>,
    /// What this process has loaded and saved last, and what the kernel listed then.
    loaded: Option<(String, Vec<u8>)>,
    recorded: Option<LoadedPort>,
    state: PortState,
    is_isolated: bool,
}

/// Whether the kernel has the port's rules, even if that could not be recorded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PortState {
    NotArrived,
    Failed,
    Loaded,
}

impl PortTable {
    /// Its script for the next boot is saved next to `boot_script`, that of the routes.
    pub(crate) fn new(config: &Config, boot_script: Option<&Path>) -> Self {
        let files = PortFiles::new(&config.state_dir);
        Self {
            auditor: Auditor::new(files.audit()),
            files,
            boot_script: boot_script.map(|path| path.with_extension("port.nft")),
            loaded: None,
            recorded: None,
            state: PortState::NotArrived,
            is_isolated: false,
        }
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.state == PortState::Loaded
    }

    pub(crate) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Whether there are rules, and the kernel has not taken them.
    pub(crate) fn has_failed(&self) -> bool {
        self.state == PortState::Failed
    }

    /// Makes sure that the kernel has the rules that the gateway has saved, and records that.
    /// Without them it changes nothing, so that a lost file opens no port.
    pub(crate) fn ensure(&mut self, config: &Config) -> Result<(), Failure> {
        let Some(inline) = &config.inline else {
            return Ok(());
        };
        let rules = match self.files.rules() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(|it| Failure::io("cannot read the rules of the port", &it))?,
        };
        let filter = PortFilter::new(&rules);
        self.is_isolated = filter.mode == PortMode::Isolate;
        self.load(&filter, inline)?;
        let now_s = sys::clock::boottime().as_secs();
        let loaded = LoadedPort {
            boot_id: sys::clock::boot_id(),
            checked_s: now_s - now_s % RECORD_INTERVAL_S,
            mode: filter.mode.to_string(),
            rules,
        };
        if self.recorded.as_ref() == Some(&loaded) {
            return Ok(());
        }
        self.files.save_loaded(&loaded).map_err(not_saved)?;
        let devices = &self.recorded.insert(loaded).rules.devices;
        let counters = shell(&format!("nft -j -p list table {TABLE}\n"))?.stdout;
        if let Some(audit) = self.auditor.add(&counters, devices, sys::clock::wall_ms()) {
            self.files.save_audit(audit).map_err(not_saved)?;
        }
        Ok(())
    }

    fn load(&mut self, filter: &PortFilter, inline: &Inline) -> Result<(), Failure> {
        let script = script(filter, &inline.device_port);
        let backstop = backstop::port_check_script(inline);
        // Without the elements of sets and the values of counters.
        let check = format!("nft -s -t list table {TABLE} || exit\n{backstop}");
        let list = || shell(&check).map(|it| it.stdout);
        if let Some((loaded, listing)) = &self.loaded
            && *loaded == script
            && *listing == list()?
        {
            self.state = PortState::Loaded;
            return Ok(());
        }
        self.state = PortState::Failed;
        run_nft(&script)?;
        run(&backstop::port_script(inline, filter))?;
        let listing = list()?;
        if listing.is_empty() {
            let sentence = "the rules of the port were removed as soon as they were loaded";
            return Err(Failure::new(Reason::NOT_APPLIED, sentence));
        }
        self.state = PortState::Loaded;
        if let Some(path) = &self.boot_script {
            sys::file::write_atomic(path, script.as_bytes(), 0o600).map_err(not_saved)?;
        }
        tracing::info!("rules of the port loaded");
        self.loaded = Some((script, listing));
        Ok(())
    }
}

fn not_saved(error: io::Error) -> Failure {
    Failure::io("the rules of the port are loaded, and not recorded", &error)
}

const RECORD_INTERVAL_S: u64 = 2;
