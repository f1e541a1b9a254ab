//! Commits changes of feeds. Files are parsed, and the catalog is built, without the writer, so
//! that reports of gateways wait only for the transaction.

use std::collections::HashSet;
use std::path::Path;

use collector_api::event::EventKind;
use collector_api::v1;
use common::error::Error;
use common::reason::Reason;
use common::text::counted_ungrouped;
use sys::terminal::visible_value;
use url::Url;

use crate::feeds::limits::{BATCH_FILES_MAX, PATH_BYTES_MAX};
use crate::feeds::{Draft, NewFile, address, folder};
use crate::model::{Changes, Feed, FeedSource, own_event};
use crate::state::Collector;

impl Collector {
    /// Stores the readable files, and returns when the catalog has them.
    pub(crate) fn upload_feed_files(
        &self,
        caller: &str,
        request: v1::UploadFeedFilesRequest,
    ) -> Result<v1::UploadFeedFilesResponse, Error> {
        let names = request.files.iter().map(|it| it.name.len());
        let longest = names.fold(request.origin.len(), usize::max);
        if request.files.len() > BATCH_FILES_MAX || longest > PATH_BYTES_MAX {
            let message = format!(
                "send at most {BATCH_FILES_MAX} files at once, with paths of at most \
                 {PATH_BYTES_MAX} bytes"
            );
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        let name = &request.feed;
        let origin = visible_value(&request.origin);
        let count = request.files.len();
        let is_folder = request.folder_part > 0;
        let selection = self.feeds.selection();
        let mut files = request.files;
        files.retain(|file| !is_folder || !selection.leaves_out(&file.content));
        let left_out = (count - files.len()) as u64;

        let files = files.into_iter();
        let files = files.map(|it| NewFile::local(it.name, Ok(it.content)));
        let files = self.feeds.parse(name, files.collect());
        self.change_feed(name, |draft| {
            draft.set_source(&origin, FeedSource::Copy, caller)?;
            draft.entry()?.feed.status.last_success_ms = draft.now_ms;
            let mut response = draft.add(files)?;
            if is_folder {
                draft.count_left_out(request.folder_part, left_out, &selection.makers)?;
                response.content.get_or_insert_default().other_records = left_out;
            }
            let read = count - response.remarks.iter().filter(|it| it.refused).count();
            let files = counted_ungrouped(read, "file");
            let message = format!("{caller} has added {files} of {origin} to the feed {name}.");
            draft.event = Some((EventKind::FeedAdded, message));
            if read == 0 {
                draft.discard();
            }
            Ok(response)
        })
    }

    /// Follows the folder of an upload, if the caller knows all that this host has there.
    pub(crate) fn follow_folder(
        &self,
        caller: &str,
        request: &v1::FollowFolderRequest,
    ) -> Result<v1::FollowFolderResponse, Error> {
        if !request.origin.is_empty() {
            return self.follow_records(caller, request);
        }
        let entry = self.feeds.entry(&request.feed);
        let feed = entry.as_ref().map(|it| &it.feed).filter(|feed| {
            feed.source == FeedSource::Folder
                || (feed.source == FeedSource::Copy
                    && self.bounds.permit_folder(Path::new(&feed.origin)).is_ok()
                    && folder::has_files(Path::new(&feed.origin), &request.files))
        });
        if let Some(Feed { name, origin, .. }) = feed.filter(|it| it.source == FeedSource::Copy) {
            self.add_source(name, origin, FeedSource::Folder, caller)?;
        }
        let followed = feed.is_some();
        Ok(v1::FollowFolderResponse { followed })
    }

    /// Follows a folder of CVE records without an upload; its task reads it.
    fn follow_records(
        &self,
        caller: &str,
        request: &v1::FollowFolderRequest,
    ) -> Result<v1::FollowFolderResponse, Error> {
        let origin = visible_value(&request.origin);
        let path = Path::new(&*origin);
        let followed = origin.len() <= PATH_BYTES_MAX
            && self.bounds.permit_folder(path).is_ok()
            && folder::has_records(path, request.record_files, &request.files);
        if followed {
            self.add_source(&request.feed, &origin, FeedSource::Folder, caller)?;
        }
        Ok(v1::FollowFolderResponse { followed })
    }

    /// Stores an address; its task requests it.
    pub(crate) fn follow_address(
        &self,
        caller: &str,
        request: &v1::FollowAddressRequest,
    ) -> Result<v1::FollowAddressResponse, Error> {
        let (origin, address) = address::check(request)?;
        let url =
            Url::parse(&address.url).map_err(|_| Error::invalid("the address is not valid"))?;
        self.bounds.permit_server(&url)?;
        self.bounds.permit_proxy(&address.proxy)?;
        self.add_source(&request.feed, &origin, FeedSource::Address(address), caller)?;
        Ok(v1::FollowAddressResponse {
            has_credentials: request.credentials.is_some(),
        })
    }

    /// Removes a feed, or one of its advisories.
    pub(crate) fn remove_feed(
        &self,
        caller: &str,
        request: &v1::RemoveFeedRequest,
    ) -> Result<v1::RemoveFeedResponse, Error> {
        let name = &request.feed;
        let advisory = &*request.advisory;
        let advisory = Some(advisory).filter(|it| !it.is_empty());
        self.change_feed(name, |draft| {
            let mut content = draft.remove(advisory)?;
            let different = self.feeds.catalog().indicators().count_of(name);
            content.indicators = content.indicators.and(different);
            let content = Some(content);
            let what = advisory.map(|id| format!("{id} from ")).unwrap_or_default();
            let message = format!("{caller} has removed {what}the feed {name}.");
            draft.event = Some((EventKind::FeedRemoved, message));
            Ok(v1::RemoveFeedResponse { content })
        })
    }

    /// Stores the files that the task of a feed has read.
    pub(super) fn add_followed_files(
        &self,
        feed: &Feed,
        files: Vec<NewFile>,
    ) -> Result<Vec<v1::FileRemark>, Error> {
        let files = self.feeds.parse(&feed.name, files);
        self.change_followed(feed, |draft| Ok(draft.add(files)?.remarks))
    }

    /// Stores all `files` or none, and removes those from the feed's origin that are not `current`.
    pub(super) fn replace_files(
        &self,
        feed: &Feed,
        files: Vec<NewFile>,
        current: &HashSet<String>,
    ) -> Result<(), Error> {
        let files = self.feeds.parse(&feed.name, files);
        self.change_followed(feed, |draft| {
            draft.remove_files(|name| name.starts_with(&feed.origin) && !current.contains(name))?;
            let remarks = draft.add(files)?.remarks;
            let Some(refused) = remarks.iter().find(|remark| remark.refused) else {
                return Ok(());
            };
            let message = format!("{}: {}", feed.origin, refused.message);
            Err(Error::invalid(message))
        })
    }

    /// A change by the task of a feed. Fails if the feed was removed or added again meanwhile.
    pub(super) fn change_followed<T>(
        &self,
        feed: &Feed,
        edit: impl FnOnce(&mut Draft) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.change_feed(&feed.name, |draft| {
            if draft.entry()?.feed.added_ms == feed.added_ms {
                edit(draft)
            } else {
                Err(Error::new(Reason::Conflict, "the feed was added again"))
            }
        })
    }

    fn add_source(
        &self,
        name: &str,
        origin: &str,
        source: FeedSource,
        caller: &str,
    ) -> Result<(), Error> {
        self.change_feed(name, |draft| {
            let message = format!("{caller} has added the feed {name}, which follows {origin}.");
            draft.event = Some((EventKind::FeedAdded, message));
            draft.set_source(origin, source, caller)
        })
    }

    /// Stores what `edit` has changed together with its event, and then makes it visible.
    fn change_feed<T>(
        &self,
        name: &str,
        edit: impl FnOnce(&mut Draft) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut writer = self.writer();
        let now_ms = sys::clock::wall_ms();
        let mut draft = self.feeds.draft(name, now_ms);
        let result = edit(&mut draft)?;
        let Some(change) = draft.take_change() else {
            return Ok(result);
        };
        let mut changes = Changes::to(&self.observations());
        changes.feed = Some(change);
        if let Some((kind, message)) = draft.event.take() {
            changes.push_event(v1::Event {
                subject: name.to_owned(),
                ..own_event(kind, "", now_ms, message)
            });
        }
        for event in draft.changed_advisories.drain(..) {
            changes.push_event(event);
        }
        self.commit(&mut writer, changes, now_ms)?;
        let changes_catalog = draft.changes_catalog;
        self.feeds.apply(draft);
        drop(writer);
        if changes_catalog {
            self.feeds.publish();
        }
        Ok(result)
    }
}
