//! Gives the collector an address, and waits for its first attempt.

use std::time::Duration;

use clap::Args;
use collector_api::{CollectorClient, v1};
use common::text::counted;

use super::summary::{Kind, Summary};
use crate::duration;
use crate::error::{Failure, Reason};
use crate::output::print_note;
use crate::taxii::CredentialArguments;

/// How the collector requests an address.
#[derive(Args, Debug)]
pub(super) struct AddressArguments {
    /// The proxy for an address, such as proxy.example:3128 [default: the collector's
    /// HTTPS_PROXY].
    ///
    /// The form is `[http://][USER:PASSWORD@]HOST:PORT`. The password is stored in the collector
    /// and its backups.
    #[arg(long, value_name = "URL")]
    proxy: Option<String>,
    #[command(flatten)]
    credentials: CredentialArguments,
    /// The time between requests, from 1m to 30d [default: 6h].
    #[arg(long, value_name = "TIME", value_parser = duration::span)]
    every: Option<Duration>,
    /// Accept an address without TLS, whose content anybody on the network could change.
    ///
    /// It is not needed on loopback.
    #[arg(long)]
    allow_http: bool,
}

impl AddressArguments {
    pub(super) fn is_given(&self) -> bool {
        self.proxy.is_some()
            || self.credentials.is_given()
            || self.every.is_some()
            || self.allow_http
    }
}

/// The feed stays also if its first attempt fails, or if the wait is interrupted.
pub(super) async fn follow(
    collector: &CollectorClient,
    name: &str,
    url: &str,
    arguments: &AddressArguments,
) -> Result<Summary, Failure> {
    let request = v1::FollowAddressRequest {
        feed: name.to_owned(),
        proxy: arguments.proxy.clone().unwrap_or_default(),
        every_s: arguments.every.unwrap_or(EVERY_DEFAULT).as_secs(),
        allow_http: arguments.allow_http,
        ..arguments.credentials.request(url)?
    };
    let needs_credentials = request.credentials.is_some();
    let response = collector.follow_address(request).await?;
    if needs_credentials && !response.has_credentials {
        let sentence = format!(
            "the collector is older, and has stored the feed {name} without its credentials; \
             upgrade the collector, and add the feed again"
        );
        return Err(Failure::new(Reason::NOT_APPLIED, sentence));
    }
    let feed = first_attempt(collector, name).await?;
    if !feed.error.is_empty() {
        let pause = Duration::from_millis(feed.next_attempt_ms - feed.last_attempt_ms);
        let sentence = format!(
            "{}. The feed is stored, and is tried again in {}; `ward advisory remove {name}` \
             removes it",
            feed.error,
            duration::approximate(pause)
        );
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    let mut summary = Summary::new(name, &feed.origin, Kind::Address);
    summary.every_s = feed.every_s;
    summary.add_feed(feed);
    Ok(summary)
}

/// Waits until the collector has read a feed, or has failed to.
pub(super) async fn first_attempt(
    collector: &CollectorClient,
    name: &str,
) -> Result<v1::Feed, Failure> {
    let began = sys::clock::monotonic();
    let mut notes = 0;
    while began.elapsed() < WAIT_MAX {
        tokio::time::sleep((began.elapsed() / 4).clamp(POLL_MIN, POLL_MAX)).await;
        let feeds = collector.list_feeds(v1::ListFeedsRequest {}).await?.feeds;
        let Some(feed) = feeds.into_iter().find(|it| it.name == name) else {
            let sentence = format!("the feed {name} was removed meanwhile");
            return Err(Failure::new(Reason::CONFLICT, sentence));
        };
        if feed.last_attempt_ms != 0 {
            return Ok(feed);
        }
        if began.elapsed() > NOTE_INTERVAL * (notes + 1) {
            notes += 1;
            let count = counted(feed.content.unwrap_or_default().advisories, "advisory");
            print_note(format_args!(
                "{count} so far; the collector continues also after Ctrl-C"
            ));
        }
    }
    let sentence = "the collector still reads the feed; `ward advisory feeds` shows its state";
    Err(Failure::new(Reason::DEADLINE, sentence))
}

const EVERY_DEFAULT: Duration = Duration::from_hours(6);
const WAIT_MAX: Duration = Duration::from_mins(30);
const POLL_MIN: Duration = Duration::from_millis(50);
const POLL_MAX: Duration = Duration::from_secs(2);
const NOTE_INTERVAL: Duration = Duration::from_secs(15);
