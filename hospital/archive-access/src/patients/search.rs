//! Finds the objects that are about one patient. There is no index of patients, so each selected
//! object is decrypted.

use common::error::Error;
use common::text::counted;
use envelope::id::ObjectId;

use super::count::Count;
use super::extract::{Identifier, Message, typed_identifier};
use super::prefilter::Prefilter;
use super::register::Register;
use super::scan::{Progress, Scan};
use super::unread::Shortfall;
use crate::reading::Reading;
use crate::selection::Selection;
use crate::several::Listed;

/// A search for one identifier, which no error or result repeats.
pub struct Search(Identifier);

/// What a search has found, and what it could not read.
#[derive(Default)]
pub struct Searched {
    pub objects: u64,
    pub shortfall: Shortfall,
    /// How many of the objects are also about other patients, and the first of them.
    mixed: Option<(u64, ObjectId)>,
    /// How many people may have the identifier.
    people: u64,
}

impl Search {
    /// Takes `NUMBER` or `NUMBER^^^AUTHORITY`. Fails if `reason` would put it into the audit log.
    pub fn new(typed: &str, reason: &str) -> Result<Self, Error> {
        let Some(identifier) = typed_identifier(typed) else {
            return Err(Error::invalid(
                "--patient takes one identifier: write NUMBER or NUMBER^^^AUTHORITY",
            ));
        };
        if mentions(reason, &identifier.number) {
            return Err(Error::invalid(
                "--reason has the patient's identifier, and the audit log is not encrypted: write \
                 the reason without it",
            ));
        }
        Ok(Self(identifier))
    }

    /// Calls `found` with each of the patient's objects, and whether it is also about others.
    ///
    /// # Errors
    ///
    /// If the KMS or a store does not answer. Refusals and damage are counted instead.
    pub async fn run(
        &self,
        selection: &Selection,
        reading: Reading<'_>,
        progress: Progress,
        mut found: impl FnMut(&Listed, bool) -> Result<(), Error>,
    ) -> Result<Searched, Error> {
        let mut searched = Searched::default();
        let mut register = Register::default();
        let mut visit = |listed: &Listed, messages: Vec<Message>| {
            let (own, others) = self.split(messages);
            if own.is_empty() {
                return Ok(());
            }

            let (_, object) = listed;
            register.add(own, &object.device, object.time_ms())?;
            searched.objects += 1;
            if !others.is_empty() {
                searched.mixed.get_or_insert((0, object.object_id)).0 += 1;
            }
            found(listed, !others.is_empty())
        };

        let scan = Scan {
            selection,
            prefilter: Some(Prefilter::new(&self.0.number)),
            progress,
            visit: &mut visit,
        };
        let shortfall = scan.run(reading).await?;
        Ok(Searched {
            shortfall,
            people: register.group(&mut Count::default()).max,
            ..searched
        })
    }

    /// The patients of these messages who have the identifier, and the others.
    pub(super) fn split(&self, messages: Vec<Message>) -> (Message, Message) {
        let subjects = messages.into_iter().flatten();
        subjects.partition(|subject| subject.identifiers.iter().any(|id| self.matches(id)))
    }

    /// An authority that is not named may be any.
    fn matches(&self, other: &Identifier) -> bool {
        let Identifier { number, authority } = &self.0;
        *number == other.number
            && (authority.is_empty() || other.authority.is_empty() || *authority == other.authority)
    }
}

impl Searched {
    /// Sentences about other people in the objects that were found.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some((count, first)) = self.mixed {
            warnings.push(format!(
                "other patients are also in {}, the first is {first}; an object is never split",
                counted(count, "object")
            ));
        }
        warnings.extend(self.ambiguity());
        warnings
    }

    /// If several people may have the identifier, a sentence that says how to select one.
    pub fn ambiguity(&self) -> Option<String> {
        (self.people > 1).then(|| {
            format!(
                "up to {} people may have this identifier: add its authority as \
                 NUMBER^^^AUTHORITY, or select one person with --device, --from and --to",
                self.people
            )
        })
    }
}

/// A short number is a part of many others, so it counts only where it stands alone.
fn mentions(text: &str, number: &str) -> bool {
    let text = text.to_lowercase();
    let number = number.to_lowercase();
    text.match_indices(&number).any(|(at, _)| {
        let is_part = text[..at].ends_with(char::is_alphanumeric)
            || text[at + number.len()..].starts_with(char::is_alphanumeric);
        number.len() > SHORT_NUMBER_BYTES_MAX || !is_part
    })
}

const SHORT_NUMBER_BYTES_MAX: usize = 3;
