//! Finds the documents of an address, and requests only those that may have changed.

use std::collections::HashMap;
use std::time::Duration;

use common::backoff::Backoff;
use common::error::Error;
use url::Url;

use super::http::{FetchError, Http, blocking};
use super::index::{self, Index, Link};
use super::settings::{shown, taxii_objects};
use super::taxii::{self, Objects, Position};
use crate::feeds::bounds::FeedBounds;
use crate::feeds::entry::{Entry, NewFile};
use crate::feeds::limits::{
    BACKOFF_FIRST_MS, BACKOFF_MAX_MS, DOCUMENTS_MAX, INDEXES_MAX, REVALIDATE_MS,
};
use crate::model::{FeedAddress, Validators};

#[derive(Default)]
pub(crate) struct Poller {
    /// Made for each attempt, so that changed authorities apply and no idle connection stays.
    http: Option<Http>,
    /// Of the documents that need not be read again, by address.
    known: HashMap<String, Validators>,
    /// When the server last sent or confirmed each of them to this poller.
    confirmed_ms: HashMap<String, u64>,
    /// Those of the last attempt.
    indexes: Indexes,
    /// How much of a TAXII collection is stored. After a restart it is read whole.
    pub(crate) position: Position,
}

type Indexes = HashMap<Url, (Validators, Index)>;

/// What is at an address.
pub(crate) enum Listing {
    /// One document; `None` if it is unchanged.
    Single(Option<NewFile>),
    /// All documents that its indexes list, and the problems of those that were not read whole.
    Links(Vec<Link>, Vec<String>),
    /// Those of a TAXII collection.
    Objects(Objects),
}

enum Fetched {
    Index(Index),
    Other(Option<NewFile>),
}

impl Poller {
    /// Knows the files that a feed has stored.
    pub(crate) fn new(entry: &Entry) -> Self {
        let mut poller = Self::default();
        let remarks = &entry.feed.status.remarks;
        for parsed in entry.documents.values() {
            let is_refused = remarks.get(&parsed.name).is_some_and(|it| it.refused);
            poller.remember(parsed.validators.clone(), is_refused);
        }
        poller.confirmed_ms.clear();
        poller
    }

    /// Notes a file that was received. One that is refused is requested without conditions next
    /// time, so that its refusal also ends if the server restores the former content.
    pub(crate) fn remember(&mut self, file: Validators, is_refused: bool) {
        if self.known.len() > 2 * DOCUMENTS_MAX {
            self.known.clear();
            self.confirmed_ms.clear();
        }
        if is_refused {
            self.known.remove(&file.url);
            self.confirmed_ms.remove(&file.url);
        } else {
            self.confirmed_ms
                .insert(file.url.clone(), sys::clock::wall_ms());
            self.known.insert(file.url.clone(), file);
        }
    }

    /// Begins an attempt: requests the address, and the indexes that it names.
    pub(crate) async fn list(
        &mut self,
        address: &FeedAddress,
        bounds: &FeedBounds,
    ) -> Result<Listing, FetchError> {
        let address = address.clone();
        let bounds = bounds.clone();
        let http = blocking(move || Http::new(&address, bounds)).await??;
        let root = self.http.insert(http).root.clone();
        if let Some(url) = taxii_objects(&root) {
            let read = taxii::read(self.http()?, &url, &self.position).await;
            return read.map(Listing::Objects).map_err(|it| it.at(&url));
        }
        let mut current = Indexes::new();
        let fetched = match self.resolve(&root, &mut current).await {
            Err(error) if error.is_permanent && self.known.is_empty() => {
                return Err(taxii::server_error(self.http()?).await.unwrap_or(error));
            }
            fetched => fetched?,
        };
        let (links, mut problems) = match fetched {
            Fetched::Other(file) => return Ok(Listing::Single(file)),
            Fetched::Index(Index::Documents(links)) => (links, Vec::new()),
            Fetched::Index(Index::Provider(urls)) => self.links_of(&urls, &mut current).await?,
        };
        if links.len() > DOCUMENTS_MAX {
            return Err(too_many(DOCUMENTS_MAX, "documents"));
        }
        self.indexes = current;
        let unusable = links.iter().filter(|link| link.is_none()).count();
        if unusable > 0 {
            problems.push(format!(
                "the index has no usable address for {unusable} of its entries"
            ));
        }
        Ok(Listing::Links(
            links.into_iter().flatten().collect(),
            problems,
        ))
    }

    /// Returns a listed document, or `None` if it is unchanged.
    pub(crate) async fn fetch(&mut self, link: &Link) -> Result<Option<NewFile>, FetchError> {
        let known = self.known.get(link.url.as_str());
        let now_ms = sys::clock::wall_ms();
        let confirmed_ms = self.confirmed_ms.get(link.url.as_str());
        let is_recent = confirmed_ms.is_some_and(|ms| now_ms.abs_diff(*ms) < REVALIDATE_MS);
        if is_recent
            && known.is_some_and(|known| !link.listed.is_empty() && known.listed == link.listed)
        {
            return Ok(None);
        }
        // `Last-Modified` may be the document's unchanged date too.
        let known = known.filter(|known| is_recent || !known.etag.is_empty());
        match self.http()?.get(&link.url, known).await {
            Ok(None) if is_recent => Ok(None),
            Ok(None) => {
                self.confirmed_ms.insert(link.url.to_string(), now_ms);
                Ok(None)
            }
            Ok(Some((mut validators, content))) => {
                validators.listed.clone_from(&link.listed);
                Ok(Some(file(&link.url, validators, content)))
            }
            Err(error) if error.is_permanent => Ok(Some(NewFile {
                name: shown(&link.url),
                validators: Validators {
                    url: link.url.to_string(),
                    ..Validators::default()
                },
                content: Err(Error::invalid(error.message)),
            })),
            Err(error) => Err(error.at(&link.url)),
        }
    }

    /// Ends an attempt, and its connections.
    pub(crate) fn disconnect(&mut self) {
        self.http = None;
    }

    /// One index that fails does not hold up the others; its problem is returned.
    async fn links_of(
        &self,
        urls: &[Url],
        current: &mut Indexes,
    ) -> Result<(Vec<Option<Link>>, Vec<String>), FetchError> {
        if urls.is_empty() {
            let message = "the provider names no public ROLIE feed and no directory";
            return Err(FetchError::new(message));
        }
        if urls.len() > INDEXES_MAX {
            return Err(too_many(INDEXES_MAX, "feeds"));
        }
        let mut all = Vec::new();
        let mut problems = Vec::new();
        for url in urls {
            match self.resolve(url, current).await {
                Ok(Fetched::Index(Index::Documents(links))) => all.extend(links),
                Ok(Fetched::Index(Index::Provider(_)) | Fetched::Other(_)) => {
                    problems.push(format!("{}: it lists no documents", shown(url)));
                }
                Err(error) if error.retry_after_ms.is_some() => return Err(error),
                Err(error) => problems.push(error.message),
            }
            if all.len() > DOCUMENTS_MAX {
                break;
            }
        }
        if problems.len() == urls.len() {
            return Err(FetchError::new(problems.join("; ")));
        }
        Ok((all, problems))
    }

    /// Requests a file, or the index of a directory.
    async fn resolve(&self, url: &Url, current: &mut Indexes) -> Result<Fetched, FetchError> {
        if !url.path().ends_with('/') {
            return self.request(url, current).await.map_err(|it| it.at(url));
        }
        let mut problem = String::new();
        for index in ["changes.csv", "index.txt"].map(|name| url.join(name)) {
            let Ok(index) = index else { continue };
            match self.request(&index, current).await {
                Ok(Fetched::Index(index)) => return Ok(Fetched::Index(index)),
                Ok(Fetched::Other(_)) => "it is something else".clone_into(&mut problem),
                Err(error) if error.is_permanent => problem = error.message,
                Err(error) => return Err(error.at(&index)),
            }
        }
        let message = format!("it has no changes.csv and no index.txt ({problem})");
        Err(FetchError::permanent(message).at(url))
    }

    async fn request(&self, url: &Url, current: &mut Indexes) -> Result<Fetched, FetchError> {
        let former = self.indexes.get(url);
        let known = former.map(|it| &it.0).or(self.known.get(url.as_str()));
        let (validators, index) = match (self.http()?.get(url, known).await?, former) {
            (None, None) => return Ok(Fetched::Other(None)),
            (None, Some(former)) => former.clone(),
            (Some((validators, content)), _) => {
                let base = url.clone();
                match blocking(move || (index::parse(&base, &content), content)).await? {
                    (Some(index), _) => (validators, index),
                    (None, content) => {
                        return Ok(Fetched::Other(Some(file(url, validators, content))));
                    }
                }
            }
        };
        current.insert(url.clone(), (validators, index.clone()));
        Ok(Fetched::Index(index))
    }

    fn http(&self) -> Result<&Http, FetchError> {
        let http = self.http.as_ref();
        http.ok_or_else(|| FetchError::new("no attempt has begun"))
    }
}

/// The pause after so many failures in a row, at least 1; `jitter` is from 0 to 1.
pub(crate) fn pause_ms(every_ms: u64, failures: u32, error: &FetchError, jitter: f64) -> u64 {
    let first = Duration::from_millis(every_ms.min(BACKOFF_FIRST_MS));
    let pause = Backoff::new(first, Duration::from_millis(BACKOFF_MAX_MS)).pause_after(failures);
    let pause_ms = pause.as_millis() as f64 * (1.0 + jitter / 4.0);
    // The part that works is not requested less often.
    let longest_ms = if error.is_partial { every_ms } else { u64::MAX };
    (pause_ms as u64)
        .min(longest_ms)
        .max(error.retry_after_ms.unwrap_or(0))
}

fn file(url: &Url, validators: Validators, content: Vec<u8>) -> NewFile {
    NewFile {
        name: shown(url),
        validators,
        content: Ok(content),
    }
}

fn too_many(limit: usize, what: &str) -> FetchError {
    FetchError::new(format!("it lists more than {limit} {what}; name a part"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_from_a_minute_to_six_hours() {
        let minutes = |failures| pause_ms(86_400_000, failures, &FetchError::new(""), 0.0) / 60_000;
        assert_eq!([1, 2, 3, 10, u32::MAX].map(minutes), [1, 2, 4, 360, 360]);
    }
}
