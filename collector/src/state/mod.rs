//! The running collector: its store, its memory and its view of the cluster, shared by all tasks.

mod delivery;
mod disks;
mod evaluation;
mod feeds;
mod imports;
mod indicators;
mod maintenance;
mod reports;
mod scan_reports;
mod siem;
mod status;
mod worker;
mod writer;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

use common::confirmed_time::ConfirmedClock;
use common::error::Error;
use common::known_store::KnownStore;
use common::reason::Reason;
use kms_client::Client;

use self::disks::Disks;
use self::evaluation::Evaluator;
use self::writer::{Health, Writer};
use crate::cluster::access::Access;
use crate::cluster::cases::Cases;
use crate::cluster::directory::Directory;
use crate::config::Config;
use crate::edge_sources::EdgeSources;
use crate::feeds::{FeedBounds, Feeds};
use crate::firewalls::Firewalls;
use crate::known;
use crate::model::Observations;
use crate::ports::Ports;
use crate::radius_hosts::RadiusHosts;
use crate::siem::Siem;
use crate::store::Reader;
use crate::vendors::Vendors;

/// Everything that requests and background jobs use.
///
/// Whoever changes `observations` holds `writer` first. The locks are taken on blocking threads.
pub(crate) struct Collector {
    pub(crate) client: Client,
    pub(crate) access: Access,
    pub(crate) cases: Cases,
    pub(crate) directory: Directory,
    pub(crate) vendors: Vendors,
    pub(crate) feeds: Feeds,
    bounds: FeedBounds,
    pub(crate) firewalls: Firewalls,
    pub(crate) radius_hosts: RadiusHosts,
    pub(crate) ports: Ports,
    pub(crate) edge_sources: EdgeSources,
    evaluator: Evaluator,
    disks: Disks,
    /// The time by which it deletes, and whether that has kept something at the last expiry.
    clock: ConfirmedClock,
    is_expiry_postponed: AtomicBool,
    known_store: KnownStore,
    store_bytes_max: u64,
    observations: RwLock<Observations>,
    /// Dropped before the writer, which then folds the write-ahead log into the file.
    reader: Mutex<Reader>,
    siem: Siem,
    writer: Mutex<Writer>,
    health: Mutex<Health>,
}

impl Collector {
    /// Opens the store; it does not wait for the cluster.
    pub(crate) fn open(config: &Config, client: Client) -> Result<Self, Error> {
        let vendors = Vendors::load(config.oui_file.as_deref())?;
        let known_store = known::known_store(config);
        let mut store = known::open(&known_store, config.store_bytes_max)?;
        let observations = store.load(sys::clock::wall_ms())?;
        let reports = observations.reporters.values().map(|it| it.last_report_ms);
        Ok(Self {
            clock: ConfirmedClock::open(&config.data_dir, reports.max()),
            is_expiry_postponed: AtomicBool::new(false),
            access: Access::new(client.clone()),
            cases: Cases::default(),
            directory: Directory::new(client.clone()),
            client,
            vendors,
            feeds: Feeds::load(&mut store.reader()?, config.store_bytes_max)?,
            bounds: config.bounds.clone(),
            firewalls: Firewalls::default(),
            radius_hosts: RadiusHosts::default(),
            ports: Ports::default(),
            edge_sources: EdgeSources::default(),
            evaluator: Evaluator::new(store.load_findings()?)?,
            disks: Disks::watch(config),
            known_store,
            store_bytes_max: config.store_bytes_max,
            observations: RwLock::new(observations),
            reader: Mutex::new(store.reader()?),
            siem: Siem::open(&config.siem, &store)?,
            health: Mutex::new(Health {
                usage: store.usage()?,
                problem: None,
            }),
            writer: Mutex::new(Writer::new(store)),
        })
    }

    /// Runs `work` on a thread that may block. It runs to its end even if the caller gives up.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let collector = Arc::clone(self);
        let done = tokio::task::spawn_blocking(move || work(&collector)).await;
        done.map_err(|error| {
            Error::new(Reason::Internal, "a task of the collector has failed").with_source(error)
        })?
    }

    pub(crate) fn observations(&self) -> RwLockReadGuard<'_, Observations> {
        let locked = self.observations.read();
        locked.unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn reader(&self) -> MutexGuard<'_, Reader> {
        locked(&self.reader)
    }
}

/// A panic leaves no half change: transactions roll back, and memory follows commits.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
