//! Finds the objects that are about one patient. There is no index of patients, so each selected
//! object is decrypted.

use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use common::text::counted;
use envelope::id::ObjectId;

use super::count::Count;
use super::extract::{Identifier, Message, Subject, typed_identifier};
use super::groups::{Description, Groups};
use super::prefilter::Prefilter;
use super::register::Register;
use super::scan::{Progress, Scan};
use super::unread::Shortfall;
use crate::reading::Reading;
use crate::selection::Selection;
use crate::several::Listed;

/// A search for one identifier, which no error or result repeats.
pub struct Search {
    identifier: Identifier,
    /// As it was typed: a number may itself have the delimiters of HL7.
    literal: String,
}

/// What a search has found, and what it could not read.
#[derive(Default)]
pub struct Searched {
    pub objects: u64,
    pub shortfall: Shortfall,
    /// How many objects each applies to, and the first of them.
    caveats: BTreeMap<Caveat, (u64, ObjectId)>,
    /// How many people may have the identifier.
    people: u64,
    groups: Groups,
}

/// How an identifier in a message resembles the typed one, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Match {
    OtherAuthority,
    /// One has only a namespace, and the other only a universal id.
    IncomparableAuthority,
    Undecoded,
    /// It lacks the typed authority or its universal id. From here on the object is selected.
    Partial,
    Full,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Caveat {
    OtherPatients,
    BestMatch(Match),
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
        Ok(Self {
            identifier,
            literal: typed.trim().to_owned(),
        })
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
            let (_, object) = listed;
            let Some(best) = self.best_match(&messages) else {
                return Ok(());
            };
            searched.note(Caveat::BestMatch(best), object.object_id);
            let (own, others) = self.split(messages);
            if own.is_empty() {
                return Ok(());
            }

            for description in self.descriptions(&own, &object.device) {
                searched
                    .groups
                    .add(description, object.object_id, object.time_ms());
            }
            register.add(own, &object.device, object.time_ms())?;
            searched.objects += 1;
            if !others.is_empty() {
                searched.note(Caveat::OtherPatients, object.object_id);
            }
            found(listed, !others.is_empty())
        };

        let scan = Scan {
            selection,
            prefilter: Some(Prefilter::new(&self.identifier.number)),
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
        subjects.partition(|subject| self.selecting(subject).is_some())
    }

    pub(super) fn best_match(&self, messages: &[Message]) -> Option<Match> {
        let ids = messages.iter().flatten().flat_map(|it| &it.identifiers);
        ids.filter_map(|id| self.compare(id)).max()
    }

    pub(super) fn descriptions(&self, own: &[Subject], device: &str) -> BTreeSet<Description> {
        let describe = |subject: &Subject| {
            Some(Description {
                authority: self.selecting(subject)?.authority.clone(),
                person: subject.person.clone(),
                device: device.to_owned(),
            })
        };
        own.iter().filter_map(describe).collect()
    }

    /// The identifier by which a patient is selected.
    fn selecting<'a>(&self, subject: &'a Subject) -> Option<&'a Identifier> {
        let mut ids = subject.identifiers.iter();
        ids.find(|id| self.compare(id) >= Some(Match::Partial))
    }

    /// `None` for another number. An authority that is not named may be any.
    fn compare(&self, other: &Identifier) -> Option<Match> {
        let Identifier { number, authority } = &self.identifier;
        if other.number == self.literal {
            return Some(Match::Full);
        }
        if other.number != *number {
            return may_decode_to(&other.number, number).then_some(Match::Undecoded);
        }

        let lacks_universal_id =
            other.authority.universal_id.is_empty() && !authority.universal_id.is_empty();
        Some(match authority.is_same(&other.authority) {
            Some(true) if lacks_universal_id => Match::Partial,
            Some(true) => Match::Full,
            Some(false) => Match::OtherAuthority,
            None if authority.is_empty() => Match::Full,
            None if other.authority.is_empty() => Match::Partial,
            None => Match::IncomparableAuthority,
        })
    }
}

impl Searched {
    /// Sentences about everything in which there may be more of the patient.
    pub fn omissions(&self) -> impl Iterator<Item = String> {
        let incomparable = self.objects_with(Caveat::BestMatch(Match::IncomparableAuthority));
        let incomparable = incomparable.map(|objects| {
            format!(
                "left out, with this number and an authority that may be the same: {objects}; \
                 name both of its forms, as 'NUMBER^^^NAMESPACE&OID'"
            )
        });
        let undecoded = self.objects_with(Caveat::BestMatch(Match::Undecoded));
        let undecoded = undecoded.map(|objects| {
            format!(
                "left out, with an identifier that cannot be decoded and may be this one: \
                 {objects}; search for it as `ward archive show` prints it"
            )
        });
        self.shortfall.lines().chain(incomparable).chain(undecoded)
    }

    /// Sentences about other people: in the objects that were found, or with the same number.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(objects) = self.objects_with(Caveat::OtherPatients) {
            warnings.push(format!(
                "other patients are also in {objects}; an object is never split"
            ));
        }
        if let Some(objects) = self.objects_with(Caveat::BestMatch(Match::OtherAuthority)) {
            warnings.push(format!(
                "left out, with this number of another authority: {objects}"
            ));
            if let Some(partial) = self.objects_with(Caveat::BestMatch(Match::Partial)) {
                warnings.push(format!(
                    "selected without naming the whole authority, and so perhaps of the other \
                     one: {partial}"
                ));
            }
        }
        warnings.extend(self.ambiguity());
        warnings
    }

    /// If several people may have the identifier, a sentence that says how to select one.
    pub fn ambiguity(&self) -> Option<String> {
        (self.people > 1).then(|| {
            format!(
                "up to {} people may have this identifier, since {}",
                self.people,
                self.groups.explain()
            )
        })
    }

    fn note(&mut self, caveat: Caveat, object: ObjectId) {
        self.caveats.entry(caveat).or_insert((0, object)).0 += 1;
    }

    fn objects_with(&self, caveat: Caveat) -> Option<String> {
        let (count, first) = self.caveats.get(&caveat)?;
        Some(format!(
            "{}, the first is {first}",
            counted(*count, "object")
        ))
    }
}

/// Whether `stored` has bytes of an unknown character set, as `\xfc` or `\XFC\`, and may be `typed`
/// by its ASCII. It may have more of that, since the second byte of a letter can be ASCII.
fn may_decode_to(stored: &str, typed: &str) -> bool {
    let Some((beginning, _)) = typed.split_once(|letter: char| !letter.is_ascii()) else {
        return false;
    };
    let is_undecoded = stored.contains("\\x") || stored.contains("\\X");

    let mut rest = stored.chars();
    let mut ascii = typed.chars().filter(char::is_ascii);
    is_undecoded && stored.starts_with(beginning) && ascii.all(|letter| rest.any(|it| it == letter))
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
