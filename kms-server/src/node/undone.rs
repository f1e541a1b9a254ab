//! What a restore undoes, as far as audit logs show it: the changes after the backup's index, and
//! those on the other branches of a fork.
//!
//! The logs are not verified, and nothing is repeated from them. A damaged one never stops a
//! restore.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use common::generation::Generation;
use common::time::parse_rfc3339;
use serde::{Deserialize, Serialize};

use crate::api::verbs::Verb;
use crate::audit;
use crate::backup::Backup;
use crate::policy::Action;

/// The changes that a backup lacks, and where they were looked for.
#[derive(Debug, Default, Serialize)]
pub struct Undone {
    /// Oldest first.
    pub changes: Vec<UndoneChange>,
    /// The logs. Of other times and nodes nothing is known.
    pub logs: Vec<ReadLog>,
}

/// The audit record of one change.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct UndoneChange {
    /// The index of the state that it was applied to.
    pub applied_index: u64,
    /// RFC 3339.
    pub time: String,
    pub principal: String,
    pub action: String,
    pub resource: String,
    /// The record's details; may be empty.
    pub order: String,
    /// The routes or the policy that it wrote; may be empty.
    pub text: String,
}

#[derive(Debug, Default, Serialize)]
pub struct ReadLog {
    pub folder: PathBuf,
    /// The time of its last record; none if it has none.
    pub through: Option<String>,
    /// Why it may lack changes before that time.
    pub problem: Option<String>,
}

impl UndoneChange {
    #[must_use]
    pub fn is_kmip_creation(&self) -> bool {
        self.action == "CreateKmipObject"
    }
}

impl Undone {
    /// Reads the copies next to a backup, and the logs in `others`: data directories of former
    /// nodes, backup targets, or folders with audit files. The restore returns `fork_indexes`.
    #[must_use]
    pub fn find(backup: &Backup, fork_indexes: &[u64], others: &[PathBuf]) -> Self {
        let copies = Some(backup.path.with_file_name("audit")).filter(|it| it.exists());
        let folders = copies.iter().chain(others).flat_map(|it| log_folders(it));
        let lost = LostIndexes {
            after_backup: backup.last().index,
            after_forks: fork_indexes,
            after_ms: backup.last().created_ms + CLOCK_DIFFERENCE_MS,
        };
        Self::read(folders, &backup.last().cluster_id, lost)
    }

    fn read(folders: impl Iterator<Item = PathBuf>, cluster: &str, lost: LostIndexes<'_>) -> Self {
        let mut undone = Self::default();
        for folder in folders {
            let mut reader = LogReader {
                cluster,
                lost,
                changes: &mut undone.changes,
                log: ReadLog {
                    folder,
                    ..ReadLog::default()
                },
                following: None,
                has_reached_backup: false,
            };
            if let Err(error) = reader.read() {
                reader.log.problem = Some(sys::terminal::chain(&error));
            }
            undone.logs.push(reader.log);
        }
        // A node's disk and its copy have the same records.
        undone.changes.sort();
        undone.changes.dedup();

        // A listener repeats a creation until a backup has it.
        let mut objects = HashSet::new();
        undone
            .changes
            .retain(|it| !it.is_kmip_creation() || objects.insert(it.resource.clone()));
        undone
    }
}

/// The states whose changes a backup lacks.
#[derive(Clone, Copy)]
struct LostIndexes<'a> {
    /// From here on, also in all later generations.
    after_backup: u64,
    /// From each of these to the end of its generation.
    after_forks: &'a [u64],
    /// From this time on whatever their index, since nodes that were put back use those again.
    after_ms: u64,
}

impl LostIndexes<'_> {
    fn contains(&self, index: u64) -> bool {
        let follows = |fork: &u64| {
            index >= *fork && Generation::of_index(index) == Generation::of_index(*fork)
        };
        index >= self.after_backup || self.after_forks.iter().any(follows)
    }
}

fn log_folders(dir: &Path) -> Vec<PathBuf> {
    let below = dir.join("audit");
    let dir = if below.is_dir() { &below } else { dir };
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let nodes = entries.filter(|it| it.file_name().to_string_lossy().starts_with("node-"));
    let nodes = nodes.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
    let mut folders: Vec<_> = nodes.flat_map(|it| log_folders(&it.path())).collect();
    folders.sort();
    if folders.is_empty() {
        folders.push(dir.to_owned());
    }
    folders
}

/// Reads one log from its newest file back to the backup.
struct LogReader<'a> {
    cluster: &'a str,
    lost: LostIndexes<'a>,
    changes: &'a mut Vec<UndoneChange>,
    log: ReadLog,
    /// The sequence of the earliest line that was read.
    following: Option<u64>,
    /// A line from before the backup was read. An earlier one with a later date had a wrong clock.
    has_reached_backup: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Line {
    seq: u64,
    time: String,
    kind: String,
    cluster: String,
    principal: String,
    action: String,
    resource: String,
    outcome: String,
    order: String,
    text: String,
    applied_index: u64,
}

impl LogReader<'_> {
    fn read(&mut self) -> io::Result<()> {
        let dir = self.log.folder.clone();
        let whole = audit::list(&dir)
            .map_err(io::Error::other)?
            .into_iter()
            .rev();
        let open = audit::join_parts(&dir)?.into_iter().rev();
        let open = open.map(|(_, bytes)| Ok(bytes));
        let mut is_complete = true;
        for file in open.chain(whole.map(|file| fs::read(dir.join(file.name)))) {
            let (has_earlier, has_later) = self.read_file(&file?)?;
            if has_earlier && !has_later {
                return Ok(());
            }
            is_complete = has_earlier || self.following == Some(1);
        }
        is_complete
            .then_some(())
            .ok_or_else(|| io::Error::other("it begins after the backup"))
    }

    /// Returns whether the file has calls from before the backup, and from after it.
    fn read_file(&mut self, bytes: &[u8]) -> io::Result<(bool, bool)> {
        let lines = bytes.split(|byte| *byte == b'\n');
        let lines: Vec<Line> = lines
            .filter_map(|it| serde_json::from_slice(it).ok())
            .collect();
        if lines
            .first()
            .is_some_and(|it| it.kind == "open" && it.cluster != self.cluster)
        {
            return Err(io::Error::other("it belongs to another cluster"));
        }
        for line in lines.iter().rev() {
            self.log.through.get_or_insert_with(|| line.time.clone());
            let following = self.following.replace(line.seq);
            if following.is_some_and(|it| it > line.seq.saturating_add(1)) {
                self.log.problem = Some(format!("records after {} are missing", line.time));
            }
        }
        // A text has the time, the caller and the resource of its call.
        let mut texts = HashMap::<_, String>::new();
        for line in lines.iter().filter(|line| line.kind == "text") {
            let call = (&line.time, &line.principal, &line.resource);
            texts.entry(call).or_default().push_str(&line.text);
        }
        let late_from = self.first_after_backup(&lines);
        let is_lost = |line: &&Line| {
            let generation = Generation::of_index(line.applied_index);
            let is_own = generation == Generation::of_index(self.lost.after_backup);
            self.lost.contains(line.applied_index) || (is_own && line.seq >= late_from)
        };
        let calls = lines
            .iter()
            .filter(|it| it.kind == "call" && it.applied_index > 0);
        let (later, earlier): (Vec<_>, Vec<_>) = calls.partition(is_lost);
        for line in later.iter().filter(|line| is_change(line)) {
            if self.changes.len() >= CHANGES_MAX {
                return Err(io::Error::other("it has too many changes to list them all"));
            }
            let text = texts.remove(&(&line.time, &line.principal, &line.resource));
            self.changes.push(UndoneChange {
                applied_index: line.applied_index,
                time: line.time.clone(),
                principal: line.principal.clone(),
                action: line.action.clone(),
                resource: line.resource.clone(),
                order: line.order.clone(),
                text: text.unwrap_or_default(),
            });
        }
        Ok((!earlier.is_empty(), !later.is_empty()))
    }

    /// The sequence from which the rest of the log is dated after the backup.
    fn first_after_backup(&mut self, lines: &[Line]) -> u64 {
        let mut first = u64::MAX;
        for line in lines.iter().rev() {
            self.has_reached_backup |= parse_rfc3339(&line.time) <= Some(self.lost.after_ms);
            if self.has_reached_backup {
                break;
            }
            first = line.seq;
        }
        first
    }
}

/// Records are named after their verb or after their action.
fn is_change(line: &Line) -> bool {
    let name = line.action.as_str();
    line.outcome == "allowed"
        && !NEVER_REPEATED.contains(&name)
        && (Verb::is_write(name)
            || Action::named(name).is_some_and(Action::is_change)
            || OTHER_CHANGES.contains(&name))
}

const OTHER_CHANGES: [&str; 4] = ["Join", "EndPlain", "ProveSeal", "DestroyKey"];
/// Steps towards a change, which has a record of its own, the upkeep of backups, sessions, uses.
const NEVER_REPEATED: [&str; 10] = [
    "RecordKmipUse",
    "Logout",
    "CreateConsoleLink",
    "UseConsoleLink",
    "RevokeConsoleLinks",
    "ApproveRequest",
    "RejectRequest",
    "GetImportParameters",
    "ConfirmBackup",
    "DeleteBackup",
];
const CHANGES_MAX: usize = 100_000;

/// A record is dated a moment after its change, and by the clock of another node than the backup.
const CLOCK_DIFFERENCE_MS: u64 = 5_000;
