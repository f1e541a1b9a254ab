//! The devices' certificates at the edge: the key pair is made here and stays here, the KMS signs.
//! Stored on disk, so that the edge starts without the KMS; renewed before half their lifetime has
//! elapsed. The control runtime drives it.

mod age;
mod stored;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::backoff::Backoff;
use common::error::Error;
use common::generation::Generation;
use common::ids::{DeviceId, GatewayId};
use common::reason::Reason;
use futures::future::join_all;
use futures::{StreamExt, stream};
use kms_client::Client;
use kms_client::model::{ContainLevel, IssuedCertificate};
use net::identity::{CertificateInfo, Identity, IdentityDir, Lineage, SpiffeId};
use net::tls::{ALPN_TUNNEL, ExpectedPeer, client_config};
use rustls::ClientConfig;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::sync::Semaphore;

use self::age::{Age, Origin};
use super::credentials::Credentials;
use super::report;
use crate::admission::DeviceTable;
use crate::limits::{
    CERTIFICATE_CHECK_INTERVAL, CERTIFICATE_RETRY_MAX, ENROLMENTS_MAX, KMS_RETRY_INTERVAL,
};
use crate::socket::tls::session::TUNNEL_PROTOCOLS;
use crate::telemetry;

/// Every device of an edge, in the order of their ids.
#[derive(Clone, Default)]
pub struct DeviceCertificates(Arc<Vec<DeviceCertificate>>);

/// One device's certificate, and the routes that use it.
struct DeviceCertificate {
    device: DeviceId,
    dir: IdentityDir,
    /// Locked while the folder is written. A write outlives its task when the routes change, so the
    /// next configuration has the same lock.
    writing: Arc<tokio::sync::Mutex<()>>,
    cores: ExpectedPeer,
    device_table: DeviceTable,
    /// One for each core the device reaches: its identity is part of the TLS configuration.
    by_core: BTreeMap<GatewayId, Credentials>,
    identity: Mutex<Option<Identity>>,
    age: Mutex<Age>,
    /// The KMS gives it no certificate any more.
    revoked: AtomicBool,
    /// It has no certificate, and the start of the edge does not wait for one.
    is_without: AtomicBool,
    /// The incarnation of this gateway that the certificate in use names; 0 for none.
    issued_to: AtomicU32,
    /// How many incarnations had ended when its certificate was last compared with them.
    compared_at: AtomicU64,
    /// The newest generation of the cluster that is taken to know the certificate's key; 0 before
    /// renewals begin.
    known_in: AtomicU32,
    /// Whether the cluster knows that the certificate in use is stored.
    is_reported: AtomicBool,
}

pub(super) struct LoadingCertificates<'a> {
    state_dir: &'a Path,
    cores: &'a ExpectedPeer,
    device_table: &'a DeviceTable,
    before: BTreeMap<&'a DeviceId, &'a DeviceCertificate>,
    devices: BTreeMap<DeviceId, DeviceCertificate>,
}

impl LoadingCertificates<'_> {
    /// Where a way of this device to this core finds its certificate.
    pub(super) fn credentials(&mut self, device: &DeviceId, core_id: &GatewayId) -> Credentials {
        let before = self.before.get(device);
        let state_dir = self.state_dir;
        let cores = self.cores;
        let device_table = self.device_table;
        let new = || DeviceCertificate {
            writing: before.map(|it| Arc::clone(&it.writing)).unwrap_or_default(),
            ..DeviceCertificate::new(state_dir, cores, device_table, device)
        };
        let store = self.devices.entry(device.clone()).or_insert_with(new);
        let known = || before.and_then(|it| it.by_core.get(core_id)).cloned();
        let credentials = store.by_core.entry(core_id.clone());
        credentials
            .or_insert_with(|| known().unwrap_or_default())
            .clone()
    }

    /// Opens them: with the certificates in use, otherwise with those on disk.
    pub(super) fn open(self) -> DeviceCertificates {
        let stores: Vec<_> = self.devices.into_values().collect();
        for store in &stores {
            let before = self.before.get(&store.device);
            if let Some(before) = before {
                *store.age() = *before.age();
                let is_reported = before.is_reported.load(Ordering::Relaxed);
                store.is_reported.store(is_reported, Ordering::Relaxed);
            }
            let known_in = before.map_or(0, |it| it.known_in.load(Ordering::Relaxed));
            store.known_in.store(known_in, Ordering::Relaxed);
            let compared_at = before.map_or(0, |it| it.compared_at.load(Ordering::Relaxed));
            let opened = match before.and_then(|before| before.identity()) {
                Some(identity) => {
                    store.compared_at.store(compared_at, Ordering::Relaxed);
                    store.publish(&identity, |it| it.current().is_none())
                }
                None if store.dir.has_certificate() => store
                    .dir
                    .load()
                    .and_then(|identity| store.publish(&identity, |_| true)),
                None => Ok(()),
            };
            if let Err(error) = opened {
                tracing::error!(device = %store.device, reason = %error.reason(),
                    "the device's certificate on disk is not usable: {error}");
            }
        }
        DeviceCertificates(Arc::new(stores))
    }
}

impl DeviceCertificates {
    /// Begins to open devices that reach these cores; what is known of them from `before` is taken
    /// over.
    pub(super) fn opening<'a>(
        state_dir: &'a Path,
        cores: &'a ExpectedPeer,
        device_table: &'a DeviceTable,
        before: &'a Self,
    ) -> LoadingCertificates<'a> {
        let before = before.0.iter().map(|store| (&store.device, store));
        LoadingCertificates {
            state_dir,
            cores,
            device_table,
            before: before.collect(),
            devices: BTreeMap::new(),
        }
    }

    /// Returns when every device that this edge is responsible for, and that is not revoked, has a
    /// certificate that is still valid, however long the KMS is unreachable. Devices that have one
    /// are served meanwhile. It goes in rounds, each device once a round, so that devices the KMS
    /// refuses do not keep others waiting.
    pub async fn obtain_missing(&self, client: &Client, device_table: &DeviceTable) {
        let here = Here::new(client, device_table);
        // A device that comes back to this edge finds the certificate of its former stay.
        self.0.iter().for_each(DeviceCertificate::forget_refused);
        while !self.0.iter().all(|store| store.is_settled(&here)) {
            let missing = self.0.iter().filter(|store| !store.is_settled(&here));
            stream::iter(missing)
                .for_each_concurrent(ENROLMENTS_MAX, async |store| {
                    if let Err(error) = store.obtain(client).await {
                        store.log_missing(&error);
                    }
                })
                .await;
            if !self.0.iter().all(|store| store.is_settled(&here)) {
                tokio::time::sleep(KMS_RETRY_INTERVAL).await;
            }
        }
        for store in self.0.iter().filter(|store| !store.is_valid()) {
            store.is_without.store(true, Ordering::Relaxed);
        }
    }

    /// Whether every device has a certificate that is still valid.
    pub fn are_all_certified(&self) -> bool {
        self.0.iter().all(DeviceCertificate::is_valid)
    }

    /// Whether a certificate of this device is on the disk.
    pub(crate) fn is_stored(state_dir: &Path, device: &DeviceId) -> bool {
        dir_of(state_dir, device).has_certificate()
    }

    /// Whether this device has a certificate that the cores accept.
    pub(crate) fn is_accepted(&self, device: &DeviceId) -> bool {
        let found = self.0.binary_search_by(|store| store.device.cmp(device));
        found.is_ok_and(|at| self.0[at].is_valid() && !self.0[at].is_refused())
    }

    /// How long the certificate of this device is still valid; `None` without one.
    pub(crate) fn valid_for(&self, device: &DeviceId) -> Option<Duration> {
        let found = self.0.binary_search_by(|store| store.device.cmp(device));
        let end_ms = self.0[found.ok()?].facts()?.not_after_ms;
        Some(Duration::from_millis(
            end_ms.saturating_sub(sys::clock::wall_ms()),
        ))
    }

    /// Whether a core has refused the certificate of this device for its dates.
    pub(super) fn is_expired_at_a_core(&self, device: &DeviceId) -> bool {
        let found = self.0.binary_search_by(|store| store.device.cmp(device));
        found.is_ok_and(|at| self.0[at].is_expired_at_a_core())
    }

    /// Reports the certificates in use, to a reporter that is newer than they are.
    pub(crate) fn report_all(&self) {
        for store in self.0.iter() {
            if let Some(identity) = store.identity() {
                report::tunnel_certificate(&store.device, identity.certificate());
            }
        }
    }

    /// Devices without a certificate that is still valid.
    pub(super) fn uncertified(&self) -> impl Iterator<Item = &DeviceId> {
        let missing = self.0.iter().filter(|store| !store.is_valid());
        missing.map(|store| &store.device)
    }

    /// Renews each certificate before half its lifetime has elapsed, and takes a new key and
    /// certificate in place of those that are refused. Never ends. A device that has none is first
    /// left to [`obtain_missing`](Self::obtain_missing).
    pub async fn renew_loop(&self, client: &Client, device_table: &DeviceTable) {
        let permits = Semaphore::new(ENROLMENTS_MAX);
        let here = Here::new(client, device_table);
        let each = self.0.iter().map(|store| {
            if store.known_in.load(Ordering::Relaxed) == 0 {
                store.record_known_in(device_table.generation());
            }
            let renew = || store.renew(client, &permits);
            let is_due = || {
                store.forget_refused();
                let own = client.identity();
                store.is_due(&here, own.facts().not_before_ms)
                    || (store.has_former_authorities(&own) && store.may_request(&here))
            };
            renew_when_due(CERTIFICATE_CHECK_INTERVAL, is_due, renew)
        });
        let reports = Box::pin(self.report_stored_loop(client, &here));
        futures::join!(join_all(each), reports, self.report_expiry_loop());
    }

    async fn report_expiry_loop(&self) {
        loop {
            let facts = self.0.iter().filter_map(DeviceCertificate::facts);
            if let Some(first) = facts.map(|facts| facts.not_after_ms).min() {
                telemetry::certificate_expires(first);
            }
            tokio::time::sleep(CERTIFICATE_CHECK_INTERVAL).await;
        }
    }
}

fn dir_of(state_dir: &Path, device: &DeviceId) -> IdentityDir {
    IdentityDir::new(state_dir.join("devices").join(device.as_str()))
}

/// The incarnation of the gateway that has this key; 0 if the certificate names none.
fn gateway_incarnation(identity: &Identity) -> u32 {
    let lineage = Lineage::read(identity.certificate()).ok();
    lineage
        .as_ref()
        .and_then(Lineage::gateway)
        .map_or(0, |it| it.number)
}

/// The containment of devices, seen from this edge.
struct Here {
    gateway: String,
    incarnation: u32,
    device_table: DeviceTable,
}

impl Here {
    fn new(client: &Client, device_table: &DeviceTable) -> Self {
        Self {
            gateway: client.id().id().to_owned(),
            incarnation: gateway_incarnation(&client.identity()),
            device_table: device_table.clone(),
        }
    }

    /// Whether another edge serves the device.
    fn is_elsewhere(&self, device: &DeviceId) -> bool {
        self.device_table.is_elsewhere(device, &self.gateway)
    }

    /// Whether the device is known, and not revoked.
    fn is_active(&self, device: &DeviceId) -> bool {
        let containment = self.device_table.containment(device);
        containment.is_some_and(|containment| containment.level != ContainLevel::Revoke)
    }
}

/// Renews one device's certificate whenever it is due, and less and less often while it is due all
/// the same: it was not renewed, or the clocks differ. Never ends.
async fn renew_when_due<F: Future<Output = ()>>(
    often: Duration,
    is_due: impl Fn() -> bool,
    renew: impl Fn() -> F,
) {
    let mut backoff = Backoff::new(often, CERTIFICATE_RETRY_MAX);
    loop {
        tokio::time::sleep(backoff.next_pause()).await;
        if is_due() {
            renew().await;
        }
        if !is_due() {
            backoff.reset();
        }
    }
}

impl DeviceCertificate {
    fn new(
        state_dir: &Path,
        cores: &ExpectedPeer,
        device_table: &DeviceTable,
        device: &DeviceId,
    ) -> Self {
        let table = device_table.clone();
        let id = device.clone();
        let has_no_limit = move |_core: &SpiffeId| table.has_no_limit(&id);

        Self {
            device: device.clone(),
            dir: dir_of(state_dir, device),
            writing: Arc::default(),
            cores: cores.clone().also_expired_if(has_no_limit),
            device_table: device_table.clone(),
            by_core: BTreeMap::new(),
            identity: Mutex::default(),
            age: Mutex::new(Age {
                since: sys::clock::boottime(),
                origin: Origin::Stored,
            }),
            revoked: AtomicBool::new(false),
            is_without: AtomicBool::new(false),
            issued_to: AtomicU32::new(0),
            compared_at: AtomicU64::new(0),
            known_in: AtomicU32::new(0),
            is_reported: AtomicBool::new(false),
        }
    }

    /// A certificate is requested again every half a second.
    fn log_missing(&self, error: &Error) {
        static MISSING: Repeats<(DeviceId, String)> = Repeats::new(1, REPEATED_LINE_PERIOD);
        let reason = error.reason();
        if let Some(Line { left_out }) = MISSING.next((self.device.clone(), reason.to_string())) {
            tracing::warn!(device = %self.device, %reason, left_out,
                "a device has no certificate yet: {error}");
        }
    }

    async fn renew(&self, client: &Client, permits: &Semaphore) {
        // They are never closed.
        let _permit = permits.acquire().await;
        if let Err(error) = self.obtain(client).await {
            tracing::warn!(device = %self.device, reason = %error.reason(),
                "certificate of the device not renewed: {error}");
        }
    }

    async fn obtain(&self, client: &Client) -> Result<(), Error> {
        let generation = client.generation();
        let obtained = self.obtain_now(client).await;
        match &obtained {
            Ok(()) => {
                self.record_known_in(generation);
                self.revoked.store(false, Ordering::Relaxed);
                self.is_without.store(false, Ordering::Relaxed);
            }
            Err(error) if error.reason() == Reason::DeviceRevoked => {
                self.revoked.store(true, Ordering::Relaxed);
            }
            Err(_) => {}
        }
        obtained
    }

    fn record_known_in(&self, generation: Generation) {
        self.known_in
            .fetch_max(generation.number(), Ordering::Relaxed);
    }

    async fn obtain_now(&self, client: &Client) -> Result<(), Error> {
        let request = self.write_to_dir(IdentityDir::create_csr).await?;
        let issued = client
            .issue_certificate(&request, Some(self.device.as_str()))
            .await?;
        self.install(&issued).await
    }

    /// Stored before it is used, since its route is then reported as in force; and used even if it
    /// cannot be stored: a full disk must not cost a good certificate.
    async fn install(&self, issued: &IssuedCertificate) -> Result<(), Error> {
        let identity = self.dir.identity_with(&issued.certificate, &issued.ca)?;
        let configs = self.tls_configs(&identity, |_| true)?;
        let copy = identity.clone();
        if let Err(error) = self.write_to_dir(move |dir| dir.store(&copy)).await {
            tracing::warn!(device = %self.device, reason = %error.reason(),
                "new certificate of the device in use, but not stored; a restart loses it: {error}");
        }
        let origin = if self.is_expired_at_a_core() {
            Origin::IssuedAfterRefusal
        } else {
            Origin::Issued
        };
        *self.age() = Age {
            since: sys::clock::boottime(),
            origin,
        };
        self.put_in_use(&identity, configs);
        self.is_reported.store(false, Ordering::Relaxed);
        tracing::info!(device = %self.device, "the device has a new certificate");
        Ok(())
    }

    /// On another thread: a new device costs seven syncs, and the control runtime has one thread,
    /// which follows orders meanwhile.
    async fn write_to_dir<T: Send + 'static>(
        &self,
        write: impl FnOnce(&IdentityDir) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let dir = self.dir.clone();
        let writing = Arc::clone(&self.writing).lock_owned().await;
        let written = tokio::task::spawn_blocking(move || {
            let _writing = writing;
            write(&dir)
        });
        written.await.map_err(|error| {
            Error::new(Reason::Internal, "the device's folder was not written").with_source(error)
        })?
    }

    /// Tunnels made from now on use it, on the ways that need it.
    fn publish(
        &self,
        identity: &Identity,
        need_it: impl Fn(&Credentials) -> bool,
    ) -> Result<(), Error> {
        self.put_in_use(identity, self.tls_configs(identity, need_it)?);
        Ok(())
    }

    /// All or none, and before its expiry is reported: an unusable certificate is not in use.
    fn tls_configs(
        &self,
        identity: &Identity,
        need_it: impl Fn(&Credentials) -> bool,
    ) -> Result<Vec<(&Credentials, ClientConfig)>, Error> {
        let in_need = self
            .by_core
            .iter()
            .filter(|(_, credentials)| need_it(credentials));
        let made = in_need.map(|(core, credentials)| Ok((credentials, self.tls(identity, core)?)));
        made.collect()
    }

    fn put_in_use(&self, identity: &Identity, configs: Vec<(&Credentials, ClientConfig)>) {
        for (credentials, tls) in configs {
            credentials.replace(Arc::new(tls));
        }
        report::tunnel_certificate(&self.device, identity.certificate());
        self.issued_to
            .store(gateway_incarnation(identity), Ordering::Relaxed);
        let in_use = self.identity.lock();
        *in_use.unwrap_or_else(PoisonError::into_inner) = Some(identity.clone());
    }

    fn tls(&self, identity: &Identity, core: &GatewayId) -> Result<ClientConfig, Error> {
        let expected = self.cores.clone().with_id(core.as_str());
        let mut config = client_config(identity, expected, ALPN_TUNNEL)?;
        config.alpn_protocols = TUNNEL_PROTOCOLS.map(<[u8]>::to_vec).into();
        Ok(config)
    }

    /// Removes key and certificate where the cores refuse them by now: the device was moved or
    /// enrolled again, or this gateway was. The next certificate is for another key.
    fn forget_refused(&self) {
        let changes = self.cores.former().changes();
        if self.is_refused() {
            // The next check tries again.
            let Ok(_writing) = self.writing.try_lock() else {
                return;
            };
            if let Err(error) = self.dir.forget() {
                tracing::warn!(device = %self.device, reason = %error.reason(),
                    "the device's former key could not be deleted: {error}");
                return;
            }
            let in_use = self.identity.lock();
            *in_use.unwrap_or_else(PoisonError::into_inner) = None;
            self.by_core.values().for_each(Credentials::clear);
            self.is_without.store(true, Ordering::Relaxed);
            tracing::info!(device = %self.device,
                "the device's certificate is no longer accepted; its key was removed");
        }
        self.compared_at.store(changes, Ordering::Relaxed);
    }

    /// Whether an incarnation of its certificate has ended since they were last compared.
    fn is_refused(&self) -> bool {
        let former = self.cores.former();
        if self.compared_at.load(Ordering::Relaxed) == former.changes() {
            return false;
        }
        let in_use = self.identity();
        let lineage = in_use.and_then(|identity| Lineage::read(identity.certificate()).ok());
        lineage.is_some_and(|lineage| former.refuses(&lineage))
    }

    fn identity(&self) -> Option<Identity> {
        let identity = self.identity.lock();
        identity.unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn facts(&self) -> Option<CertificateInfo> {
        let identity = self.identity.lock();
        let identity = identity.unwrap_or_else(PoisonError::into_inner);
        Some(identity.as_ref()?.facts().clone())
    }

    /// Whether it has a certificate, and its dates are no obstacle.
    fn is_valid(&self) -> bool {
        let is_too_old = |facts| self.device_table.is_too_old(&facts, &self.device);
        !self.facts().is_none_or(is_too_old)
    }

    /// Whether no certificate has to be requested: a device that is revoked, or that belongs to
    /// another edge, does not delay the start.
    fn is_settled(&self, here: &Here) -> bool {
        self.is_valid() || !self.may_request(here)
    }

    /// Whether the KMS may issue a certificate for it here. For a revoked device one is requested
    /// again once it is enrolled again.
    fn may_request(&self, here: &Here) -> bool {
        let is_revoked = self.revoked.load(Ordering::Relaxed) && !here.is_active(&self.device);
        !is_revoked && !here.is_elsewhere(&self.device)
    }

    fn age(&self) -> MutexGuard<'_, Age> {
        self.age.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_expired_at_a_core(&self) -> bool {
        self.by_core.values().any(Credentials::is_expired)
    }

    /// Whether any clock says so: this host's two, the KMS's or a core's.
    fn is_old(&self, wall_ms: u64, now: Duration, own_issued_ms: u64) -> bool {
        let (Some(facts), age) = (self.facts(), *self.age()) else {
            return false;
        };
        // A start in the future is this host's error where the gateway's own certificate agrees
        // with it. A new certificate would then be no different.
        let lifetime_ms = facts.not_after_ms.saturating_sub(facts.not_before_ms);
        let is_confirmed = age.origin != Origin::Stored
            && facts.not_before_ms <= own_issued_ms.saturating_add(lifetime_ms);
        facts.is_due_for_renewal(wall_ms.max(facts.not_before_ms))
            || (wall_ms < facts.not_before_ms && !is_confirmed)
            || age.is_old(&facts, now, own_issued_ms)
            || (self.is_expired_at_a_core() && age.may_replace_refused(now))
    }

    /// Whether the gateway's own certificate is newer and came with other authorities. Cores may
    /// refuse this one, or have certificates that it does not trust.
    fn has_former_authorities(&self, own: &Identity) -> bool {
        let in_use = self.identity.lock();
        let in_use = in_use.unwrap_or_else(PoisonError::into_inner);
        in_use.as_ref().is_some_and(|device| {
            device.ca() != own.ca() && device.facts().not_before_ms < own.facts().not_before_ms
        })
    }

    fn is_due(&self, here: &Here, own_issued_ms: u64) -> bool {
        let is_old = self.is_old(sys::clock::wall_ms(), sys::clock::boottime(), own_issued_ms);
        // A restored cluster may lack the key, or count the device's incarnations otherwise.
        let is_former = self.known_in.load(Ordering::Relaxed)
            < here.device_table.generation().number()
            && here.is_active(&self.device);
        // This gateway has joined again, so cores will refuse the certificate within an hour.
        let is_replaced = (1..here.incarnation).contains(&self.issued_to.load(Ordering::Relaxed));

        let is_without = self.is_without.load(Ordering::Relaxed);
        (is_old || is_former || is_replaced || is_without) && self.may_request(here)
    }
}
