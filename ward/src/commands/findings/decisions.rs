//! `ward finding decisions`: the documents in the cluster, and whether they still apply.

use std::collections::HashSet;
use std::time::Duration;

use clap::Args;
use common::document::DocumentKind;
use common::text::{counted, first_of};
use findings::{Decision, Decisions, Findings, Outcome, Target, Who};
use inventory::documents::{Named, load};
use inventory::phrases;
use kms_client::Client;
use serde::Serialize;

use super::values::{day, shortened};
use crate::duration::span;
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// Which decisions.
#[derive(Args, Debug)]
pub(crate) struct DecisionsArguments {
    /// Only those of this last time: 7d, 1y.
    #[arg(long, value_name = "DURATION", value_parser = span)]
    last: Option<Duration>,
}

/// Prints the decisions, the newest first.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &DecisionsArguments,
) -> Result<(), Failure> {
    let (mut decisions, unreadable) = load::<Decision>(client, DocumentKind::Decision).await?;
    if unreadable > 0 {
        let count = counted(unreadable as u64, "decision");
        print_note(format_args!("This version of ward cannot read {count}."));
    }
    let in_force = Box::pin(names_in_force(client, &decisions)).await;
    if let Err(failure) = &in_force {
        let why = failure.sentence();
        print_note(format_args!(
            "Which decisions are in force is unknown: {why}."
        ));
    }

    let last_ms = arguments
        .last
        .map_or(u64::MAX, |last| last.as_secs().saturating_mul(1_000));
    let since_ms = sys::clock::wall_ms().saturating_sub(last_ms);
    decisions.retain(|it| it.stored.written_ms >= since_ms);
    decisions.reverse();

    let listed = decisions.into_iter().map(|named| {
        let state = match &in_force {
            _ if named.stored.value.outcome == Outcome::Withdrawn => None,
            Ok(names) if names.contains(&named.name) => Some("in_force"),
            Ok(_) => Some("lapsed"),
            Err(_) => Some("unknown"),
        };
        Listed { named, state }
    });
    print(format, &DecisionList(listed.collect()))
}

async fn names_in_force(
    client: &Client,
    decisions: &[Named<Decision>],
) -> Result<HashSet<String>, Failure> {
    if decisions.is_empty() {
        return Ok(HashSet::new());
    }
    let findings = Findings::connect(client).await?.all().await?;
    Ok(Decisions::new(decisions.to_vec()).names_in_force(&findings))
}

#[derive(Serialize)]
struct Listed {
    #[serde(flatten)]
    named: Named<Decision>,
    /// A withdrawal has none.
    state: Option<&'static str>,
}

#[derive(Serialize)]
#[serde(transparent)]
struct DecisionList(Vec<Listed>);

impl Output for DecisionList {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return "No decisions.\n".to_owned();
        }
        let mut table = Table::new(&["DAY", "BY", "DECISION", "FINDING", "FOR", "OWNER", "REASON"]);
        for Listed { named, state } in &self.0 {
            let stored = &named.stored;
            let it = &stored.value;
            let outcome = stored.value.outcome.as_str();
            let targets: Vec<_> = it.targets.iter().map(target).collect();

            let mut decision = match it.until_ms() {
                0 if it.product.is_some() && it.outcome != Outcome::Withdrawn => {
                    "not ours".to_owned()
                }
                0 => outcome.replace('_', " "),
                until_ms => format!("{outcome} until {}", day(until_ms)),
            };
            if *state == Some("lapsed") {
                decision += crate::screen::choose(" (lapsed)", "");
            }

            table.row([
                day(stored.written_ms),
                stored.author.clone(),
                decision,
                it.title.clone(),
                shortened(&targets.join("; "), 60),
                it.owner.clone(),
                it.reason.clone(),
            ]);
        }
        table.text() + &count_line(self.0.len(), self.0.len(), "decision")
    }
}

fn target(target: &Target) -> String {
    let who = match &target.who {
        Who::Devices(ids) => first_of(ids, 3),
        Who::Class(fingerprint) => format!("class {fingerprint}"),
        Who::Model { vendor, model } => format!("every {}", phrases::make(vendor, model)),
    };
    match &*target.version {
        "" if target.match_digest.is_some() => format!("{who} with any version"),
        "" => who,
        version => format!("{who} with {version}"),
    }
}
