//! Starts the jobs on a core gateway's own archive, and on those that it adopts.

use std::fmt::Display;
use std::io;
use std::sync::Arc;

use archive::maintenance::retention::{ClockCheck, RetentionClock};
use archive::maintenance::{RunningJob, anchor, clock, register, retention, rewrap, upload};
use archive::writer::{ArchiveWriter, SegmentFolder, WriterConfig};
use kms_client::Client;
use sys::process_table::InProcessTable;
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::hold_folder::HoldFolder;
use crate::process::{BlockingKms, KmsAccess, KmsDataKeys};

/// What the jobs of all archives share.
pub(super) struct JobContext {
    pub(super) client: Client,
    pub(super) leases: Option<Arc<KmsDataKeys>>,
    pub(super) announced: watch::Receiver<bool>,
}

/// A former archive that this gateway rewraps and expires.
pub(super) struct AdoptedArchive {
    /// It gets no flows, and only closes and begins segments.
    pub(super) writer: ArchiveWriter,
    pub(super) settings: WriterConfig,
    pub(super) folder: HoldFolder,
}

impl JobContext {
    /// # Errors
    /// The system has no thread to give, or the store's settings are wrong.
    pub(super) fn start(
        &self,
        segments: SegmentFolder,
        settings: &WriterConfig,
        time: RetentionClock,
    ) -> io::Result<Vec<RunningJob>> {
        let kms = |stopped| self.blocking_kms(Some(&segments), stopped);
        let confirmed = time.confirmed.clone();
        let key = settings.sign_with.clone();
        let mut jobs = vec![
            retention::start(segments.clone(), time, self.clock_check(), key, kms)?,
            register::start(&segments, settings, confirmed, self.clock_check(), kms)?,
            rewrap::start(Some(segments.clone()), settings.upload.is_some(), kms)?,
            register::start_end_reports(&segments, kms)?,
        ];

        // A copy that lacks anchored entries can never continue the anchor.
        if settings.adoption.is_none_or(|it| !it.accepts_loss) {
            jobs.push(anchor::start(&segments, kms)?);
        }

        // An adopted archive gets no new objects.
        if settings.adoption.is_none() {
            jobs.push(clock::start(&segments, settings.state_dir.clone(), kms)?);
        } else {
            jobs.push(clock::start_for_adopted(&segments, kms)?);
        }

        if let Some(settings) = settings.upload.clone() {
            let store = upload::open(settings.store.clone())?;
            jobs.push(upload::start(
                segments,
                settings,
                store,
                self.clock_check(),
            )?);
        }
        Ok(jobs)
    }

    /// Starts the job that reports that this gateway has no data keys.
    pub(super) fn start_without_archive(&self) -> io::Result<RunningJob> {
        rewrap::start(None, false, |stopped| self.blocking_kms(None, stopped))
    }

    /// The KMS, for the thread of a job.
    fn blocking_kms(
        &self,
        segments: Option<&SegmentFolder>,
        stopped: watch::Receiver<bool>,
    ) -> BlockingKms {
        let is_written = segments.is_some_and(|it| it.adoption().is_none());
        BlockingKms::from(KmsAccess {
            client: self.client.clone(),
            runtime: Handle::current(),
            leases: self.leases.clone().filter(|_| is_written),
            register: segments.map(|it| it.register().clone()),
            announced: self.announced.clone(),
            stopped,
        })
    }

    /// Whether the wall clock can be trusted: the cluster reissues the certificate every few hours.
    fn clock_check(&self) -> ClockCheck {
        let client = InProcessTable::new(self.client.clone());
        Box::new(move |now_ms| {
            let identity = client.call(Client::identity);
            let facts = identity.facts();
            (facts.not_before_ms..=facts.not_after_ms).contains(&now_ms)
        })
    }
}

impl AdoptedArchive {
    /// `None`, with a fault, if the folder has no archive or is in use. Devices are served all the
    /// same.
    pub(super) fn open(settings: WriterConfig, keys: Arc<KmsDataKeys>) -> Option<Self> {
        let fail = |cause: &dyn Display| settings.register.set_adoption_fault(&settings.dir, cause);
        let folder = HoldFolder::adopted(settings.dir.clone());
        if !folder.has_archive() {
            fail(&"it has no ledger; mount it, and restart the gateway");
            return None;
        }

        let started = ArchiveWriter::start(settings.clone(), keys);
        let writer = started.inspect_err(|error| fail(error)).ok()?;
        Some(Self {
            writer,
            settings,
            folder,
        })
    }
}
