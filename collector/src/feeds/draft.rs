//! A change of one feed, before it is stored: which files replace which, and the limits.

use std::collections::BTreeMap;
use std::sync::Arc;

use advisories::Document;
use collector_api::event;
use collector_api::v1::{Event, FeedContent, FileRemark, UploadFeedFilesResponse};
use common::error::Error;
use common::reason::Reason;
use sys::talk::visible_value;

use super::entry::{
    Entry, Parsed, ParsedFile, advisory_key, count, date_ms, day, revision, variant_key,
};
use super::limits::{DATE_AHEAD_MAX_MS, DOCUMENTS_MAX, FEEDS_MAX, NAME_BYTES_MAX, REMARKS_MAX};
use crate::model::{Feed, FeedChange, FeedFile, FeedSource, FeedStatus, Remark, own_event};

/// A copy of a feed that is being changed.
pub(crate) struct Draft {
    pub(super) name: String,
    /// `None` if there is no such feed, or once it is removed.
    pub(super) entry: Option<Entry>,
    /// All feeds before the change.
    before: BTreeMap<String, Arc<Entry>>,
    bytes_max: u64,
    files: Vec<FeedFile>,
    removed_keys: Vec<String>,
    /// Whether it has other documents than before.
    pub(crate) changes_catalog: bool,
    /// The kind and the message of the event that reports it.
    pub(crate) event: Option<(&'static str, String)>,
    /// An event for each known advisory that gets other content.
    pub(crate) changed_advisories: Vec<Event>,
    pub(crate) now_ms: u64,
}

/// What all feeds have stored.
#[derive(Clone, Copy)]
struct Usage {
    documents: usize,
    bytes: u64,
}

impl Draft {
    pub(super) fn new(
        name: &str,
        before: BTreeMap<String, Arc<Entry>>,
        bytes_max: u64,
        now_ms: u64,
    ) -> Self {
        Self {
            name: name.to_owned(),
            entry: before.get(name).map(|it| Entry::clone(it)),
            before,
            bytes_max,
            files: Vec::new(),
            removed_keys: Vec::new(),
            changes_catalog: false,
            event: None,
            changed_advisories: Vec::new(),
            now_ms,
        }
    }

    /// The feed, which must exist.
    pub(crate) fn entry(&mut self) -> Result<&mut Entry, Error> {
        self.entry.as_mut().ok_or_else(|| {
            invalid("there is no feed with this name; `ward advisory feeds` lists them")
        })
    }

    /// Creates the feed, or gives it this source. Its documents stay.
    pub(crate) fn set_source(
        &mut self,
        origin: &str,
        source: FeedSource,
        caller: &str,
    ) -> Result<(), Error> {
        if !common::ids::is_id(&self.name, NAME_BYTES_MAX) {
            return Err(invalid(format!(
                "a feed's name has 1 to {NAME_BYTES_MAX} of the characters a-z 0-9 - . _"
            )));
        }
        let mut feed = Feed {
            name: self.name.clone(),
            origin: origin.to_owned(),
            source,
            added_by: caller.to_owned(),
            added_ms: self.now_ms,
            status: FeedStatus::default(),
        };
        let Some(entry) = &mut self.entry else {
            if self.before.len() >= FEEDS_MAX {
                return Err(invalid(format!(
                    "there are {FEEDS_MAX} feeds: remove one, or add files to one with --name"
                )));
            }
            self.entry = Some(Entry::new(feed));
            return Ok(());
        };
        let former = &entry.feed;
        let is_same = former.origin == feed.origin;
        if !is_same && former.source != FeedSource::Copy && !entry.documents.is_empty() {
            return Err(invalid(format!(
                "the feed {} follows {}: choose another --name, or remove it first",
                former.name, former.origin
            )));
        }
        if is_same && former.source == FeedSource::Folder && feed.source == FeedSource::Copy {
            return Ok(());
        }
        feed.added_ms = feed.added_ms.max(former.added_ms + 1);
        feed.status.last_success_ms = former.status.last_success_ms;
        entry.feed = feed;
        Ok(())
    }

    /// Adds the files that are readable, and not older than what the feed has.
    pub(crate) fn add(&mut self, files: Vec<ParsedFile>) -> Result<UploadFeedFilesResponse, Error> {
        let (mut content, mut remarks) = (FeedContent::default(), Vec::new());
        let mut usage = self.usage();
        self.entry()?;
        for ParsedFile(file, parsed) in files {
            let added = parsed.and_then(|(file, parsed)| {
                let document = parsed.document.clone();
                let note = self.add_file(file, parsed, &mut usage)?;
                count(&mut content, &document);
                Ok(note)
            });
            let remark = added.transpose().map(|it| Remark {
                refused: it.is_err(),
                message: it.unwrap_or_else(|reason| reason),
            });
            self.set_remark(&file, remark.clone());
            remarks.extend(remark.map(|it| FileRemark {
                file,
                refused: it.refused,
                message: it.message,
            }));
        }
        let content = Some(content);
        Ok(UploadFeedFilesResponse { content, remarks })
    }

    /// Removes the feed, or only one advisory. Returns what is removed.
    pub(crate) fn remove(&mut self, advisory: Option<&str>) -> Result<FeedContent, Error> {
        self.changes_catalog = true;
        let entry = self.entry()?;
        let Some(key) = advisory.map(advisory_key) else {
            let content = entry.content();
            self.entry = None;
            return Ok(content);
        };
        self.delete(&variant_key(&key));
        let removed = self.delete(&key).ok_or_else(|| {
            invalid("the feed has no advisory with this id; `ward advisory list` shows them")
        })?;
        let mut content = FeedContent::default();
        count(&mut content, &removed.document);
        Ok(content)
    }

    /// Undoes everything, as for an upload without a readable file.
    pub(crate) fn discard(&mut self) {
        let (name, before) = (self.name.clone(), std::mem::take(&mut self.before));
        *self = Self::new(&name, before, self.bytes_max, self.now_ms);
    }

    /// What to write; `None` if nothing has changed.
    pub(crate) fn take_change(&mut self) -> Option<FeedChange> {
        let feed = self.entry.as_ref().map(|it| &it.feed);
        let is_unchanged = feed == self.before.get(&self.name).map(|it| &it.feed)
            && self.files.is_empty()
            && self.removed_keys.is_empty()
            && self.event.is_none();
        (!is_unchanged).then(|| FeedChange {
            name: self.name.clone(),
            feed: feed.cloned(),
            files: std::mem::take(&mut self.files),
            removed_keys: std::mem::take(&mut self.removed_keys),
        })
    }

    /// Returns a note if the file does not simply apply, or why it is refused.
    fn add_file(
        &mut self,
        mut file: FeedFile,
        new: Parsed,
        usage: &mut Usage,
    ) -> Result<Option<String>, String> {
        let stored = self.entry.as_ref().map(|it| &it.documents);
        let second_key = variant_key(&file.key);
        let [former, second] = [&file.key, &second_key].map(|key| stored?.get(key).cloned());
        let (new_ms, latest_ms) = (date_ms(&new.document), self.now_ms + DATE_AHEAD_MAX_MS);
        let is_newer = |it: &&Arc<Parsed>| revision(&it.document) > revision(&new.document);
        let is_plausible = |it: &&Arc<Parsed>| date_ms(&it.document) <= latest_ms;
        if let Some(newer) = former.as_ref().filter(is_newer).filter(is_plausible) {
            return Ok(Some(superseded(&new, newer, &self.name)));
        }
        let mut others = self.before.iter().filter(|(name, _)| **name != self.name);
        let note = others.find_map(|(name, other)| {
            let newer = other.documents.get(&file.key).filter(is_newer)?;
            Some(superseded(&new, newer, name))
        });
        let ahead = || format!("it is dated {}, which is in the future", day(new_ms));
        let mut note = note.or_else(|| (new_ms > latest_ms).then(ahead));
        let Some(former) = former.filter(|it| revision(&it.document) == revision(&new.document))
        else {
            self.put(file, new, usage)?;
            self.delete(&second_key);
            return Ok(note);
        };
        // The order in which two files are read must not decide which of them applies.
        let is_second = second.as_ref().is_some_and(|it| it.name == new.name);
        let is_advisory = matches!(new.document, Document::Advisory(_));
        if is_advisory && former.name != new.name && former.sha256 != new.sha256 {
            let claim = format!(
                "{} has the same id and revision with other content",
                former.name
            );
            if !is_second && second.is_some_and(|it| it.sha256 != new.sha256) {
                return Err(format!("{claim}, and so has a third file: correct them"));
            }
            note = Some(format!("{claim}; where they disagree, a person is asked"));
            file.key = second_key;
        } else if is_second {
            self.delete(&second_key);
        }
        self.put(file, new, usage).map(|()| note)
    }

    fn put(&mut self, file: FeedFile, new: Parsed, usage: &mut Usage) -> Result<(), String> {
        let Some(entry) = &mut self.entry else {
            return Ok(());
        };
        let former = entry.documents.get(&file.key);
        let same = former.filter(|it| it.sha256 == new.sha256);
        if same.is_some_and(|it| it.name == new.name && it.validators == new.validators) {
            return Ok(());
        }
        let after = Usage {
            documents: usage.documents + usize::from(former.is_none()),
            bytes: usage.bytes + new.bytes - former.map_or(0, |it| it.bytes),
        };
        if after.documents > DOCUMENTS_MAX || after.bytes > self.bytes_max.max(usage.bytes) {
            return Err(format!(
                "all feeds together may have {DOCUMENTS_MAX} documents and {} KiB (a quarter of \
                 `store_max_mib`, at most 512 MiB): remove a feed",
                self.bytes_max >> 10
            ));
        }
        *usage = after;
        let (has_changed, new) = (same.is_none(), Arc::new(new));
        entry.documents.insert(file.key.clone(), Arc::clone(&new));
        if has_changed {
            self.changes_catalog = true;
            self.changed_advisories.extend(self.change_event(&new));
        }
        self.removed_keys.retain(|it| *it != file.key);
        self.files.push(file);
        Ok(())
    }

    /// Whoever can write to a followed folder or address changes findings without any request.
    fn change_event(&self, new: &Parsed) -> Option<Event> {
        let Document::Advisory(advisory) = &new.document else {
            return None;
        };
        let key = advisory_key(&advisory.id);
        let known = self.before.values().filter_map(|it| it.documents.get(&key));
        let former = known
            .filter(|it| it.sha256 != new.sha256)
            .max_by_key(|it| date_ms(&it.document))?;
        let [new_day, former_day] = [&new.document, &former.document].map(|it| day(date_ms(it)));
        let (file, id, feed) = (
            visible_value(&new.name),
            visible_value(&advisory.id),
            &self.name,
        );
        let message = format!(
            "{file} in the feed {feed} has {id} of {new_day}, which differs from that of \
             {former_day}."
        );
        Some(Event {
            subject: id.to_string(),
            before: hex::encode(&former.sha256),
            after: hex::encode(&new.sha256),
            ..own_event(event::ADVISORY_CHANGED, "", self.now_ms, message)
        })
    }

    fn delete(&mut self, key: &str) -> Option<Arc<Parsed>> {
        let removed = self.entry.as_mut()?.documents.remove(key)?;
        self.removed_keys.push(key.to_owned());
        self.changes_catalog = true;
        Some(removed)
    }

    /// Whoever uploads a copy gets the remarks in the answer; nothing would clear stored ones.
    fn set_remark(&mut self, file: &str, remark: Option<Remark>) {
        let entry = self.entry.as_mut();
        let Some(entry) = entry.filter(|it| it.feed.source != FeedSource::Copy) else {
            return;
        };
        let remarks = &mut entry.feed.status.remarks;
        remarks.remove(file);
        // Notes leave space for refusals.
        let limit = |it: &Remark| REMARKS_MAX / if it.refused { 1 } else { 2 };
        if let Some(remark) = remark.filter(|it| remarks.len() < limit(it)) {
            remarks.insert(file.to_owned(), remark);
        }
    }

    fn usage(&self) -> Usage {
        let all = self.before.values().flat_map(|it| it.documents.values());
        Usage {
            documents: all.clone().count(),
            bytes: all.map(|it| it.bytes).sum(),
        }
    }
}

fn superseded(new: &Parsed, newer: &Parsed, feed: &str) -> String {
    let [new_day, newer_day] = [new, newer].map(|it| day(date_ms(&it.document)));
    format!(
        "it is dated {new_day} and does not apply: the feed {feed} has a newer revision of \
         {newer_day} ({})",
        newer.name
    )
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(Reason::InvalidArgument, message)
}
