//! The steps of the register job: find out which archive the folder has, register it, and bring its
//! schedule up to date.

use std::fmt::Display;
use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use common::confirmed_time::ConfirmedClock;
use common::error::Error;
use common::reason::Reason;
use common::register::retention::{Schedule, StoredSchedule};
use common::register::{ArchiveLocation, ArchiveRole, Registration};
use envelope::id::ArchiveId;

use super::end;
use super::forecast::{first_schedule, load_copy, pending_deletion, save_copy};
use crate::maintenance::job::Worker;
use crate::maintenance::kms::Register;
use crate::maintenance::retention::ClockCheck;
use crate::reader::Ledger;
use crate::writer::{SegmentFolder, WriterConfig};

pub(super) struct RegisterWorker<K> {
    segments: SegmentFolder,
    pub(super) kms: K,
    configured: Schedule,
    state_dir: Option<PathBuf>,
    clock: ConfirmedClock,
    clock_is_right: ClockCheck,
    /// When this process first had a plausible time.
    started_ms: Option<u64>,
    /// The id in the ledger at the last step. An adopted copy is registered under another one.
    ledger_id: Option<ArchiveId>,
    /// What the last forecast was made of, and when.
    forecast: Option<(Schedule, Instant)>,
    /// So that the same is not logged every few seconds.
    last_failure: Option<String>,
}

impl<K: Register + 'static> Worker for RegisterWorker<K> {
    fn run_once(&mut self) -> Duration {
        let error = match self.step() {
            Ok(pause) => {
                self.last_failure = None;
                return pause;
            }
            Err(error) => error,
        };

        // That the KMS is away is no fault of this folder.
        if !error.reason().may_pass() {
            self.note_adoption_fault(&error);
        }

        let text = error.to_string();
        let is_new = self.last_failure.as_ref() != Some(&text);
        if is_new && !self.kms.pause(Duration::ZERO) {
            let dir = self.segments.dir().display();
            tracing::warn!(%dir, "the archive is not registered, so nothing expires: {text}");
        }
        self.last_failure = Some(text);

        // A denial is an audit record of the KMS.
        if error.reason().may_pass() || error.reason() == Reason::Conflict {
            PAUSE
        } else {
            REFUSAL_PAUSE
        }
    }
}

impl<K: Register> RegisterWorker<K> {
    pub(super) fn new(
        segments: SegmentFolder,
        settings: &WriterConfig,
        clock: ConfirmedClock,
        clock_is_right: ClockCheck,
        kms: K,
    ) -> Self {
        Self {
            segments,
            kms,
            configured: settings.rules.periods(),
            state_dir: settings.state_dir.clone(),
            clock,
            clock_is_right,
            started_ms: None,
            ledger_id: None,
            forecast: None,
            last_failure: None,
        }
    }

    /// Returns how long to pause.
    pub(super) fn step(&mut self) -> Result<Duration, Error> {
        let now_ms = sys::clock::wall_ms();
        if self.started_ms.is_none() && (self.clock_is_right)(now_ms) {
            self.started_ms = Some(now_ms);
        }

        let Some(registration) = self.identify()? else {
            self.forget();
            self.note_adoption_fault(VANISHED);
            return Ok(SHORT_PAUSE);
        };

        let answer = self.kms.exchange(&registration, None);
        let is_adopted = self.segments.adoption().is_some();
        let stored = match answer {
            Ok(Some(stored)) => stored,
            // Nodes without a register still take the census of the archive that is written.
            Ok(None) if !is_adopted => {
                self.segments
                    .register()
                    .set_registration(Some(registration));
                return Err(no_register());
            }
            Ok(None) => return Err(no_register()),
            Err(error) => {
                if is_adopted && error.reason() == Reason::Conflict {
                    self.forget();
                }
                return Err(error);
            }
        };
        self.segments
            .register()
            .set_registration(Some(registration.clone()));
        self.segments.register().clear_adoption_fault();

        if let Some(schedule) = self.advance(&registration, stored)? {
            self.segments.register().set_schedule(schedule.clone());
            self.update_forecast(schedule).map_err(unreadable)?;
        }
        Ok(PAUSE)
    }

    fn note_adoption_fault(&self, cause: impl Display) {
        if self.segments.adoption().is_some() {
            let register = self.segments.register();
            register.set_adoption_fault(self.segments.dir(), cause);
        }
    }

    /// The folder may have another archive when it is back.
    fn forget(&mut self) {
        let register = self.segments.register();
        register.set_registration(None);
        register.set_schedule(Schedule::default());
        self.forecast = None;
    }

    /// `None` while the archive is missing, or the retention job has not completed its ledger.
    fn identify(&mut self) -> Result<Option<Registration>, Error> {
        if !self.segments.is_present() {
            return Ok(None);
        }
        let Some(archive_id) = Ledger::open(self.segments.dir())?.map(|it| it.archive_id()) else {
            return Ok(None);
        };

        let is_same = self.ledger_id.replace(archive_id) == Some(archive_id);
        let known = self.segments.register().registration();
        if let Some(known) = known.filter(|_| is_same) {
            return Ok(Some(Registration::clone(&known)));
        }
        self.forget();

        let (registered_id, role) = match self.segments.adoption() {
            Some(adoption) => {
                let role = ArchiveRole::Adopted {
                    ledger_entries: Ledger::open(self.segments.dir())?.map_or(0, entries_of),
                    accepts_loss: adoption.accepts_loss,
                };
                (self.adopted_id(archive_id)?, role)
            }
            None => match self.compare_with_anchor(archive_id)? {
                Some(role) => (*archive_id.as_bytes(), role),
                None => return Ok(None),
            },
        };

        let dir = std::path::absolute(self.segments.dir()).map_err(unreadable)?;
        let location = ArchiveLocation {
            archive_id: registered_id,
            folder: dir.display().to_string().replace(char::is_control, "?"),
            store: self.segments.store_url().unwrap_or_default().to_owned(),
        };
        Ok(Some(Registration { location, role }))
    }

    /// A copy that a gateway has continued has the original's ledger, and differs by its end.
    fn adopted_id(&self, ledger_id: ArchiveId) -> Result<[u8; 16], Error> {
        let dir = self.segments.dir();
        let stored = self.kms.ends_of(ledger_id)?;
        let original_id = *ledger_id.as_bytes();
        if end::has(dir, &stored.own.segments).map_err(unreadable)? {
            return Ok(original_id);
        }

        let copies = end::copies_in(dir, &stored).map_err(unreadable)?;
        Ok(copies.first().copied().unwrap_or(original_id))
    }

    /// The anchor is read first, since the ledger and the anchor both grow meanwhile. `None` if
    /// the ledger may still get the entries that it lacks.
    fn compare_with_anchor(&self, archive_id: ArchiveId) -> Result<Option<ArchiveRole>, Error> {
        let anchored = self.kms.anchor(archive_id, None)?;
        let is_current = self.segments.is_ledger_current();
        let reached = Ledger::open(self.segments.dir())?.map(|mut ledger| {
            while ledger.reached().entries < anchored.entries
                && matches!(ledger.next(), Some(Ok(_)))
            {}
            ledger.reached()
        });

        Ok(match reached {
            Some(reached) if reached == anchored => Some(ArchiveRole::Written),
            Some(reached) if reached.entries < anchored.entries && !is_current => None,
            Some(_) | None => Some(ArchiveRole::OlderCopy),
        })
    }

    /// Returns the schedule once the cluster has the one that follows from the settings.
    fn advance(
        &self,
        registration: &Registration,
        stored: StoredSchedule,
    ) -> Result<Option<Schedule>, Error> {
        let reading = self.clock.read();
        let Some(started_ms) = self
            .started_ms
            .filter(|_| (self.clock_is_right)(reading.now_ms))
        else {
            return Ok(None);
        };

        let is_first = stored.revision == 0;
        let before = if is_first {
            let stops = || self.kms.pause(Duration::ZERO);
            let former = self.state_dir.as_deref().and_then(load_copy);
            first_schedule(
                self.segments.dir(),
                former,
                &self.configured,
                started_ms,
                &stops,
            )
            .map_err(unreadable)?
        } else {
            stored.schedule
        };

        let next = StoredSchedule {
            revision: stored.revision,
            schedule: before.next(&self.configured, started_ms, &reading),
        };
        if next.schedule == before && !is_first {
            return Ok(Some(before));
        }

        let answer = self.kms.exchange(registration, Some(&next))?;
        let is_stored = answer.is_some_and(|it| it.revision > 0 && it.schedule == next.schedule);
        Ok(is_stored.then_some(next.schedule))
    }

    fn update_forecast(&mut self, schedule: Schedule) -> io::Result<()> {
        let register = self.segments.register();
        let dir = self.segments.dir();

        let last = self.forecast.as_ref();
        let is_same_schedule = last.is_some_and(|(known, _)| *known == schedule);
        let is_recent = last.is_some_and(|(_, at)| at.elapsed() < FORECAST_PAUSE);
        if is_same_schedule && is_recent {
            return Ok(());
        }

        if !is_same_schedule {
            tracing::info!(dir = %dir.display(), "retention in force: {schedule}");
            if let Some(Err(error)) = self.state_dir.as_deref().map(|it| save_copy(it, &schedule)) {
                tracing::warn!(%error, "`ward gateway diff` will not know the retention in force");
            }
        }

        let stops = || self.kms.pause(Duration::ZERO);
        let pending = pending_deletion(dir, &schedule, sys::clock::wall_ms(), &stops)?;
        if let Some(pending) = &pending {
            tracing::warn!(dir = %dir.display(), "{pending}; the former value cancels that");
        }
        register.set_pending_deletion(pending);
        self.forecast = Some((schedule, sys::clock::monotonic()));
        Ok(())
    }
}

fn entries_of(ledger: Ledger) -> u64 {
    ledger.map_while(Result::ok).count() as u64
}

fn no_register() -> Error {
    let message = "the nodes need an upgrade, or the archive is another gateway's";
    Error::new(Reason::Conflict, message)
}

pub(super) fn unreadable(error: io::Error) -> Error {
    Error::new(Reason::Storage, "its folder cannot be read; check the disk").with_source(error)
}

const VANISHED: &str = "its ledger has vanished; mount or restore it";

const PAUSE: Duration = Duration::from_secs(2);

/// The census waits for the registration.
const SHORT_PAUSE: Duration = Duration::from_millis(250);

const REFUSAL_PAUSE: Duration = Duration::from_secs(30);

/// A forecast reads the index of every segment.
const FORECAST_PAUSE: Duration = Duration::from_secs(6 * 3_600);
