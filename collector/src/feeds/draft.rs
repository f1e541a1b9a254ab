//! A change of one feed, before it is stored: which files replace which, and the limits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use advisories::{Document, Makers};
use collector_api::event::EventKind;
use collector_api::v1::{Event, FeedContent, UploadFeedFilesResponse};
use common::error::Error;
use common::time::date;
use sys::terminal::visible_value;

use super::entry::{Entry, Parsed, ParsedFile, advisory_key, count, date_ms, id_in, revision};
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
    pub(crate) event: Option<(EventKind, String)>,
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
            Error::invalid("there is no feed with this name; `ward advisory feeds` lists them")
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
            return Err(Error::invalid(format!(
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
                return Err(Error::invalid(format!(
                    "there are {FEEDS_MAX} feeds: remove one, or add files to one with --name"
                )));
            }
            self.entry = Some(Entry::new(feed));
            return Ok(());
        };
        let former = &entry.feed;
        let is_same = former.origin == feed.origin;
        if !is_same && former.source != FeedSource::Copy && !entry.documents.is_empty() {
            return Err(Error::invalid(format!(
                "the feed {} follows {}: choose another --name, or remove it first",
                former.name, former.origin
            )));
        }
        if is_same && former.source == FeedSource::Folder && feed.source == FeedSource::Copy {
            return Ok(());
        }
        feed.added_ms = feed.added_ms.max(former.added_ms + 1);
        feed.status.last_success_ms = former.status.last_success_ms;
        feed.status.other_records = former.status.other_records;
        feed.status.makers.clone_from(&former.status.makers);
        entry.feed = feed;
        Ok(())
    }

    /// Adds the files that are readable, and not older than what the feed has.
    pub(crate) fn add(&mut self, files: Vec<ParsedFile>) -> Result<UploadFeedFilesResponse, Error> {
        let mut content = FeedContent::default();
        let mut remarks = Vec::new();
        let mut usage = self.usage();
        self.entry()?;
        for ParsedFile(file, parsed) in files {
            let added = parsed.and_then(|(file, parsed)| {
                let document = parsed.document.clone();
                let remark = self.add_file(file, parsed, &mut usage)?;
                count(&mut content, &document, remark.skipped);
                Ok(remark)
            });
            let remark = Some(added.unwrap_or_else(|error| Remark::refusal(error.to_string())));
            let remark = remark.filter(|remark| !remark.message.is_empty());
            remarks.extend(remark.as_ref().map(|remark| remark.view(&file)));
            self.set_remark(&file, remark);
        }
        let content = Some(content);
        Ok(UploadFeedFilesResponse { content, remarks })
    }

    /// Counts the CVE records that one part of a folder's upload has left out.
    pub(crate) fn count_left_out(
        &mut self,
        folder_part: u32,
        count: u64,
        makers: &Makers,
    ) -> Result<(), Error> {
        let feed = &mut self.entry()?.feed;
        // The scans of a followed folder count for themselves.
        if feed.source != FeedSource::Copy {
            return Ok(());
        }

        let status = &mut feed.status;
        if folder_part == 1 {
            status.other_records = 0;
            status.makers.clone_from(makers.names());
        }
        status.other_records += count;
        status.makers.retain(|name| makers.names().contains(name));
        Ok(())
    }

    /// Removes the feed, or only one advisory. Returns what is removed.
    pub(crate) fn remove(&mut self, advisory: Option<&str>) -> Result<FeedContent, Error> {
        self.changes_catalog = true;
        let entry = self.entry()?;
        let Some(id) = advisory else {
            let content = entry.content();
            self.entry = None;
            return Ok(content);
        };
        let named = entry.documents.iter().filter_map(|(key, parsed)| {
            let advisory = parsed.advisory().filter(|advisory| advisory.is_named(id))?;
            Some((key.clone(), advisory.qualified_id()))
        });
        let (mut keys, names): (Vec<_>, BTreeSet<_>) = named.unzip();
        if names.len() > 1 {
            let names = Vec::from_iter(names).join(" or ");
            return Err(Error::invalid(format!(
                "several publishers use this id; name {names}"
            )));
        }
        let is_named = |key: &&String| id_in(key) == Some(&id.to_lowercase());
        keys.extend(entry.unreadable.keys().filter(is_named).cloned());
        let Some(first) = keys.first() else {
            return Err(Error::invalid(
                "the feed has no advisory with this id; `ward advisory list` shows them",
            ));
        };
        let mut content = FeedContent::default();
        if let Some(removed) = entry.documents.get(first) {
            count(&mut content, &removed.document, false);
        }
        for key in &keys {
            self.delete(key);
        }
        Ok(content)
    }

    /// Removes the stored files whose names are selected.
    pub(crate) fn remove_files(&mut self, is_selected: impl Fn(&str) -> bool) -> Result<(), Error> {
        let entry = self.entry()?;
        let readable = entry.documents.iter().map(|(key, it)| (key, &it.name));
        let unreadable = entry.unreadable.iter().map(|(key, it)| (key, &it.0));
        let selected = readable.chain(unreadable).filter(|it| is_selected(it.1));
        let keys: Vec<_> = selected.map(|it| it.0.clone()).collect();
        for key in &keys {
            self.delete(key);
        }
        Ok(())
    }

    /// Undoes everything, as for an upload without a readable file.
    pub(crate) fn discard(&mut self) {
        let name = self.name.clone();
        let before = std::mem::take(&mut self.before);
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

    /// Returns a remark, which is empty if the file simply applies; or why it is refused.
    fn add_file(
        &mut self,
        mut file: FeedFile,
        new: Parsed,
        usage: &mut Usage,
    ) -> Result<Remark, Error> {
        let entry = self.entry()?;
        // An address may drop its newest indicator, and the pages of a collection shift.
        let is_address = matches!(entry.feed.source, FeedSource::Address(_));
        let is_current = is_address && new.indicators().is_some();
        let [key, second_key] = entry.keys(&new.document, &new.name);
        let [former, second] = [&key, &second_key].map(|key| entry.documents.get(key).cloned());
        file.key = key;
        let new_ms = date_ms(&new.document);
        let latest_ms = self.now_ms + DATE_AHEAD_MAX_MS;
        let is_newer = |it: &&Arc<Parsed>| revision(&it.document) > revision(&new.document);
        let is_plausible = |it: &&Arc<Parsed>| date_ms(&it.document) <= latest_ms;
        if let Some(newer) = former.as_ref().filter(is_newer).filter(is_plausible)
            && !is_current
        {
            let note = Remark::note(superseded(&new, newer, &self.name));
            return Ok(Remark {
                skipped: true,
                ..note
            });
        }
        if let Some(former) = &former {
            check_complete(&new.document, &former.document)?;
        }
        let mut others = self.before.iter().filter(|(name, _)| **name != self.name);
        let note = others.find_map(|(name, other)| {
            let newer = other.stored(&new.document, &new.name).filter(is_newer)?;
            // Indicators apply in each feed, whatever their files are called.
            new.indicators()
                .is_none()
                .then(|| superseded(&new, newer, name))
        });
        let ahead = || format!("it is dated {}, which is in the future", date(new_ms));
        let mut notes = Vec::from_iter(note.or_else(|| (new_ms > latest_ms).then(ahead)));
        notes.extend(self.shared_id(&new));
        notes.extend_from_slice(new.document.notes());
        let Some(former) = former.filter(|it| revision(&it.document) == revision(&new.document))
        else {
            self.put(file, new, usage)?;
            self.delete(&second_key);
            return Ok(Remark::note(notes.join("; ")));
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
                return Err(Error::invalid(format!(
                    "{claim}, and so has a third file: correct them"
                )));
            }
            notes.push(format!("{claim}; where they disagree, a person is asked"));
            file.key = second_key;
        } else if is_second {
            self.delete(&second_key);
        }
        self.put(file, new, usage)?;
        Ok(Remark::note(notes.join("; ")))
    }

    /// A note if another publisher uses the id of an advisory.
    fn shared_id(&self, new: &Parsed) -> Option<String> {
        let advisory = new.advisory()?;
        let key = advisory_key(&advisory.id);
        let entries = self
            .before
            .values()
            .map(|entry| &**entry)
            .chain(&self.entry);
        let mut known = entries.filter_map(|entry| entry.documents.get(&key)?.advisory());
        let other = known.find(|other| !other.is_same(advisory))?;
        Some(format!(
            "{} also has an advisory {}, and both apply",
            other.namespace, other.id
        ))
    }

    fn put(&mut self, file: FeedFile, new: Parsed, usage: &mut Usage) -> Result<(), Error> {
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
            return Err(Error::invalid(format!(
                "all feeds together may have {DOCUMENTS_MAX} documents and {} KiB (a quarter of \
                 `store_max_mib`, at most 512 MiB): remove a feed",
                self.bytes_max >> 10
            )));
        }
        *usage = after;
        let has_changed = same.is_none();
        let new = Arc::new(new);
        entry.documents.insert(file.key.clone(), Arc::clone(&new));
        entry.unreadable.remove(&file.key);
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
        let known = self
            .before
            .values()
            .filter_map(|entry| entry.stored(&new.document, &new.name));
        let former = known
            .filter(|it| it.sha256 != new.sha256)
            .max_by_key(|it| date_ms(&it.document))?;
        let [new_day, former_day] = [&new.document, &former.document].map(|it| date(date_ms(it)));
        let file = visible_value(&new.name);
        let id = visible_value(&advisory.id);
        let feed = &self.name;
        let message = format!(
            "{file} in the feed {feed} has {id} of {new_day}, which differs from that of \
             {former_day}."
        );
        Some(Event {
            subject: id.to_string(),
            before: hex::encode(&former.sha256),
            after: hex::encode(&new.sha256),
            ..own_event(EventKind::AdvisoryChanged, "", self.now_ms, message)
        })
    }

    fn delete(&mut self, key: &str) {
        if let Some(entry) = &mut self.entry
            && (entry.documents.remove(key).is_some() || entry.unreadable.remove(key).is_some())
        {
            self.removed_keys.push(key.to_owned());
            self.changes_catalog = true;
        }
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
        let others = self.before.values().filter(|it| it.feed.name != self.name);
        let entries = others.map(|it| &**it).chain(&self.entry);
        let all = entries.flat_map(|it| it.documents.values());
        Usage {
            documents: all.clone().count(),
            bytes: all.map(|it| it.bytes).sum(),
        }
    }
}

/// Refuses a revision that is readable, but seems to be cut off.
fn check_complete(new: &Document, former: &Document) -> Result<(), Error> {
    let problem = match (new, former) {
        (Document::Advisory(new), Document::Advisory(former))
            if new.entry_count() == 0 && former.entry_count() > 0 && !new.withdrawn =>
        {
            "it lists no product"
        }
        (Document::Kev(new), Document::Kev(former))
            if new.is_csv && new.ids.len() < former.ids.len() =>
        {
            "it has fewer rows than before"
        }
        _ => return Ok(()),
    };
    Err(Error::invalid(format!(
        "{problem}, so the stored revision still applies; download it again, or remove the stored \
         one with `ward advisory remove`"
    )))
}

fn superseded(new: &Parsed, newer: &Parsed, feed: &str) -> String {
    let [new_day, newer_day] = [new, newer].map(|it| date(date_ms(&it.document)));
    format!(
        "it is dated {new_day} and does not apply: the feed {feed} has a newer revision of \
         {newer_day} ({})",
        newer.name
    )
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::feeds::entry::NewFile;
    use crate::model::{FeedAddress, FeedCredentials};

    fn draft() -> Draft {
        let mut draft = Draft::new("a", BTreeMap::new(), 1 << 20, 1_800_000_000_000);
        draft.set_source("/a", FeedSource::Copy, "eve").unwrap();
        draft
    }

    /// Whether it is taken.
    fn add(draft: &mut Draft, content: impl ToString) -> bool {
        let file = NewFile::local("file".to_owned(), Ok(content.to_string().into_bytes()));
        let remarks = draft.add(vec![file.parse(|_| None)]).unwrap().remarks;
        remarks
            .iter()
            .all(|remark| !remark.refused && !remark.skipped)
    }

    fn advisory(namespace: &str, date: &str) -> Value {
        let tracking = json!({"id": "SA-1", "current_release_date": date});
        let publisher = json!({"namespace": namespace});
        json!({
            "document": {"csaf_version": "2.0", "publisher": publisher, "tracking": tracking},
            "product_tree": {"full_product_names": [{"product_id": "P", "name": "Lumera"}]},
        })
    }

    #[test]
    fn one_feed_has_the_same_id_of_two_publishers() {
        let mut draft = draft();
        assert!(add(&mut draft, advisory("https://a.test", "2024-03-01")));
        assert!(add(&mut draft, advisory("https://b.test", "2024-02-01")));
        assert!(!add(
            &mut draft,
            advisory("http://www.B.test/", "2024-01-01")
        ));
        assert!(draft.remove(Some("sa-1")).is_err());
        draft.remove(Some("sa-1@a.test")).unwrap();
        assert!(add(&mut draft, advisory("https://b.test", "2024-04-01")));
        assert_eq!(draft.entry().unwrap().content().advisories, 1);
    }

    #[test]
    fn a_feed_is_good_only_with_documents_that_were_read_lately() {
        let mut draft = draft();
        let now_ms = draft.now_ms;
        draft.entry().unwrap().feed.status.last_success_ms = now_ms;
        assert!(!draft.entry().unwrap().status(now_ms).is_good());
        add(&mut draft, advisory("a.test", "2024-03-01"));
        let entry = draft.entry().unwrap();
        assert!(entry.status(now_ms).is_good());
        assert!(!entry.status(2 * now_ms).is_good());
        entry
            .unreadable
            .insert("kev".to_owned(), Default::default());
        assert!(entry.status(now_ms).is_bad());
    }

    #[test]
    fn older_indicators_replace_newer_ones_only_if_an_address_has_them() {
        let file = |date: &str| json!({"type": "indicator", "modified": date});
        let mut draft = draft();
        assert!(add(&mut draft, file("2024-03-01")));
        assert!(!add(&mut draft, file("2024-02-01")));
        draft.entry().unwrap().feed.source = FeedSource::Address(FeedAddress {
            url: "https://a.test/".to_owned(),
            proxy: String::new(),
            ca_certificates: Vec::new(),
            every_ms: 60_000,
            credentials: FeedCredentials::default(),
        });
        assert!(add(&mut draft, file("2024-02-01")));
        assert!(!add(&mut draft, "{}"));
        assert!(add(&mut draft, json!({"objects": []})));
        assert_eq!(draft.entry().unwrap().content().indicators, Some(0));
    }

    #[test]
    fn a_part_replaces_no_whole_and_no_other_part() {
        let mut draft = draft();
        let mut file = advisory("a.test", "2024-03-01");
        assert!(add(&mut draft, &file));
        file["product_tree"].take();
        assert!(!add(&mut draft, file));
        assert!(!add(&mut draft, "{}"));
        let cut = "cveID,dateAdded\nCVE-2024-0002,2024-01-02\n";
        assert!(add(&mut draft, format!("{cut}CVE-2024-0001,2024-01-01")));
        assert!(!add(&mut draft, cut));
        for offset in 0..2 {
            let score = json!({"cve": format!("CVE-2024-000{offset}"), "epss": 0.5});
            assert!(add(
                &mut draft,
                json!({"total": 2, "offset": offset, "data": [score]})
            ));
        }
        assert_eq!(draft.entry().unwrap().content().rows_taken, 4);
    }
}
