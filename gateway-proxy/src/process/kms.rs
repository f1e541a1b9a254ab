//! The KMS as the archive's jobs use it, by the client library. Each call blocks: the thread of a
//! job has nothing else to do.

use std::sync::Arc;
use std::time::Duration;

use archive::kms::{ArchiveReport, LedgerBatch, RewrapItem, RunningRewrap};
use archive::maintenance::kms::{ClusterClock, Kms, Register, RewrapResults};
use archive::writer::RegisterCopy;
use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use common::register::Registration;
use common::register::end::{EndReport, StoredEnds};
use common::register::retention::StoredSchedule;
use common::signature::Signature;
use envelope::id::{ArchiveId, KeyId, KeyVersion};
use envelope::segment::LedgerChain;
use kms_client::Client;
use sys::process_table::InProcessTable;
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::process::KmsDataKeys;

/// For a thread that is not one of the runtime's, and has its own descriptors.
pub(crate) struct BlockingKms(InProcessTable<KmsAccess>);

pub(crate) struct KmsAccess {
    pub(crate) client: Client,
    pub(crate) runtime: Handle,
    /// None without an archive.
    pub(crate) leases: Option<Arc<KmsDataKeys>>,
    /// Names the archive that a census is about; none without an archive.
    pub(crate) register: Option<RegisterCopy>,
    /// Whether the cluster knows this gateway. It refuses reports of others.
    pub(crate) announced: watch::Receiver<bool>,
    pub(crate) stopped: watch::Receiver<bool>,
}

impl From<KmsAccess> for BlockingKms {
    fn from(access: KmsAccess) -> Self {
        Self(InProcessTable::new(access))
    }
}

impl KmsAccess {
    /// Waits for an answer, no longer than the gateway runs.
    fn wait<T>(&self, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let mut stopped = self.stopped.clone();
        self.runtime.block_on(async {
            tokio::select! {
                answer = call => answer,
                _ = stopped.wait_for(|it| *it) => Err(stops()),
            }
        })
    }

    /// The same, once the cluster knows this gateway.
    fn wait_announced<T>(&self, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let mut announced = self.announced.clone();
        self.wait(async {
            announced.wait_for(|it| *it).await.map_err(|_| stops())?;
            call.await
        })
    }
}

impl Kms for BlockingKms {
    fn anchor(
        &self,
        archive: ArchiveId,
        batch: Option<&LedgerBatch>,
    ) -> Result<LedgerChain, Error> {
        self.0
            .call(|kms| kms.wait_announced(kms.client.anchor_archive(archive, batch)))
    }

    fn sign(&self, key: &str, message: &[u8]) -> Result<Signature, Error> {
        self.0
            .call(|kms| kms.wait(kms.client.sign(key, message, None)))
    }

    fn report(&self, report: Option<&ArchiveReport>) -> Result<Vec<RunningRewrap>, Error> {
        self.0.call(|kms| {
            let Some(report) = report else {
                return kms.wait_announced(kms.client.report_archive(None));
            };

            let missing = || Error::new(Reason::Unavailable, "the archive is missing");
            let registered = kms
                .register
                .as_ref()
                .map(|it| it.registration().ok_or_else(missing));
            let archive = registered.transpose()?;
            kms.wait_announced(kms.client.report_census(archive.as_deref(), report))
        })
    }

    fn rewrap(&self, key_id: KeyId, items: &[RewrapItem]) -> Result<RewrapResults, Error> {
        self.0
            .call(|kms| kms.wait_announced(kms.client.rewrap_data_keys(key_id, items)))
    }

    fn generation(&self) -> Generation {
        self.0.call(|kms| kms.client.generation())
    }

    fn holds_older(&self, key_id: KeyId, version: KeyVersion) -> bool {
        self.0.call(|kms| {
            let leases = kms.leases.as_ref();
            leases.is_some_and(|leases| leases.holds_older(key_id, version))
        })
    }

    fn pause(&self, pause: Duration) -> bool {
        self.0.call(|kms| {
            let mut stopped = kms.stopped.clone();
            kms.runtime.block_on(async {
                // An error means that nobody is left to stop the job: as if it were stopped.
                let stopped = tokio::time::timeout(pause, stopped.wait_for(|it| *it));
                stopped.await.is_ok()
            })
        })
    }
}

impl Register for BlockingKms {
    fn exchange(
        &self,
        archive: &Registration,
        next: Option<&StoredSchedule>,
    ) -> Result<Option<StoredSchedule>, Error> {
        self.0
            .call(|kms| kms.wait_announced(kms.client.exchange_schedule(archive, next)))
    }

    fn exchange_end(
        &self,
        archive: &Registration,
        report: &EndReport,
    ) -> Result<Option<StoredEnds>, Error> {
        self.0
            .call(|kms| kms.wait_announced(kms.client.exchange_end(archive, report)))
    }

    fn ends_of(&self, archive: ArchiveId) -> Result<StoredEnds, Error> {
        self.0
            .call(|kms| kms.wait_announced(kms.client.ends_of(archive)))
    }
}

impl ClusterClock for BlockingKms {
    fn now_ms(&self) -> Result<Option<u64>, Error> {
        self.0.call(|kms| {
            if !*kms.announced.borrow() {
                return Ok(None);
            }

            kms.wait(async {
                let answer = tokio::time::timeout(CLOCK_TIMEOUT, kms.client.cluster_time_ms());
                answer.await.unwrap_or(Ok(None))
            })
        })
    }

    /// The cluster reissues the certificate every few hours.
    fn passed_ms(&self) -> u64 {
        self.0
            .call(|kms| kms.client.identity().facts().not_before_ms)
    }
}

fn stops() -> Error {
    Error::new(Reason::Unavailable, "this gateway stops")
}

/// The gateway's own clock is also watched while the KMS is away.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(5);
