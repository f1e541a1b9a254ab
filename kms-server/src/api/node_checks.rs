//! The latest results of a node's checks of seals, data folder and generations, in memory only.
//! `node::self_checks` writes them, and the node's status has them.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use common::generation::{AFTER_PRACTICE_REMEDY, Generation};
use common::status::Status;
use ward_proto::v1::SealTrial;

use crate::api::folder_secrets::FolderSecrets;
use crate::backup::OtherGeneration;
use crate::limits::{OTHER_GENERATION_TTL, SELF_CHECK_AGE_MAX};

pub(crate) struct NodeChecks {
    pub(crate) data_dir: PathBuf,
    results: Mutex<Results>,
}

#[derive(Default)]
struct Results {
    /// Whether each seal opened, by its name.
    seals: Option<(Instant, Vec<(String, bool)>)>,
    folder: Option<FolderSecrets>,
    audit_log_fault: Option<Status>,
    audit_copy_fault: Option<Status>,
    backups: Option<(Instant, Option<OtherGeneration>)>,
    /// The last gateway that knew a later generation.
    gateway: Option<(Instant, String, Generation)>,
}

impl NodeChecks {
    pub(crate) fn new(data_dir: &Path) -> Self {
        Self {
            data_dir: data_dir.to_owned(),
            results: Mutex::default(),
        }
    }

    pub(crate) fn record_seals(&self, trials: Vec<(String, bool)>) {
        self.results().seals = Some((sys::clock::monotonic(), trials));
    }

    pub(crate) fn record_folder(&self, found: Option<FolderSecrets>) {
        self.results().folder = found;
    }

    pub(crate) fn folder_secrets(&self) -> Option<FolderSecrets> {
        self.results().folder.clone()
    }

    pub(crate) fn record_audit_log(&self, fault: Option<Status>) {
        self.results().audit_log_fault = fault;
    }

    /// Present while the audit log is not the one that the node wrote before.
    pub(crate) fn audit_log_fault(&self) -> Option<Status> {
        self.results().audit_log_fault.clone()
    }

    pub(crate) fn record_audit_copy(&self, fault: Option<Status>) {
        self.results().audit_copy_fault = fault;
    }

    /// Present while the copy in the target of backups has records that the audit log lacks.
    pub(crate) fn audit_copy_fault(&self) -> Option<Status> {
        self.results().audit_copy_fault.clone()
    }

    /// Records that the backups were searched, and what was found.
    pub(crate) fn record_backups(&self, other: Option<OtherGeneration>) {
        self.results().backups = Some((sys::clock::monotonic(), other));
    }

    /// Records that there are no backups to search.
    pub(crate) fn forget_backups(&self) {
        self.results().backups = None;
    }

    pub(crate) fn record_later_generation(&self, gateway_id: &str, later: Generation) {
        self.results().gateway = Some((sys::clock::monotonic(), gateway_id.to_owned(), later));
    }

    pub(crate) fn seal_trials(&self) -> Vec<SealTrial> {
        let Some((at, trials)) = self.results().seals.clone() else {
            return Vec::new();
        };
        let age_ms = at.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        let trial = |(seal, opened)| SealTrial {
            seal,
            opened,
            age_ms,
        };
        trials.into_iter().map(trial).collect()
    }

    /// Whether `own` is the only generation in use, as far as this node can see.
    pub(crate) fn generation_status(&self, own: Generation) -> Status {
        if own == Generation::PRACTICE {
            return Status::bad(
                "this is a practice cluster, which makes no backups",
                "connect no device to it, and delete its folders afterwards",
            );
        }

        let results = self.results();
        if let Some((at, gateway, later)) = &results.gateway
            && at.elapsed() < OTHER_GENERATION_TTL
        {
            if *later == Generation::PRACTICE {
                let cause = format!("gateway {gateway} has used a practice cluster");
                return Status::bad(cause, AFTER_PRACTICE_REMEDY);
            }
            let cause =
                format!("{FORMER}: gateway {gateway} knows the restored generation {later}");
            return Status::bad(cause, STOP);
        }
        let searched = results.backups.as_ref();
        match searched.and_then(|(_, other)| other.as_ref()) {
            Some(OtherGeneration::Later { generation, file }) => Status::bad(
                format!("{FORMER}: it was restored as generation {generation}, as {file} shows"),
                format!(
                    "{STOP}. If that restore was a test, move its files away, and use --practice \
                     next time"
                ),
            ),
            Some(OtherGeneration::Earlier { generation, file }) => Status::bad(
                format!(
                    "a former cluster (generation {generation}) has written {file} after the restore"
                ),
                "stop its nodes: what is written there does not reach this cluster",
            ),
            None => Status::observed(
                "the backups were checked for a second, restored cluster",
                searched.map(|(at, _)| at.elapsed()),
                SELF_CHECK_AGE_MAX,
            ),
        }
    }

    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const FORMER: &str = "this is a former cluster";
const STOP: &str = "stop these nodes, and point clients at the new ones with `ward endpoints edit`";
