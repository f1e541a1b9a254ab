//! What the commands for segments read, and how they store and show a change.

use common::text::nearest;
use inventory::{Declared, Snapshot};
use kms_client::Client;
use segments::care::{Review, Warnings, guard_segment_vlans, refusal, review_segment};
use segments::{Check, OrderDocuments, Plan, Rules, Segment, Segments, load_orders, load_segments};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_warnings};
use crate::output::{Format, Output, print};

/// The segments, with the devices and what was observed of them.
pub(super) struct Site {
    /// With the change that is being made.
    pub(super) segments: Segments,
    /// As they were read.
    stored: Segments,
    orders: OrderDocuments,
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
            stored: segments.clone(),
            orders: load_orders(client, &declared).await?,
            segments,
            declared,
            snapshot,
        })
    }

    pub(super) fn plan(&self) -> Result<Plan, Failure> {
        Ok(Plan::new(&self.segments, &self.orders, &self.declared)?)
    }

    /// Asks the guard about a segment as it is in `segments`.
    pub(super) async fn review(&self, client: &Client, name: &str) -> Result<Review, Failure> {
        let plan = Plan::of_segments(&self.segments)?;
        let rules = rules(&plan, name)?;

        let declarations = (&self.stored, &self.orders, &self.declared);
        let observations = (&self.snapshot, self.traffic(client, &[rules]).await?);
        let review = review_segment(
            client,
            declarations,
            observations,
            name,
            &rules.document.value,
        );
        Ok(Box::pin(review).await?)
    }

    /// Comes before [`Site::save`] if the segment's networks, models or VLAN may have changed.
    pub(super) async fn retain_vlans(
        &self,
        client: &Client,
        review: &Review,
        name: &str,
    ) -> Result<(), Failure> {
        refusal(&review.losses)?;

        let segment = &self.segments[name].value;
        print_warnings(guard_segment_vlans(client, name, segment).await?);
        Ok(())
    }

    /// Stores the segment of a review that has no losses, and prints `message`.
    pub(super) async fn save(
        &self,
        client: &Client,
        format: Format,
        review: Review,
        (name, message): (&str, String),
    ) -> Result<(), Failure> {
        refusal(&review.losses)?;
        print_warnings(Box::pin(review.store(client)).await?);

        print_change(format, &self.segments, (name, message))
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

/// Accepts what a change cuts off if a person has said `--anyway`, and fails otherwise.
pub(super) fn accept_losses(review: &mut Review, anyway: bool) -> Result<(), Failure> {
    let losses = std::mem::take(&mut review.losses);
    if anyway {
        print_warnings(Warnings::first_of(
            losses.iter().map(ToString::to_string).collect(),
        ));
        return Ok(());
    }

    refusal(&losses).map_err(|error| {
        invalid(format!(
            "{} To do it all the same, add --anyway",
            error.message()
        ))
    })
}

pub(super) fn print_change(
    format: Format,
    segments: &Segments,
    (name, message): (&str, String),
) -> Result<(), Failure> {
    let segment = segments.get(name).map(|stored| &stored.value);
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
