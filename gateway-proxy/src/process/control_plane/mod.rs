//! What the control runtime keeps going: the gateway's identity, its devices' certificates, its
//! announcement, the orders it obeys, the archive.

mod announce;
mod apply_config;
mod archive_format;
mod archive_jobs;
mod delivery;
mod hold_folder;
mod holds;
mod local_orders;
mod partners;
mod reports;
mod service_checks;
mod settings_copy;
mod store_checks;
mod untraced_runs;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use archive::maintenance::RunningJob;
use archive::maintenance::retention::RetentionClock;
use archive::tap::{NullTap, TapFactory};
use archive::writer::{self, ArchiveWriter, WriterConfig};
use common::error::Error;
use common::ids::DeviceId;
use common::reason::Reason;
use envelope::segment::SegmentFormat;
use kms_client::Client;
use kms_client::model::{ContainLevel, GatewayRole};
use net::identity::{Identity, Lineage, Role as SpiffeRole, SpiffeId};
use net::tls::{ALPN_TUNNEL, ExpectedPeer, ExpiryCheck, server_config};
use rustls::ServerConfig;
use sys::store_thread;
use sys::task::AbortOnDrop;
use tokio::sync::{mpsc, watch};

pub(super) use self::apply_config::PreparedConfig;
use self::apply_config::open_routes;
use self::archive_format::FormatSource;
use self::archive_jobs::{AdoptedArchive, JobContext};
use self::hold_folder::HoldFolder;
use self::holds::HoldExchange;
pub(super) use self::local_orders::LocalOrderFollower;
use self::reports::Reports;
pub(super) use self::reports::SharedStatus;
use super::cluster_routes::{
    Outcome, RouteEvent, follow_loop, report_loop, retry_loop, settings_loop,
};
use super::containment_sync::ContainmentSync;
use super::draining::DrainingProcesses;
use super::{internal, lease_ahead, recent_gap, spawn_owned};
use crate::admission::DeviceTable;
use crate::config::{Config, CoreConfig, ReverseListener, RoleConfig};
use crate::core::{CoreContext, UntracedRuns};
use crate::edge::{EdgeContext, EdgeRoutes, HealthChecker};
use crate::limits::CERTIFICATE_CHECK_INTERVAL;
use crate::process::KmsDataKeys;
use crate::process::health::Health;
use crate::socket::tls::session::TUNNEL_PROTOCOLS;
use crate::timeouts::Timeouts;
use crate::{reporting, stores, telemetry};

/// What the data threads do, and share.
#[derive(Clone)]
pub(super) enum DataPlane {
    Edge {
        shared: EdgeContext,
        edge_routes: EdgeRoutes,
    },
    Core {
        shared: CoreContext,
        reverse: Vec<Arc<ReverseListener>>,
    },
}

/// A gateway that can serve.
pub(super) struct ControlPlane {
    pub(super) role: DataPlane,
    /// The same, for tasks.
    current_role: Arc<ArcSwap<DataPlane>>,
    client: Client,
    containment: ContainmentSync,
    announcement: Announcement,
    announced: watch::Sender<bool>,
    /// Every device has a certificate, or has had one since the start.
    certified: watch::Sender<bool>,
    certificates: Option<AbortOnDrop<()>>,
    cores: HealthChecker,
    /// Keep the orders and routes of the KMS, and acknowledge them.
    answers: Vec<AbortOnDrop<()>>,
    archive: Option<ArchiveWriter>,
    adopted: Vec<AdoptedArchive>,
    identity_dir: PathBuf,
    /// The folder of its archive, also of the last one while archiving is off.
    hold_folder: Option<HoldFolder>,
    /// Present with an archive, like the next two.
    archive_settings: Option<WriterConfig>,
    retention_clock: Option<RetentionClock>,
    leases: Option<Arc<KmsDataKeys>>,
    /// The jobs on the archive.
    jobs: Vec<RunningJob>,
    tasks: Vec<AbortOnDrop<()>>,
    reports: Reports,
}

#[derive(Clone)]
struct Announcement {
    role: GatewayRole,
    address: Option<String>,
}

/// Reads what is on disk. The KMS is not needed for that.
pub(super) async fn prepare(config: &Config) -> Result<ControlPlane, Error> {
    let client = open_client(config)?;
    let identity = client.identity();
    // First: certificates on disk and the gaps of the archive's recovery are reported, too.
    let reports = Reports::new(config, &client);
    let mut gateway = match &config.role {
        RoleConfig::Edge(_) => prepare_edge(config, &identity, client),
        RoleConfig::Core(core) => prepare_core(config, core, identity, client).await?,
    };
    let checks = store_checks::state_loop(stores::state(config), gateway.health().clone());
    gateway.spawn_task("state folder", checks);
    Ok(ControlPlane { reports, ..gateway })
}

pub(super) fn open_client(config: &Config) -> Result<Client, Error> {
    let builder = Client::builder().dir(&config.identity_dir);
    let client = builder.random_first_node().open()?;
    require_gateway(config, &client.identity())?;
    Ok(client)
}

impl ControlPlane {
    fn new(
        role: DataPlane,
        client: Client,
        containment: ContainmentSync,
        announcement: Announcement,
    ) -> Self {
        Self {
            current_role: Arc::new(ArcSwap::from_pointee(role.clone())),
            role,
            client,
            containment,
            announcement,
            announced: watch::Sender::new(false),
            certified: watch::Sender::new(false),
            certificates: None,
            cores: HealthChecker::default(),
            answers: Vec::new(),
            archive: None,
            adopted: Vec::new(),
            identity_dir: PathBuf::new(),
            hold_folder: None,
            archive_settings: None,
            retention_clock: None,
            leases: None,
            jobs: Vec::new(),
            tasks: Vec::new(),
            reports: Reports::default(),
        }
    }

    pub(super) fn start(&mut self) -> Result<(), Error> {
        self.announce();
        self.follow_orders();
        self.renew_device_certificates();
        self.watch_cores();
        self.start_archive_jobs()
            .map_err(|error| internal("cannot start the archive's jobs", error))
    }

    /// Gets and renews the certificates of the devices that have a route now.
    pub(super) fn renew_device_certificates(&mut self) {
        let DataPlane::Edge { edge_routes, .. } = &self.role else {
            self.certified.send_replace(true);
            return;
        };
        let devices = edge_routes.devices.clone();
        let client = self.client.clone();
        let device_table = self.device_table();
        let mut announced = self.announced.subscribe();
        let certified = self.certified.clone();
        let certify = async move {
            let obtain = async {
                if !devices.are_all_certified() {
                    // Only a known edge gets certificates for devices. When the sender is dropped,
                    // so is this gateway.
                    drop(announced.wait_for(|announced| *announced).await);
                }
                devices.obtain_missing(&client, &device_table).await;
                certified.send_replace(true);
            };
            futures::join!(devices.renew_loop(&client, &device_table), obtain);
        };
        self.certificates = Some(spawn_owned("device certificates", certify));
    }

    /// Looks after the cores that the routes of now lead to.
    pub(super) fn watch_cores(&self) {
        if let DataPlane::Edge { edge_routes, .. } = &self.role {
            let has_floating_address = !self.health().floating().addresses().is_empty();
            let floating = has_floating_address.then(|| self.health().floating().clone());
            self.cores.apply(edge_routes, floating);
            self.health().set_routes(edge_routes);
        }
    }

    /// What is not done for its devices.
    pub(super) fn health(&self) -> &Health {
        self.containment.health()
    }

    /// Its cores, as it sees them.
    pub(super) fn cores(&self) -> HealthChecker {
        self.cores.clone()
    }

    /// Returns when every device has a certificate, and it is known which may communicate.
    pub(super) fn prepared(&self) -> impl Future<Output = ()> + use<> {
        let mut certified = self.certified.subscribe();
        let known = self.containment.synced();
        async move {
            drop(certified.wait_for(|certified| *certified).await);
            known.await;
        }
    }

    /// Returns when it is [prepared](Self::prepared), or serves what it can without the KMS.
    pub(super) fn started(&self) -> impl Future<Output = ()> + use<> {
        let prepared = self.prepared();
        let offline = self.containment.offline();
        async move {
            tokio::select! {
                () = prepared => {}
                () = offline => {}
            }
        }
    }

    /// Holds flows to the orders of the KMS, and requests leases.
    fn follow_orders(&mut self) {
        self.tasks.extend(self.containment.follow());
    }

    /// Acknowledges the orders, as the one process of this gateway that does.
    pub(super) fn acknowledge_orders(&mut self, state_dir: &Path) {
        self.containment.load_saved();
        let predecessors = DrainingProcesses::find(state_dir);
        let delivery = self.monitor_delivery(state_dir, predecessors.clone());
        let plain_flows = spawn_owned("plain flows", predecessors.clone().count_plain_flows());
        self.answers = self.containment.answer(predecessors);
        self.answers.extend([delivery, plain_flows]);
    }

    /// Follows the cluster's routes and reports what comes of them, as the one process of this
    /// gateway that does. Called after [`acknowledge_orders`](Self::acknowledge_orders).
    pub(super) fn follow_routes(
        &mut self,
        state_dir: &Path,
        events: mpsc::Sender<impl From<RouteEvent> + Send + 'static>,
        outcome: watch::Receiver<Arc<Outcome>>,
    ) {
        let follow = follow_loop(
            self.client.clone(),
            self.device_table(),
            state_dir.to_owned(),
            events.clone(),
        );
        let settings = settings_loop(self.client.clone(), outcome.clone());
        let report = report_loop(self.client.clone(), self.health().clone(), outcome);
        let mut announced = self.announced.subscribe();
        let follow = async move {
            // Only a known gateway has routes. When the sender is dropped, so is this gateway.
            drop(announced.wait_for(|announced| *announced).await);
            tokio::join!(follow, settings);
        };
        self.answers.extend([
            spawn_owned("routes", follow),
            spawn_owned("route retries", retry_loop(events)),
            spawn_owned("route reports", report),
        ]);
    }

    /// Leaves to another process what only one may do. Orders and leases are followed as before.
    pub(super) fn release_exclusive(&mut self) {
        self.containment.stop_reporting_condition();
        self.answers.clear();
        self.certificates = None;
    }

    pub(super) fn device_table(&self) -> DeviceTable {
        self.containment.device_table()
    }

    pub(super) fn archives(&self) -> bool {
        self.archive.is_some()
    }

    /// Starts the jobs on the archive of a core.
    ///
    /// # Errors
    /// The system has no thread to give, or the store's settings are wrong.
    fn start_archive_jobs(&mut self) -> io::Result<()> {
        if let DataPlane::Edge { .. } = &self.role {
            return Ok(());
        }
        let has_register = self.report_retention();
        let context = JobContext {
            client: self.client.clone(),
            leases: self.leases.clone(),
            announced: self.announced.subscribe(),
        };

        let segments = self.archive.as_ref().map(ArchiveWriter::segments);
        let (Some(segments), Some(settings), Some(time)) =
            (segments, &self.archive_settings, &self.retention_clock)
        else {
            // Without an archive the job reports no data keys. Only the register keeps the count of
            // a former archive after that.
            let folder = self.hold_folder.as_ref();
            let announced = if folder.is_some_and(HoldFolder::may_have_segments) {
                has_register
            } else {
                context.announced.clone()
            };
            self.jobs.push(
                JobContext {
                    announced,
                    ..context
                }
                .start_without_archive()?,
            );
            return Ok(());
        };

        self.health()
            .archive_to(segments.clone(), settings.upload.is_some());
        self.health().set_data_keys(self.leases.clone());
        self.jobs
            .extend(context.start(segments, settings, time.clone())?);
        let adopted = self.adopted.iter().map(|it| it.writer.segments());
        self.health().set_adopted_archives(adopted.collect());
        for adopted in &self.adopted {
            let time = RetentionClock {
                confirmed: time.confirmed.clone(),
                postponed: Arc::default(),
            };
            self.jobs
                .extend(context.start(adopted.writer.segments(), &adopted.settings, time)?);
        }

        self.follow_untraced_runs();
        self.watch_archive();
        self.lease_ahead();
        Ok(())
    }

    fn follow_untraced_runs(&mut self) {
        if let DataPlane::Core { shared, .. } = &self.role
            && let Some(runs) = shared.untraced_runs.clone()
        {
            let task = untraced_runs::follow(self.client.clone(), runs, self.announced.subscribe());
            self.spawn_task("untraced runs", task);
        }
    }

    /// Records the jumps of the clock, and reports the legal holds. Returns whether the cluster
    /// has answered with its register.
    fn report_retention(&mut self) -> watch::Receiver<bool> {
        if let Some(clock) = self.retention_clock.clone() {
            let warn = |error| tracing::warn!(%error, "the confirmed time is not stored");
            self.spawn_task("confirmed time", async move {
                match clock.confirmed.run(warn).await {}
            });
        }

        let adopted = self.adopted.iter().map(|it| &it.settings);
        let all_settings = self.archive_settings.iter().chain(adopted);
        let (answered, has_register) = watch::channel(false);
        let exchange = HoldExchange {
            client: self.client.clone(),
            identity_dir: self.identity_dir.clone(),
            own: self.hold_folder.clone(),
            adopted: self.adopted.iter().map(|it| it.folder.clone()).collect(),
            registers: all_settings.map(|it| it.register.clone()).collect(),
            clock: self.retention_clock.clone(),
            has_register: answered,
        };
        self.spawn_task("legal holds", exchange.run(self.announced.subscribe()));
        has_register
    }

    /// Requests the data keys that the archive lacks, but for revoked devices.
    fn watch_archive(&mut self) {
        let device_table = self.device_table();
        let is_revoked = move |device: &DeviceId| {
            let containment = device_table.containment(device);
            containment.is_some_and(|it| it.level == ContainLevel::Revoke)
        };
        let watching = self.archive.as_ref().map(|it| it.watch(is_revoked));
        if let Some(watching) = watching {
            self.spawn_task("archive watch", watching);
        }
    }

    /// Holds data keys ready for quiet devices.
    fn lease_ahead(&mut self) {
        let (Some(archive), Some(keys)) = (&self.archive, self.leases.clone()) else {
            return;
        };

        let health = self.health().clone();
        let pinning = lease_ahead::pin_loop(keys, archive.segments(), health, self.device_table());
        self.spawn_task("leases ahead", pinning);
    }

    /// Lets an archive that hangs be noticed, which would otherwise delay [`close`](Self::close).
    pub(super) async fn prepare_close(&self) {
        if let Some(archive) = &self.archive {
            archive.prepare_stop().await;
        }
    }

    /// Ends all tasks, the archive last: it still leases data keys while it writes.
    pub(super) async fn close(mut self) {
        let jobs = self.jobs;
        let archive = self.archive;
        let adopted = Vec::from_iter(self.adopted.into_iter().map(|it| it.writer));
        let state_dir = self.archive_settings.and_then(|it| it.state_dir);
        if !jobs.is_empty() || archive.is_some() {
            let stop = move || {
                // Before the writer: they work in the folder that it has locked.
                let timeout = archive
                    .as_ref()
                    .map_or(store_thread::TIMEOUT, ArchiveWriter::job_timeout);
                if !RunningJob::stop_all(jobs, timeout) {
                    tracing::warn!("a job of the archive has not ended; the next start resumes it");
                    let writers = archive.iter().chain(&adopted);
                    writers.for_each(ArchiveWriter::retain_lock);
                }

                archive.into_iter().for_each(ArchiveWriter::stop);
                state_dir.inspect(|dir| recent_gap::save(dir));
                adopted.into_iter().for_each(ArchiveWriter::stop);
            };
            let stopped = tokio::task::spawn_blocking(stop).await;
            if let Err(error) = stopped {
                tracing::error!(%error, "the archive was not closed completely");
            }
        }
        self.reports.stop().await;
        drop(self.tasks);
    }

    fn spawn_task(&mut self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        self.tasks.push(spawn_owned(name, work));
    }
}

fn prepare_edge(config: &Config, identity: &Identity, client: Client) -> ControlPlane {
    let containment = ContainmentSync::load(config, &client);
    let role = DataPlane::Edge {
        shared: EdgeContext::new(containment.device_table(), Timeouts::default())
            .with_floating(containment.health().floating().clone()),
        edge_routes: open_routes(
            config,
            identity,
            &containment.device_table(),
            &EdgeRoutes::default(),
        ),
    };
    let announcement = Announcement {
        role: GatewayRole::Edge,
        address: None,
    };
    let mut gateway = ControlPlane {
        cores: HealthChecker::new(config.state_dir.clone()),
        ..ControlPlane::new(role, client, containment, announcement)
    };
    gateway.renew_own_certificate();
    gateway
}

async fn prepare_core(
    config: &Config,
    core: &CoreConfig,
    identity: Arc<Identity>,
    client: Client,
) -> Result<ControlPlane, Error> {
    let containment = ContainmentSync::load(config, &client);
    let device_table = containment.device_table();
    let tls = Arc::new(ArcSwap::from_pointee(tunnel_tls(&client, &device_table)?));
    let formats = FormatSource::new(client.clone(), &config.identity_dir, core.root_hash);
    let mut settings = core.archive.clone();
    if let Some(settings) = &mut settings {
        settings.format = Box::pin(formats.initial(&settings.dir)).await;
        settings.state_dir = Some(config.state_dir.clone());
    }

    let (archive, leases) = start_archive(config, settings.clone(), &client)?;
    let capture: Arc<dyn TapFactory> = match &archive {
        Some(archive) => archive.sink(),
        None => Arc::new(NullTap),
    };
    let own = Lineage::read(identity.certificate())?;
    let mut shared = CoreContext::new(
        core,
        Arc::clone(&tls),
        capture,
        device_table,
        own,
        Timeouts::default(),
    );
    let segments = archive.as_ref().map(ArchiveWriter::segments);
    shared.untraced_runs = segments.map(UntracedRuns::new).map(Arc::new);

    let announcement = Announcement {
        role: GatewayRole::Core,
        address: Some(core.tunnel_listen.to_string()),
    };
    let reverse = core.reverse.clone();
    let role = DataPlane::Core { shared, reverse };
    let open_clock =
        |it: &ArchiveWriter| RetentionClock::open(&config.state_dir, it.segments().dir());
    let mut gateway = ControlPlane {
        identity_dir: config.identity_dir.clone(),
        hold_folder: stores::archive(config).map(HoldFolder::own),
        archive_settings: settings.clone(),
        adopted: open_adopted(core, leases.as_ref()),
        retention_clock: archive.as_ref().map(open_clock),
        archive,
        leases,
        ..ControlPlane::new(role, client, containment, announcement)
    };
    gateway.health().expect_adoptions(&core.adopted);
    gateway.renew_own_certificate();
    let following = follow_certificate(
        gateway.client.clone(),
        gateway.device_table(),
        identity,
        tls,
    );
    gateway.spawn_task("tunnel certificate", following);

    let segments = gateway.archive.as_ref().map(ArchiveWriter::segments);
    if let (Some(segments), Some(settings)) = (segments, settings) {
        gateway.health().set_archive_rules(&settings.rules);
        if settings.format == SegmentFormat::V1 {
            gateway.spawn_task("archive format", formats.follow(segments));
        }
    }
    Ok(gateway)
}

/// Starts the archive where the configuration asks for one.
fn start_archive(
    config: &Config,
    settings: Option<WriterConfig>,
    client: &Client,
) -> Result<Archived, Error> {
    let Some(mut settings) = settings else {
        mark_run_without_archive(config);
        return Ok((None, None));
    };
    settings.known = stores::archive(config);

    // A first start that cannot create the archive leaves traces too, which must not count later.
    if let Some(known) = settings.known.as_ref().filter(|known| !known.has_traces)
        && let Err(error) = known
            .record()
            .and_then(|it| it.save(known.kind, &known.home))
    {
        tracing::warn!(%error, "cannot record which archive this gateway uses");
    }

    let keys = Arc::new(KmsDataKeys::start(client.clone()));
    recent_gap::load(&config.state_dir);
    let started = ArchiveWriter::start_with(settings, keys.clone(), |device, cause, bytes| {
        recent_gap::note();
        reporting::archive_gap(device, cause, bytes);
    });
    let started = started.map_err(|error| {
        let reason = match &error {
            writer::StartError::Locked(_) => Reason::Locked,
            writer::StartError::Thread(_) => Reason::Internal,
        };
        Error::new(reason, error.to_string()).with_source(error)
    })?;
    Ok((Some(started), Some(keys)))
}

/// A core that has never archived needs no mark: readers name the time before an archive.
fn mark_run_without_archive(config: &Config) {
    if stores::archive(config).is_none() {
        return;
    }

    match writer::mark_run_without_archive(&config.state_dir, &config.identity_dir) {
        Ok(()) => tracing::info!("archiving is off: this run becomes a gap once it is on again"),
        Err(error) => tracing::error!(%error,
            "cannot record that archiving is off: the archive will have no gap for this run"),
    }
}

fn open_adopted(core: &CoreConfig, keys: Option<&Arc<KmsDataKeys>>) -> Vec<AdoptedArchive> {
    let open = |settings: &WriterConfig| AdoptedArchive::open(settings.clone(), keys?.clone());
    core.adopted.iter().filter_map(open).collect()
}

/// An archive and the leases that it seals under.
type Archived = (Option<ArchiveWriter>, Option<Arc<KmsDataKeys>>);

impl ControlPlane {
    fn renew_own_certificate(&mut self) {
        let client = self.client.clone();
        self.spawn_task("gateway certificate", async move {
            match client.renewal_loop().await {}
        });
    }
}

/// Tunnels made from now on use a renewed certificate; existing ones are not touched.
async fn follow_certificate(
    client: Client,
    device_table: DeviceTable,
    mut seen: Arc<Identity>,
    tls: Arc<ArcSwap<ServerConfig>>,
) {
    let mut shown_until_ms = seen.facts().not_after_ms;
    loop {
        telemetry::certificate_expires(shown_until_ms);
        tokio::time::sleep(CERTIFICATE_CHECK_INTERVAL).await;
        let current = client.identity();
        if Arc::ptr_eq(&seen, &current) {
            continue;
        }
        match tunnel_tls(&client, &device_table) {
            Ok(renewed) => {
                tls.store(Arc::new(renewed));
                shown_until_ms = current.facts().not_after_ms;
            }
            // The former certificate stays in use, and its expiry is what is reported.
            Err(error) => tracing::warn!("the gateway's certificate is not usable: {error}"),
        }
        seen = current;
    }
}

/// Accepts every device certificate of this cluster; what its device may do is checked at each
/// OPEN.
fn tunnel_tls(client: &Client, device_table: &DeviceTable) -> Result<ServerConfig, Error> {
    let identity = client.identity();
    let devices = ExpectedPeer::of(identity.id().trust_domain(), &[SpiffeRole::Device]);
    let devices = devices.but_none_of(client.former_incarnations());

    let table = device_table.clone();
    let has_no_limit =
        move |peer: &SpiffeId| peer.id().parse().is_ok_and(|it| table.has_no_limit(&it));
    let devices = devices.also_expired_if(has_no_limit);

    let mut config = server_config(&identity, devices, ExpiryCheck::Checked, ALPN_TUNNEL)?;
    config.alpn_protocols = TUNNEL_PROTOCOLS.map(<[u8]>::to_vec).into();
    Ok(config)
}

fn require_gateway(config: &Config, identity: &Identity) -> Result<(), Error> {
    let id = identity.id();
    if id.role() == SpiffeRole::Gateway && id.id() == config.id.as_str() {
        return Ok(());
    }
    let message = format!(
        "the identity in {} is {id}, not gateway `{}`; give its folder, or join as this gateway",
        config.identity_dir.display(),
        config.id
    );
    Err(Error::new(Reason::CertificateForeign, message))
}
