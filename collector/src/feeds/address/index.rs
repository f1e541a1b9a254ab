//! The files that list documents, by section 7.1 of CSAF: `provider-metadata.json`, ROLIE
//! feeds, `changes.csv` and `index.txt`.

use serde::Deserialize;
use url::Url;

use crate::feeds::limits::{DOCUMENTS_MAX, INDEXES_MAX, PATH_BYTES_MAX};

#[derive(Clone)]
pub(super) enum Index {
    /// ROLIE feeds, or directories, which end with `/`.
    Provider(Vec<Url>),
    /// `None` for an entry without a usable address.
    Documents(Vec<Option<Link>>),
}

#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) url: Url,
    /// When it was changed, as the index writes it; or empty.
    pub(super) listed: String,
}

/// `None` if the file is no index.
pub(super) fn parse(url: &Url, content: &[u8]) -> Option<Index> {
    let content = content.strip_prefix(b"\xef\xbb\xbf").unwrap_or(content);
    if url.path().ends_with("/changes.csv") || url.path().ends_with("/index.txt") {
        return lines(url, content);
    }
    let json: Json = serde_json::from_slice(content).ok()?;
    if let Some(feed) = json.feed {
        let links = feed.entry.into_iter().map(|entry| {
            let own = entry.link.iter().find(|it| it.rel == "self");
            let source = entry.content.as_ref().map(|it| &it.src);
            link(url, source.or(own.map(|it| &it.href))?, &entry.updated)
        });
        return Some(Index::Documents(links.take(DOCUMENTS_MAX + 1).collect()));
    }
    Some(Index::Provider(distributions(url, &json.distributions?)))
}

/// The public ROLIE feeds; the directories only if there is none, since they list the same.
fn distributions(base: &Url, all: &[Distribution]) -> Vec<Url> {
    let feeds = all.iter().flat_map(|it| &it.rolie).flat_map(|it| &it.feeds);
    let feeds = feeds.filter(|feed| feed.is_public());
    let mut urls: Vec<_> = feeds.map(|it| it.url.clone()).collect();
    if urls.is_empty() {
        let directories = all
            .iter()
            .filter_map(|distribution| match &distribution.directory {
                Some(directory) => directory.is_public().then_some(&directory.url),
                None => distribution.directory_url.as_ref(),
            });
        urls.extend(directories.map(|it| format!("{}/", it.trim_end_matches('/'))));
    }
    let urls = urls.iter().filter_map(|it| base.join(it).ok());
    urls.take(INDEXES_MAX + 1).collect()
}

/// Each line has a path, and in `changes.csv` a date. A page of a proxy has no such line.
fn lines(base: &Url, content: &[u8]) -> Option<Index> {
    let text = std::str::from_utf8(content).ok()?;
    let links = text
        .lines()
        .filter(|line| line.to_lowercase().contains(".json"))
        .map(|line| {
            let (path, listed) = line.split_once(',').unwrap_or((line, ""));
            let [path, listed] = [path, listed].map(|it| it.trim().trim_matches('"'));
            link(base, path, listed).filter(|_| path.to_lowercase().ends_with(".json"))
        });
    let links: Vec<_> = links.take(DOCUMENTS_MAX + 1).collect();
    (links.iter().any(Option::is_some) || text.trim().is_empty()).then_some(Index::Documents(links))
}

fn link(base: &Url, target: &str, listed: &str) -> Option<Link> {
    let url = base.join(target).ok()?;
    let listed = listed.chars().take(DATE_CHARS_MAX).collect();
    (url.as_str().len() <= PATH_BYTES_MAX).then_some(Link { url, listed })
}

#[derive(Deserialize)]
struct Json {
    distributions: Option<Vec<Distribution>>,
    feed: Option<RolieFeed>,
}

#[derive(Deserialize)]
struct Distribution {
    directory_url: Option<String>,
    /// Since CSAF 2.1.
    directory: Option<Reference>,
    rolie: Option<Rolie>,
}

#[derive(Deserialize)]
struct Rolie {
    #[serde(default)]
    feeds: Vec<Reference>,
}

#[derive(Deserialize)]
struct Reference {
    #[serde(default)]
    tlp_label: String,
    url: String,
}

impl Reference {
    fn is_public(&self) -> bool {
        !["GREEN", "AMBER", "AMBER+STRICT", "RED"].contains(&&*self.tlp_label)
    }
}

#[derive(Deserialize)]
struct RolieFeed {
    #[serde(default)]
    entry: Vec<RolieEntry>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RolieEntry {
    updated: String,
    content: Option<RolieContent>,
    link: Vec<RolieLink>,
}

#[derive(Deserialize)]
struct RolieContent {
    src: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RolieLink {
    rel: String,
    href: String,
}

const DATE_CHARS_MAX: usize = 64;
