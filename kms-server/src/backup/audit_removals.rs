//! Removes the surplus copies of one node's audit log, a few in each round of the copier: a removal
//! takes a store several requests, and no lines are copied meanwhile.

use std::collections::VecDeque;
use std::io;
use std::path::Path;

use super::target::Target;
use crate::audit::{Part, first_sequence};

/// What is left to do in one folder until it is listed again.
#[derive(Default)]
pub(super) struct Removals {
    steps: VecDeque<Step>,
    /// The files that begin before this sequence have expired.
    expired_before: u64,
    /// The files that begin before this sequence have no hidden parts.
    searched_before: u64,
    refusal: Option<String>,
}

enum Step {
    /// Removes a listed file. Object Lock only hides it.
    Remove(String),
    RemoveHidden(String),
    /// Lists what is hidden of expired files.
    SearchExpired,
    /// Lists the hidden parts of a whole file, given by its first sequence and its name.
    SearchParts(u64, String),
}

impl Removals {
    /// Replaces the steps. `files` are the whole ones, oldest first, each with its first sequence.
    pub(super) fn plan(&mut self, parts: Vec<String>, files: &[(u64, String)], before: u64) {
        let expired = files.iter().filter(|(sequence, _)| *sequence < before);
        let names = parts
            .into_iter()
            .chain(expired.map(|(_, name)| name.clone()));
        self.steps = names.map(Step::Remove).collect();
        if before > 0 {
            self.steps.push_back(Step::SearchExpired);
        }
        let first = before.max(self.searched_before);
        for (sequence, name) in files.iter().filter(|(sequence, _)| *sequence >= first) {
            self.steps
                .push_back(Step::SearchParts(*sequence, name.clone()));
        }
        (self.expired_before, self.refusal) = (before, None);
    }

    pub(super) fn is_pending(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Why the store retains an expired file.
    pub(super) fn refusal(&self) -> Option<&str> {
        self.refusal.as_deref()
    }

    /// Performs the next steps. After a failure the others wait for the next plan; also after a
    /// hidden file that is still locked, since the younger ones are locked too.
    pub(super) fn run(&mut self, copy: &Target) -> io::Result<()> {
        for _ in 0..STEPS_PER_ROUND_MAX {
            let Some(step) = self.steps.pop_front() else {
                break;
            };
            let Err(error) = self.perform(copy, &step) else {
                continue;
            };
            if error.kind() != io::ErrorKind::ReadOnlyFilesystem {
                self.steps.clear();
                return Err(error);
            }
            let is_expired = match &step {
                Step::Remove(name) | Step::RemoveHidden(name) => self.is_expired(name),
                Step::SearchExpired => true,
                Step::SearchParts(..) => false,
            };
            if is_expired {
                self.refusal = Some(error.to_string());
            }
            if !matches!(step, Step::Remove(_)) {
                self.steps.clear();
            }
        }
        Ok(())
    }

    fn perform(&mut self, copy: &Target, step: &Step) -> io::Result<()> {
        match step {
            Step::Remove(name) | Step::RemoveHidden(name) => copy.remove(name)?,
            Step::SearchExpired => {
                let mut hidden = copy.versioned_names("audit-")?;
                hidden.retain(|name| self.is_expired(name));
                self.remove_next(hidden, Step::SearchExpired);
            }
            Step::SearchParts(sequence, file) => {
                let mut hidden = copy.versioned_names(file.trim_end_matches("jsonl"))?;
                hidden.retain(|name| Part::parse(name).is_some());
                if hidden.is_empty() {
                    self.searched_before = sequence + 1;
                }
                self.remove_next(hidden, Step::SearchParts(*sequence, file.clone()));
            }
        }
        Ok(())
    }

    /// The search is repeated after the removals: a store lists only the first names.
    fn remove_next(&mut self, hidden: Vec<String>, search: Step) {
        if !hidden.is_empty() {
            self.steps.push_front(search);
        }
        for name in hidden.into_iter().rev() {
            self.steps.push_front(Step::RemoveHidden(name));
        }
    }

    fn is_expired(&self, name: &str) -> bool {
        let file = Part::parse(name).map_or_else(|| name.to_owned(), |part| part.file);
        first_sequence(Path::new(&file)).is_some_and(|it| it < self.expired_before)
    }
}

/// A node adds one part in a round, which takes two steps under Object Lock.
pub(super) const STEPS_PER_ROUND_MAX: usize = 16;
