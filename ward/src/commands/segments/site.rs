//! What the commands for segments read, and how they store and show a change.

use common::text::nearest;
use inventory::{Declared, Snapshot, Stored};
use kms_client::Client;
use segments::{Check, Plan, Rules, Segment, Segments, load_segments, store_segment};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::notices::print_notices;
use crate::output::{Format, Output, print};

/// The segments, with the devices and what was observed of them.
pub(super) struct Site {
    pub(super) segments: Segments,
    pub(super) declared: Declared,
    pub(super) snapshot: Snapshot,
}

impl Site {
    pub(super) async fn load(client: &Client, format: Format) -> Result<Self, Failure> {
        let read = futures::future::try_join(load_segments(client), Snapshot::load_halves(client));
        let (segments, (declared, observed)) = Box::pin(read).await?;
        let snapshot = Snapshot::join(&declared, &observed);
        print_notices(&snapshot.notices_with_loss(), format);
        if declared.lacks_routes {
            let sentence = "what a segment permits depends on the routes, which were not read";
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        }
        Ok(Self {
            segments,
            declared,
            snapshot,
        })
    }

    pub(super) fn plan(&self) -> Result<Plan, Failure> {
        Ok(Plan::new(
            &self.segments,
            &self.declared.devices,
            &self.declared.routes,
        )?)
    }

    /// Checks a segment as it is in `segments`. Without a collector nothing was observed.
    pub(super) async fn check(&self, client: &Client, name: &str) -> Result<Check, Failure> {
        let plan = self.plan()?;
        let rules = rules(&plan, name)?;
        let hosts = self.traffic(client, &[rules]).await?;
        Ok(Check::of(&plan, rules, &self.snapshot, &hosts))
    }

    pub(super) async fn traffic(
        &self,
        client: &Client,
        segments: &[&Rules],
    ) -> Result<Vec<collector_api::v1::HostTraffic>, Failure> {
        let endpoint = self.declared.collector.as_ref();
        let Some(endpoint) = endpoint.filter(|_| self.snapshot.is_observed) else {
            return Ok(Vec::new());
        };
        let collector = inventory::collector_client(client, endpoint)?;
        Ok(segments::load_traffic(&collector, segments).await?)
    }
}

pub(super) fn rules<'a>(plan: &'a Plan, name: &str) -> Result<&'a Rules, Failure> {
    let names = plan.segments.iter().map(|rules| &*rules.name);
    plan.segment(name).ok_or_else(|| missing(name, names))
}

pub(super) fn find<'a>(segments: &'a mut Segments, name: &str) -> Result<&'a mut Segment, Failure> {
    let missing = missing(name, segments.keys().map(String::as_str));
    let stored = segments.get_mut(name).ok_or(missing)?;
    Ok(&mut stored.value)
}

fn missing<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Failure {
    let sentence = match nearest(name, names) {
        Some(meant) => format!("no segment has this name; did you mean {meant}?"),
        None => "no segment has this name; see `ward segment list`".to_owned(),
    };
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

/// Stores a segment as it is in `segments`, and prints `message`.
pub(super) async fn save(
    client: &Client,
    format: Format,
    segments: &mut Segments,
    (name, message): (&str, String),
) -> Result<(), Failure> {
    store_segment(client, segments, name, sys::clock::wall_ms()).await?;
    let segment = segments.get(name).map(|Stored { value, .. }| value);
    print(
        format,
        &Change {
            name,
            segment,
            message,
        },
    )
}

/// A segment after a change.
#[derive(Serialize)]
pub(super) struct Change<'a> {
    pub(super) name: &'a str,
    /// `None` if it was removed.
    #[serde(flatten)]
    pub(super) segment: Option<&'a Segment>,
    #[serde(skip)]
    pub(super) message: String,
}

impl Output for Change<'_> {
    fn text(&self) -> String {
        sentences(self.message.lines())
    }
}

/// A line for each.
pub(super) fn sentences(all: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let lines = all.into_iter();
    lines
        .map(|it| format!("{}\n", visible_value(it.as_ref())))
        .collect()
}

pub(super) fn invalid(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence.into())
}

/// Ends the message of a change that firewalls must load.
pub(super) const TO_BE_LOADED: &str =
    "A firewall that follows the segments loads this within 10 s; for any other, export again.";
