//! Lists, adds and removes the collector's feeds, under the session's identity.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use collector_api::v1;
use common::error::Error;
use findings::Findings;
use serde::{Deserialize, Serialize};

use super::page::{from_collector, page, record_view};
use crate::exchange::{self, Request, Response};
use crate::limits::{FEED_INTERVAL, FEED_REMARKS_MAX};
use crate::privileges::Buttons;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct Listed {
    feeds: Vec<Feed>,
    warnings: Vec<String>,
    buttons: Buttons,
}

#[derive(Serialize)]
struct Feed {
    #[serde(flatten)]
    feed: v1::Feed,
    all_remarks: usize,
}

#[derive(Deserialize)]
struct FeedRequest {
    /// The feed's name.
    id: String,
    change: Change,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Follow(Address),
    /// The name of each file, and its content in Base64.
    Upload(Vec<(String, String)>),
    Remove {},
}

/// What is empty or 0 is not used.
#[derive(Deserialize)]
struct Address {
    url: String,
    proxy: String,
    user: String,
    password: String,
    token: String,
    every_s: u64,
}

pub(super) async fn list(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let read = current
        .required_collector()?
        .list_feeds(v1::ListFeedsRequest {});
    let read = from_collector(Box::pin(read)).await?;
    let listed = Listed {
        feeds: read.feeds.into_iter().map(Feed::new).collect(),
        warnings: read.warnings,
        buttons: state.actor(session)?.privileges.buttons(),
    };
    page(state, &current, listed)
}

/// Answers with the remarks about uploaded files.
pub(super) async fn apply(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let FeedRequest { id: feed, change } = request.json()?;
    let client = state.actor(session)?.client;
    let collector = Box::pin(Findings::connect(&client)).await?.collector;

    let mut remarks = Vec::new();
    match change {
        Change::Follow(address) => {
            Box::pin(collector.follow_address(address.request(feed))).await?;
        }
        Change::Upload(files) => {
            let uploaded = collector.upload_feed_files(upload_request(feed, files)?);
            remarks = Box::pin(uploaded).await?.remarks;
        }
        Change::Remove {} => {
            let advisory = String::new();
            Box::pin(collector.remove_feed(v1::RemoveFeedRequest { feed, advisory })).await?;
        }
    }
    state.cache.refresh_findings().await;
    exchange::json(&remarks)
}

fn upload_request(
    feed: String,
    files: Vec<(String, String)>,
) -> Result<v1::UploadFeedFilesRequest, Error> {
    let decode = |(name, base64): (String, String)| {
        let content = STANDARD.decode(base64);
        let content = content.map_err(|_| Error::invalid("a file is damaged; choose it again"))?;
        Ok(v1::FeedFile { name, content })
    };
    Ok(v1::UploadFeedFilesRequest {
        feed,
        origin: "files from a browser".to_owned(),
        files: files
            .into_iter()
            .map(decode)
            .collect::<Result<_, Error>>()?,
        folder_part: 0,
    })
}

impl Address {
    fn request(self, feed: String) -> v1::FollowAddressRequest {
        let credentials = v1::FeedCredentials {
            user: self.user,
            password: self.password,
            token: self.token,
            ..v1::FeedCredentials::default()
        };
        v1::FollowAddressRequest {
            feed,
            url: self.url.trim().to_owned(),
            proxy: self.proxy.trim().to_owned(),
            every_s: match self.every_s {
                0 => FEED_INTERVAL.as_secs(),
                every_s => every_s,
            },
            credentials: Some(credentials).filter(|it| *it != v1::FeedCredentials::default()),
            ..v1::FollowAddressRequest::default()
        }
    }
}

impl Feed {
    fn new(mut feed: v1::Feed) -> Self {
        let all_remarks = feed.remarks.len();
        feed.remarks.truncate(FEED_REMARKS_MAX);
        Self { feed, all_remarks }
    }
}
