//! The table of the segments in a router's kernel, and its copy for the next start.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::released_text::segment_script::is_segment_script;
use segments::nft;

use super::kernel::{load_until_repeated, not_loaded, run, run_nft, shell};
use super::netlink::notifications::{Notification, Part};
use super::netlink::subscription::Subscription;
use crate::error::{Failure, Reason};

/// A thread restores it whenever the kernel announces a change, also while the caller waits for the
/// cluster. That thread runs until the process ends.
#[derive(Clone)]
pub(crate) struct SegmentTable(Arc<Mutex<Table>>);

struct Table {
    path: Option<PathBuf>,
    /// What the file had at the start.
    saved: Option<String>,
    /// What the kernel is to have; `None` leaves it as it is.
    script: Option<String>,
    /// `None` until the orders are read.
    isolated: Option<BTreeSet<IpAddr>>,
    /// What this process has loaded last, and what the kernel listed then.
    loaded: Option<(String, Vec<u8>)>,
    /// Whether the kernel was seen to have that, and has announced no change since.
    is_confirmed: bool,
    /// The script that the file has.
    written: Option<String>,
}

impl SegmentTable {
    /// Loads the saved rules, or else tests that it may load any.
    pub(crate) fn open(path: Option<PathBuf>) -> Result<Self, Failure> {
        run("nft list tables\n")?;
        let failed = |error: std::io::Error| not_loaded(&error.to_string());
        let notifications = Subscription::start().map_err(failed)?;
        let table = Self(Arc::new(Mutex::new(Table::open(path)?)));

        let shared = table.clone();
        let thread = std::thread::Builder::new().name("segments".into());
        let spawned = thread.spawn(move || shared.restore_loop(&notifications));
        spawned.map(|_| table).map_err(failed)
    }

    /// Without a script, only the isolated addresses change in the rules of the start.
    pub(crate) fn set(&self, script: Option<String>, isolated: BTreeSet<IpAddr>) {
        self.lock().set(script, isolated);
    }

    /// Makes sure that the kernel has the rules, and the file too. If nft refuses them, the
    /// isolated addresses change all the same.
    pub(crate) fn ensure(&self) -> Result<(), Failure> {
        self.lock().ensure()
    }

    fn restore_loop(&self, notifications: &Subscription) {
        let may_concern_table = |(_, notification): &(_, Notification)| {
            if let Notification::Rules(Part::Table(name), _) = notification {
                return name == nft::TABLE;
            }
            *notification == Notification::Overflow
        };

        let mut checked = sys::clock::monotonic();
        loop {
            notifications.wait(SAFETY_INTERVAL.saturating_sub(checked.elapsed()));
            let is_announced = notifications.take().iter().any(may_concern_table);
            if is_announced || checked.elapsed() >= SAFETY_INTERVAL {
                self.lock().is_confirmed = false;
                // The caller's next `ensure` tries again, and reports a failure.
                drop(self.ensure());
                checked = sys::clock::monotonic();
                std::thread::sleep(PAUSE_MIN);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    fn open(path: Option<PathBuf>) -> Result<Self, Failure> {
        let saved = match path.as_ref().map(std::fs::read_to_string) {
            Some(Ok(script)) if is_segment_script(&script) => Some(script),
            Some(Ok(_)) => {
                let error = std::io::Error::other("it has something else; name a new file");
                return Err(Failure::io("the file of --out is not replaced", &error));
            }
            Some(Err(error)) if error.kind() != ErrorKind::NotFound => {
                return Err(Failure::io("cannot read the saved rules", &error));
            }
            Some(Err(_)) | None => None,
        };
        let mut table = Self {
            path,
            script: saved.clone(),
            written: saved.clone(),
            saved,
            isolated: None,
            loaded: None,
            is_confirmed: false,
        };
        if let Err(failure) = table.ensure() {
            tracing::error!("{failure}");
        }
        Ok(table)
    }

    fn set(&mut self, script: Option<String>, isolated: BTreeSet<IpAddr>) {
        let former = self.saved.as_deref().unwrap_or_default();
        self.script = Some(script.unwrap_or_else(|| nft::with_isolation(former, &isolated)));
        self.isolated = Some(isolated);
    }

    fn ensure(&mut self) -> Result<(), Failure> {
        let Some(script) = self.script.clone() else {
            return Ok(());
        };
        let loaded = self.load(&script);
        if let Some(isolated) = self.isolated.as_ref().filter(|_| loaded.is_err()) {
            let former = self.loaded.as_ref().map_or("", |(it, _)| it.as_str());
            let fallback = nft::with_isolation(former, isolated);
            self.load(&fallback)?;
        }
        loaded
    }

    fn load(&mut self, script: &str) -> Result<(), Failure> {
        let list = || shell(&format!("nft list table {}\n", nft::TABLE)).map(|it| it.stdout);
        let is_loaded = match &self.loaded {
            Some((loaded, listing)) => {
                loaded == script && (self.is_confirmed || *listing == list()?)
            }
            None => false,
        };
        if !is_loaded {
            self.is_confirmed = false;
            let former = self.loaded.as_ref().map(|(_, listing)| listing);
            let listing = load_until_repeated(former, || run_nft(script).and_then(|()| list()))?;
            if listing.is_empty() {
                let sentence = "the rules were removed as soon as they were loaded";
                return Err(Failure::new(Reason::NOT_APPLIED, sentence));
            }
            self.loaded = Some((script.to_owned(), listing));
            tracing::info!("firewall rules loaded");
        }
        self.is_confirmed = true;

        let is_written = self.written.as_deref() == Some(script);
        if let Some(path) = self.path.as_ref().filter(|_| !is_written) {
            match sys::file::write_atomic_as_caller(path, script.as_bytes(), 0o600) {
                Ok(()) => self.written = Some(script.to_owned()),
                Err(error) => {
                    tracing::error!("the rules are not saved for the next start: {error}");
                }
            }
        }
        Ok(())
    }
}

const PAUSE_MIN: Duration = Duration::from_millis(200);
/// For changes that nothing announces.
const SAFETY_INTERVAL: Duration = Duration::from_secs(60);
