//! What feeds may make the collector request or read (ADR 0083). Only its own settings say so.

use std::path::{Path, PathBuf};

use common::error::Error;
use url::{Origin, Position, Url};

/// `[bounds]`, checked. The default, for settings without that table, permits everything.
#[derive(Clone, Debug, Default)]
pub struct FeedBounds(Option<Permitted>);

#[derive(Clone, Debug)]
struct Permitted {
    origins: Vec<Origin>,
    folders: Vec<PathBuf>,
}

impl FeedBounds {
    /// Adds a problem for each entry that cannot be used. None repeats it: it may have a password.
    pub(crate) fn new(
        servers: &[String],
        folders: Vec<PathBuf>,
        problems: &mut Vec<String>,
    ) -> Self {
        let mut origins = Vec::new();
        for (number, server) in (1_usize..).zip(servers) {
            match Url::parse(server).ok().filter(is_origin) {
                Some(url) => origins.push(url.origin()),
                None => problems.push(format!(
                    "entry {number} of `bounds.servers` must be https://HOST or http://HOST, with \
                     or without a port, and without a user, a path or `*`"
                )),
            }
        }
        Self(Some(Permitted { origins, folders }))
    }

    /// Whether the settings have bounds.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Decides on the address of a request or of a proxy.
    pub(crate) fn permit_server(&self, url: &Url) -> Result<(), Error> {
        let origin = url.origin();
        if (self.0.as_ref()).is_none_or(|it| it.origins.contains(&origin)) {
            return Ok(());
        }
        Err(outside(&origin.ascii_serialization(), "servers"))
    }

    /// Decides on a feed's own proxy, which may be empty.
    pub(crate) fn permit_proxy(&self, proxy: &str) -> Result<(), Error> {
        Url::parse(proxy).map_or(Ok(()), |proxy| self.permit_server(&proxy))
    }

    /// Decides on a folder by where its links lead. Blocking.
    pub(crate) fn permit_folder(&self, folder: &Path) -> Result<(), Error> {
        let Some(permitted) = &self.0 else {
            return Ok(());
        };
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let found = real(folder);

        // The folder's own entry comes first: another one may be on a share that hangs.
        let mut entries: Vec<_> = permitted.folders.iter().collect();
        entries.sort_by_key(|entry| !folder.starts_with(entry) && !found.starts_with(entry));
        if entries.iter().any(|it| found.starts_with(real(it))) {
            return Ok(());
        }
        Err(outside(&folder.display().to_string(), "folders"))
    }
}

fn is_origin(url: &Url) -> bool {
    matches!(url.scheme(), "http" | "https")
        && url.username().is_empty()
        && url.password().is_none()
        && &url[Position::BeforePath..] == "/"
        && !url.as_str().contains('*')
}

fn outside(what: &str, setting: &str) -> Error {
    Error::invalid(format!(
        "{what} is outside the collector's bounds; add it to `bounds.{setting}` in collector.toml, \
         and restart the collector"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bounds(server: &str, folders: Vec<PathBuf>) -> (FeedBounds, Vec<String>) {
        let mut problems = Vec::new();
        let bounds = FeedBounds::new(&[server.to_owned()], folders, &mut problems);
        (bounds, problems)
    }

    #[test]
    fn only_a_listed_scheme_host_and_port_is_permitted() {
        let (bounds, problems) = bounds("https://Feeds.test", Vec::new());
        assert!(problems.is_empty());
        for (url, expected) in [
            ("https://feeds.test:443/a?b", true),
            ("http://feeds.test/", false),
            ("https://feeds.test:8443/", false),
            ("https://feeds.test.other.test/", false),
            ("https://feeds.test@other.test/", false),
        ] {
            let url = Url::parse(url).unwrap();
            assert_eq!(bounds.permit_server(&url).is_ok(), expected, "{url}");
            assert!(FeedBounds::default().permit_server(&url).is_ok());
        }
        assert!(bounds.permit_proxy("").is_ok());
        let refused = bounds.permit_proxy("http://u:CANARY@proxy.test:81/");
        assert!(!refused.unwrap_err().to_string().contains("CANARY"));
    }

    #[test]
    fn an_entry_that_is_more_or_less_than_a_server_is_refused() {
        for entry in [
            "feeds.test",
            "feeds.test:443",
            "https://feeds.test/csaf",
            "https://*.test",
            "https://u:CANARY@feeds.test",
        ] {
            let (_, problems) = bounds(entry, Vec::new());
            assert!(matches!(&problems[..], [only] if !only.contains("CANARY")));
        }
    }

    #[test]
    fn no_link_leads_out_of_a_folder() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        std::fs::create_dir_all(path("feeds/a")).unwrap();
        std::fs::create_dir(path("feeds-2")).unwrap();
        std::os::unix::fs::symlink(path("feeds-2"), path("feeds/link")).unwrap();
        let (bounds, _) = bounds("https://feeds.test", vec![path("feeds")]);
        assert!(bounds.permit_folder(&path("feeds/a")).is_ok());
        for name in ["feeds-2", "feeds/link", "feeds/../feeds-2"] {
            assert!(bounds.permit_folder(&path(name)).is_err(), "{name}");
        }
    }
}
