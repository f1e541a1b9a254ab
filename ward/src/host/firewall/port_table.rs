//! The table of a box's port in its kernel: loaded whenever it is missing, saved for the next boot,
//! and read for the audit.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use common::local_order::{LocalOrder, LocalOrderKind};
use gateway_proxy::config::{Config, Inline};
use gateway_proxy::local_orders::LocalOrdersFile;
use gateway_proxy::port::{LoadedPort, PortFiles};
use inventory::PortMode;
use kms_client::documents::PortRules;
use prost_reflect::prost::Message;
use segments::port::PortFilter;
use segments::port_nft::{TABLE, script};

use super::backstop;
use super::kernel::{load_until_repeated, run, run_nft, shell};
use super::netlink::nftables::{counted_elements, counters};
use super::port_audit::{Auditor, Reading};
use super::status_file::{StatusFile, write_if_changed};
use crate::error::{Failure, Reason};
use crate::output::json;

pub(crate) struct PortTable {
    files: PortFiles,
    /// The orders of this host, as they were last readable.
    local_orders: Vec<LocalOrder>,
    auditor: Auditor,
    boot_script: Option<PathBuf>,
    /// What this process has loaded last, and what the kernel listed then.
    loaded: Option<(String, Vec<u8>)>,
    /// What the last check has found or loaded, with the time at which it was last recorded.
    confirmed: Option<LoadedPort>,
    evidence: StatusFile,
    latest_audit: StatusFile,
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

struct Scripts {
    /// For `nft -f`.
    table: String,
    /// For the shell.
    backstop: String,
}

impl PortTable {
    /// Its scripts for the next boot are saved next to `boot_script`, that of the routes.
    pub(crate) fn new(config: &Config, boot_script: Option<&Path>) -> Self {
        let files = PortFiles::new(&config.state_dir);
        Self {
            auditor: Auditor::new(files.audit()),
            evidence: StatusFile::in_memory(files.loaded_path()),
            latest_audit: StatusFile::in_memory(files.audit_path()),
            files,
            local_orders: Vec::new(),
            boot_script: boot_script.map(|path| path.with_extension("port.nft")),
            loaded: None,
            confirmed: None,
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

    /// Loads the last table again, without the time that a check takes.
    pub(super) fn restore(&self) -> Result<(), Failure> {
        let loaded = self.loaded.as_ref().filter(|_| self.confirmed.is_some());
        loaded.map_or(Ok(()), |(script, _)| run_nft(script))
    }

    /// Makes sure that the kernel has the rules that the gateway has saved.
    /// Without them it changes nothing, so that a lost file opens no port.
    pub(crate) fn ensure(&mut self, config: &Config) -> Result<(), Failure> {
        self.confirmed = None;
        let Some(inline) = &config.inline else {
            return Ok(());
        };
        let rules = match self.files.rules() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(|it| Failure::io("cannot read the rules of the port", &it))?,
        };
        let filter = self.filter(&rules, config);
        self.is_isolated = filter.mode == PortMode::Isolate;

        let scripts = Scripts {
            table: script(&filter, &inline.device_port),
            backstop: backstop::port_script(inline, &filter),
        };
        self.load(&scripts, inline)?;
        self.save(&scripts).map_err(not_saved)?;

        self.confirmed = Some(LoadedPort {
            boot_id: sys::clock::boot_id(),
            checked_s: 0,
            mode: filter.mode.to_string(),
            rules,
        });
        Ok(())
    }

    /// The cluster's rules, unless an order of this host isolates the port's device.
    fn filter(&mut self, rules: &PortRules, config: &Config) -> PortFilter {
        // As in the gateway, which reports it, a lost or damaged file ends no order.
        if let Ok(Some(orders)) = LocalOrdersFile::new(&config.state_dir).load() {
            self.local_orders = orders;
        }

        let has_order = |device: &String| {
            let mut orders = self.local_orders.iter();
            orders.any(|order| order.applies_to(LocalOrderKind::IsolateDevice, device))
        };
        PortFilter::new(&PortRules {
            is_isolated: rules.is_isolated || rules.devices.iter().any(has_order),
            ..rules.clone()
        })
    }

    /// Renews the evidence and the audit. The caller knows that the kernel has not lost the rules
    /// since `ensure`.
    pub(super) fn refresh(&mut self) -> Result<(), Failure> {
        let now_s = sys::clock::boottime().as_secs();
        let checked_s = now_s - now_s % RECORD_INTERVAL_S;
        let Some(loaded) = self
            .confirmed
            .as_mut()
            .filter(|it| it.checked_s != checked_s)
        else {
            return Ok(());
        };
        let Some(reading) = read_counters() else {
            return Ok(());
        };

        loaded.checked_s = checked_s;
        let evidence = json(&*loaded)?;
        self.evidence
            .write(evidence.as_bytes())
            .map_err(not_saved)?;

        let now_ms = sys::clock::wall_ms();
        let Some(update) = self.auditor.add(&reading, &loaded.rules, now_ms) else {
            return Ok(());
        };
        // First, since the link replaces the only copy that a release has saved.
        let saved = if update.must_be_saved {
            self.files.save_audit(update.audit)
        } else {
            Ok(())
        };
        let reported = self.latest_audit.write(&update.audit.encode_to_vec());
        saved.and(reported).map_err(not_saved)
    }

    fn load(&mut self, scripts: &Scripts, inline: &Inline) -> Result<(), Failure> {
        let backstop = backstop::port_check_script(inline);
        // Without the elements of sets and the values of counters.
        let check = format!("nft -s -t list table {TABLE} || exit\n{backstop}");
        let list = || shell(&check).map(|it| it.stdout);
        if let Some((loaded, listing)) = &self.loaded
            && *loaded == scripts.table
            && *listing == list()?
        {
            self.state = PortState::Loaded;
            return Ok(());
        }
        self.state = PortState::Failed;
        let former = self.loaded.as_ref().map(|(_, listing)| listing);
        let listing = load_until_repeated(former, || {
            run_nft(&scripts.table)?;
            // As soon as the kernel has taken the table: a reload of the saved scripts would bring
            // back the former one. The caller saves again, and reports a failure.
            drop(self.save(scripts));

            run(&scripts.backstop)?;
            list()
        })?;
        if listing.is_empty() {
            let sentence = "the rules of the port were removed as soon as they were loaded";
            return Err(Failure::new(Reason::NOT_APPLIED, sentence));
        }
        self.state = PortState::Loaded;
        tracing::info!("rules of the port loaded");
        self.loaded = Some((scripts.table.clone(), listing));
        Ok(())
    }

    fn save(&self, scripts: &Scripts) -> io::Result<()> {
        let Some(path) = &self.boot_script else {
            return Ok(());
        };

        write_if_changed(path, scripts.table.as_bytes(), 0o600)?;
        write_if_changed(
            &path.with_extension("sh"),
            scripts.backstop.as_bytes(),
            0o600,
        )
    }
}

/// `None` without the table.
fn read_counters() -> Option<Reading> {
    Some(Reading {
        sent: *counters(TABLE).ok()?.get("sent")?,
        elements: counted_elements(TABLE).ok()?,
    })
}

fn not_saved(error: io::Error) -> Failure {
    Failure::io("the rules of the port are loaded, and not recorded", &error)
}

const RECORD_INTERVAL_S: u64 = 2;
