//! `ward advisory feeds` and `remove`.

use std::time::Duration;

use clap::Args;
use collector_api::{CollectorClient, v1};
use common::feed::{FeedKind, FeedState};
use common::text::counted;
use serde::Serialize;
use sys::terminal::visible_value;

use super::summary::{content_text, remark_text};
use crate::duration::approximate;
use crate::error::Failure;
use crate::output::{Format, Output, print};
use crate::text::Table;

/// What to remove.
#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    /// The feed, as `ward advisory feeds` names it.
    name: String,
    /// Remove only this advisory; a followed folder or address that has it can bring it back.
    #[arg(long, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    advisory: Option<String>,
}

pub(super) async fn list(format: Format, collector: &CollectorClient) -> Result<(), Failure> {
    print(
        format,
        &collector.list_feeds(v1::ListFeedsRequest {}).await?,
    )
}

pub(super) async fn remove(
    format: Format,
    collector: &CollectorClient,
    arguments: RemoveArguments,
) -> Result<(), Failure> {
    let request = v1::RemoveFeedRequest {
        feed: arguments.name.clone(),
        advisory: arguments.advisory.clone().unwrap_or_default(),
    };
    let content = collector.remove_feed(request).await?.content;
    let removed = Removed {
        feed: arguments.name,
        advisory: arguments.advisory,
        content: content.unwrap_or_default(),
    };
    print(format, &removed)
}

#[derive(Serialize)]
struct Removed {
    feed: String,
    advisory: Option<String>,
    #[serde(flatten)]
    content: v1::FeedContent,
}

impl Output for Removed {
    fn text(&self) -> String {
        let feed = &self.feed;
        let content = content_text(&self.content);
        match &self.advisory {
            Some(id) => format!("{id} is removed from the feed {feed}.\n"),
            None => format!("The feed {feed} is removed, with {content}.\n"),
        }
    }
}

impl Output for v1::ListFeedsResponse {
    fn text(&self) -> String {
        if self.feeds.is_empty() {
            return "There is no feed; `ward advisory add` adds one.\n".to_owned();
        }
        let between = |from_ms: u64, to_ms: u64| {
            approximate(Duration::from_millis(to_ms.saturating_sub(from_ms)))
        };
        let mut table = Table::new(&[
            "FEED",
            "KIND",
            "STATE",
            "CONTENT",
            "LAST READ",
            "NEXT",
            "FROM",
        ]);
        for feed in &self.feeds {
            let last_read = match feed.last_success_ms {
                0 => "never".to_owned(),
                ms => format!("{} ago", between(ms, self.now_ms)),
            };
            let next = match feed.kind.parse::<FeedKind>() {
                Ok(FeedKind::Address) if feed.next_attempt_ms <= self.now_ms => "now".to_owned(),
                Ok(FeedKind::Address) => {
                    format!("in {}", between(self.now_ms, feed.next_attempt_ms))
                }
                Ok(FeedKind::Folder) => "on change".to_owned(),
                Ok(FeedKind::Copy) | Err(_) => "-".to_owned(),
            };
            let from = match &*feed.proxy {
                "" => feed.origin.clone(),
                proxy => format!("{} through {proxy}", feed.origin),
            };
            let content = content_text(&feed.content.unwrap_or_default());
            let name = feed.name.clone();
            let kind = feed.kind.clone();
            table.row([
                name,
                kind,
                feed.state.clone(),
                content,
                last_read,
                next,
                from,
            ]);
        }
        let warnings = self.warnings.iter().map(|it| format!("warning: {it}\n"));
        let details = self.feeds.iter().map(details).chain(warnings);
        table.text() + &details.collect::<String>()
    }
}

fn details(feed: &v1::Feed) -> String {
    let mut lines: Vec<_> = feed.remarks.iter().map(remark_text).collect();
    if feed.state.parse() == Ok(FeedState::Unknown) {
        lines.push(format!("  unknown: {}", visible_value(&feed.state_reason)));
    }
    if feed.missing_files > 0 {
        lines.push(format!(
            "  note: the folder no longer has the file of {}; it still applies until `ward \
             advisory remove {} --advisory ID`",
            counted(feed.missing_files, "advisory"),
            feed.name
        ));
    }
    if lines.is_empty() {
        String::new()
    } else {
        format!("{}:\n{}\n", feed.name, lines.join("\n"))
    }
}
