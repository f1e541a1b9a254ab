//! `ward console link` and `ward console revoke` (ADR 0120).

use std::time::Duration;

use clap::Subcommand;
use common::text::counted;
use serde::Serialize;
use web_console::link_url;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::duration;
use crate::error::Failure;
use crate::output::{Output, print, print_note};
use crate::time::local;

#[derive(Debug, Subcommand)]
pub(super) enum LinkVerb {
    /// Make a link that opens a console on the network as you, once.
    ///
    /// It works for ten minutes, in any browser. The session has your roles, but cannot invite,
    /// approve, change policies or read secrets.
    Link {
        /// The console's address, such as `https://10.20.0.1`.
        url: String,
        /// How long the session lasts, at most 12h.
        #[arg(long, value_name = "DURATION", default_value = "4h", value_parser = duration::span)]
        lifetime: Duration,
    },
    /// End all your links, and the sessions that they have opened.
    Revoke {
        /// End those of this operator instead.
        operator: Option<String>,
    },
}

pub(super) async fn run(global: &GlobalOptions, verb: LinkVerb) -> Result<(), Failure> {
    match verb {
        LinkVerb::Link { url, lifetime } => link(global, &url, lifetime).await,
        LinkVerb::Revoke { operator } => revoke(global, operator.as_deref()).await,
    }
}

async fn link(global: &GlobalOptions, url: &str, lifetime: Duration) -> Result<(), Failure> {
    // A wrong address must leave no link behind.
    link_url(url, "")?;

    let client = client(global)?;
    let link = client.create_console_link(lifetime).await?;
    let view = Link {
        url: link_url(url, &link.secret)?,
        expires_ms: link.expires_ms,
    };
    print(global.format(), &view)?;

    print_note(format_args!(
        "It works once, until {}. Whoever opens it acts as operator:{}, so do not pass it on.",
        local(link.expires_ms),
        client.id().id()
    ));
    Ok(())
}

async fn revoke(global: &GlobalOptions, operator: Option<&str>) -> Result<(), Failure> {
    let operator = operator.map(|it| it.strip_prefix("operator:").unwrap_or(it));
    let ended = client(global)?.revoke_console_links(operator).await?;
    let view = Ended {
        sessions: ended.sessions,
        links: ended.links,
    };
    print(global.format(), &view)
}

#[derive(Serialize)]
struct Link {
    url: String,
    expires_ms: u64,
}

impl Output for Link {
    fn text(&self) -> String {
        format!("{}\n", self.url)
    }
}

#[derive(Serialize)]
struct Ended {
    sessions: u32,
    links: u32,
}

impl Output for Ended {
    fn text(&self) -> String {
        let sessions = counted(self.sessions.into(), "session");
        let links = counted(self.links.into(), "unused link");
        format!("ended {sessions} and {links}\n")
    }
}
