//! The archives that the agent serves, and times as `ward archive` takes them.

use std::ops::Range;
use std::path::PathBuf;

use agent::{ArchiveSource, Completeness};
use archive::reader::{Archive, Query};
use archive_access::completeness::{Cause, Statement, UnreadArchives};
use archive_access::selection::Selection;
use common::error::Error;
use futures::future::LocalBoxFuture;
use kms_client::Client;
use protocols::protocol::Protocol;

use crate::archive_location;
use crate::arguments::GlobalOptions;
use crate::time::{Period, TypedTime};

pub(super) struct NamedArchives(Vec<PathBuf>);

impl NamedArchives {
    /// `None` without `--archive-dir`. Warns of those that do not open, without delaying the start.
    pub(super) fn of(global: &GlobalOptions) -> Option<Self> {
        let checked = Self(global.archive_dir.clone());
        tokio::task::spawn_blocking(move || {
            if let Err(error) = checked.open() {
                tracing::warn!(reason = %error.reason(), "the archive cannot be read: {error}");
            }
        });
        (!global.archive_dir.is_empty()).then(|| Self(global.archive_dir.clone()))
    }
}

impl ArchiveSource for NamedArchives {
    fn open(&self) -> Result<Vec<Archive>, Error> {
        self.0.iter().map(|it| archive_location::open(it)).collect()
    }

    fn protocol(&self, typed: &str) -> Result<String, Error> {
        let protocol = typed.to_ascii_lowercase().parse::<Protocol>();
        let protocol = protocol.map_err(|unknown| Error::invalid(unknown.to_string()))?;
        Ok(protocol.as_str().to_owned())
    }

    fn period(&self, from: Option<&str>, to: Option<&str>) -> Result<Range<u64>, Error> {
        let parse = |name, text: Option<&str>| {
            let time = text.map(str::parse::<TypedTime>).transpose();
            time.map_err(|why| Error::invalid(format!("{name}: {why}; in an address, + is %2B")))
        };
        let from = parse("from", from)?;
        let to = parse("to", to)?;
        let period = Period::new(from.as_ref(), to.as_ref(), sys::clock::wall_ms());
        Ok(period.map_err(|it| Error::invalid(it.sentence()))?.range())
    }

    fn completeness<'a>(
        &self,
        client: &'a Client,
        archives: &'a [Archive],
        query: &'a Query,
    ) -> LocalBoxFuture<'a, Result<Completeness, Error>> {
        Box::pin(completeness(client, archives, query))
    }
}

async fn completeness(
    client: &Client,
    archives: &[Archive],
    query: &Query,
) -> Result<Completeness, Error> {
    let mut unread = UnreadArchives::default();
    unread.add_stores(archives);
    unread.add_from_cluster(client, archives, query).await;

    let selection = Selection::new(archives, query.clone())?;
    let mut statement = Statement::read(&selection, &unread)?;
    statement.add_kinds(&selection.kinds()?);
    if let Some(damage) = statement.failure() {
        return Err(damage);
    }

    let omissions = statement.without_payloads().entries();
    let missing = statement
        .counts()
        .map(|(cause, count)| (cause.name(), count));
    Ok(Completeness {
        missing: missing.collect(),
        gaps: statement.count(Cause::Gap) + omissions,
        lacks_payloads: omissions > 0,
        is_only_uploaded: archives.iter().any(Archive::is_only_uploaded),
    })
}
