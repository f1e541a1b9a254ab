//! `ward discovery import --follow`: sends the lines of logs as they are written.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use collector_api::CollectorClient;
use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::backoff::Backoff;
use sys::clock::monotonic;
use tokio::time::sleep;

use super::destination;
use super::tail::Tail;
use super::totals::Totals;
use crate::arguments::GlobalOptions;
use crate::client::renew_if_due;
use crate::error::{Failure, Reason};
use crate::output::{print, print_note};
use crate::progress;

/// Ends at a signal, or with a failure that waiting does not mend.
pub(super) async fn run(
    global: &GlobalOptions,
    config: Option<&Path>,
    networks: Vec<String>,
    files: &[PathBuf],
) -> Result<(), Failure> {
    progress::stop();
    let stopped = sys::shutdown::requested(false);
    let logs = files.iter().map(|path| Log::open(path));
    let mut follower = Follower {
        global,
        config,
        networks,
        logs: logs.collect::<Result<_, _>>()?,
        collector: None,
    };
    let ended = tokio::select! {
        result = stopped => result.map_err(|error| Failure::io("cannot handle signals", &error)),
        result = Box::pin(follower.follow()) => result.map(|never| match never {}),
    };
    if ended.is_ok() {
        for log in &follower.logs {
            print(global.format(), &log.totals)?;
        }
    }
    ended
}

struct Follower<'a> {
    global: &'a GlobalOptions,
    config: Option<&'a Path>,
    networks: Vec<String>,
    logs: Vec<Log>,
    /// Dropped after a failure, so that a renewed certificate and a new address are used.
    collector: Option<CollectorClient>,
}

struct Log {
    name: String,
    tail: Tail,
    totals: Totals,
    /// Whether the collector has known the format of any part.
    is_recognised: bool,
}

impl Log {
    fn open(path: &Path) -> Result<Self, Failure> {
        if path == Path::new("-") {
            let sentence = "standard input cannot be followed: name the log, or omit --follow";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        let name = path.display().to_string();
        Ok(Self {
            tail: Tail::open(path, monotonic()).map_err(|error| unreadable(&name, &error))?,
            totals: Totals::new(name.clone()),
            name,
            is_recognised: false,
        })
    }
}

impl Follower<'_> {
    async fn follow(&mut self) -> Result<Infallible, Failure> {
        // A wrong identity must not wait for the first line of a quiet log.
        match destination::connect(self.global, self.config).await {
            Ok(collector) => self.collector = Some(collector),
            Err(failure) if failure.may_pass() => print_note(failure.sentence()),
            Err(failure) => return Err(failure),
        }
        let mut renewal_checked = monotonic();
        loop {
            for index in 0..self.logs.len() {
                self.import_next(index).await?;
            }
            if self.config.is_none() && renewal_checked.elapsed() >= RENEWAL_CHECK {
                renew_if_due(self.global).await;
                renewal_checked = monotonic();
            }
            let is_behind = self.logs.iter().any(|log| log.tail.behind_bytes() > 0);
            sleep(if is_behind { PAUSE_BEHIND } else { PAUSE }).await;
        }
    }

    /// Sends a part of a log's new lines, and one of its backlog.
    async fn import_next(&mut self, index: usize) -> Result<(), Failure> {
        let log = &mut self.logs[index];
        let new = log.tail.read_new(monotonic());
        if let Some(content) = new.map_err(|error| unreadable(&log.name, &error))? {
            self.import(index, content).await?;
        }
        if let Some(content) = self.logs[index].tail.read_backlog() {
            self.import(index, content).await?;
        }
        let log = &mut self.logs[index];
        let now = monotonic();
        log.totals.behind_bytes = log.tail.behind_bytes();
        if log.totals.is_due(now) {
            print(self.global.format(), &log.totals)?;
            log.totals.mark_printed(now);
        }
        Ok(())
    }

    async fn import(&mut self, index: usize, content: Vec<u8>) -> Result<(), Failure> {
        let request = ImportSightingsRequest {
            content,
            networks: self.networks.clone(),
            line_offset: 0,
            is_followed: true,
        };
        // Until the collector has it, these bytes are behind too.
        let log = &mut self.logs[index];
        log.totals.behind_bytes = log.tail.behind_bytes() + request.content.len() as u64;
        let answer = self.send_until_answered(&request).await;
        let is_refused = answer.as_ref().is_err_and(|it| self.is_content_refused(it));
        let log = &mut self.logs[index];
        // Damaged lines must not end it, but a file that has nothing else is the wrong one.
        let may_be_damage = log.is_recognised || log.tail.behind_bytes() > 0;
        match answer {
            Ok(answer) => {
                log.is_recognised = true;
                log.totals.add(answer);
            }
            Err(failure) if is_refused && may_be_damage => {
                let lines = request.content.split(|byte| *byte == b'\n');
                let count = lines.filter(|line| !line.is_empty()).count();
                log.totals.add_refused(failure.sentence(), count as u64);
            }
            Err(failure) => return Err(failure.of(&log.name)),
        }
        Ok(())
    }

    async fn send_until_answered(
        &mut self,
        request: &ImportSightingsRequest,
    ) -> Result<ImportSightingsResponse, Failure> {
        let mut backoff = Backoff::new(PAUSE / 4, RETRY_PAUSE_MAX);
        let mut reported = None;
        loop {
            let was_connected = self.collector.is_some();
            let failure = match self.send(request.clone()).await {
                Ok(answer) => {
                    if reported.is_some() {
                        print_note("the collector takes lines again");
                    }
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            if self.is_content_refused(&failure) {
                return Err(failure);
            }
            self.collector = None;
            if was_connected {
                continue;
            }
            if !failure.may_pass() && *failure.reason() != Reason::STORAGE_FULL {
                return Err(failure);
            }
            if reported.replace(failure.reason().clone()).as_ref() != Some(failure.reason()) {
                print_note(format!("{} (trying again)", failure.sentence()));
            }
            sleep(backoff.next_pause()).await;
            for log in &mut self.logs {
                log.tail.check_rotation(monotonic());
            }
        }
    }

    /// Wrong settings have the same reason, and leave no client.
    fn is_content_refused(&self, failure: &Failure) -> bool {
        self.collector.is_some() && *failure.reason() == Reason::INVALID_ARGUMENT
    }

    async fn send(
        &mut self,
        request: ImportSightingsRequest,
    ) -> Result<ImportSightingsResponse, Failure> {
        let collector = match self.collector.take() {
            Some(collector) => collector,
            None => {
                if self.config.is_none() {
                    renew_if_due(self.global).await;
                }
                destination::connect(self.global, self.config).await?
            }
        };
        let collector = self.collector.insert(collector);
        Ok(collector.import_sightings(request).await?)
    }
}

fn unreadable(name: &str, error: &io::Error) -> Failure {
    Failure::io(format!("cannot follow {name}"), error)
}

/// Each part is a record in the audit log, so lines are gathered for this long.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_BEHIND: Duration = Duration::from_millis(10);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(15);
const RENEWAL_CHECK: Duration = Duration::from_secs(60);
