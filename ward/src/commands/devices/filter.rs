//! Which devices `ward device list` and `export` take.

use std::time::Duration;

use clap::{Args, ValueEnum};
use common::text::counted;
use findings::Findings;
use findings::support::{self, SupportState};
use inventory::{Query, Row, Snapshot, State};
use kms_client::Client;
use kms_client::model::ContainLevel;
use routes::values;

use crate::duration;
use crate::error::{Failure, Reason};
use crate::listing::is_in_location;
use crate::output::print_note;

/// Filters; a row must pass all that are given.
#[derive(Args, Debug)]
pub(super) struct Filter {
    /// Only those with all these words in anything that is known of them: names, numbers,
    /// addresses, peers.
    ///
    /// Accents are ignored, and a MAC address may have any spelling.
    #[arg(long, value_name = "WORDS")]
    search: Option<String>,
    /// Only those that were first seen within this time [default without a value: 7d].
    #[arg(
        long,
        value_name = "TIME",
        num_args = 0..=1,
        default_missing_value = "7d",
        value_parser = duration::span
    )]
    new: Option<Duration>,
    /// Only those that have always sent and do not; planned absences are left out.
    #[arg(long, group = "observed_state")]
    silent: bool,
    /// Only those whose connections are refused.
    #[arg(long, group = "observed_state")]
    refused: bool,
    /// Only those that a server rejects or does not answer, or whose route or gateway fails.
    #[arg(long, group = "observed_state")]
    failing: bool,
    /// Only those that no gateway has carried a connection of.
    #[arg(long, group = "observed_state")]
    never_seen: bool,
    /// Only hosts that are not enrolled.
    ///
    /// JSON has unknown hosts only with --unknown, --new or --search.
    #[arg(long, group = "observed_state")]
    unknown: bool,
    /// Only those whose observed version or MAC address is not the declared one.
    #[arg(long)]
    differs: bool,
    /// Only those whose location has this part, such as ICU-2.
    ///
    /// Whole parts match, in any case: ICU-2 finds "ICU-2, bed 4", but not "ICU-20".
    #[arg(long, value_name = "TEXT")]
    location: Option<String>,
    /// Only those whose kind has these words, such as pump; '' for those without a kind.
    #[arg(long, value_name = "KIND")]
    kind: Option<String>,
    /// Only those whose operating system, or else their model's, has these words, such as
    /// 'windows 7'; '' for those without one.
    #[arg(long, alias = "os", value_name = "WORDS")]
    operating_system: Option<String>,
    /// Only those with a finding, open or accepted, about the support of their system or model.
    #[arg(long, value_name = "STATE", value_enum)]
    support: Option<Support>,
    /// Only those in this state.
    #[arg(long, value_name = "STATE", value_enum)]
    state: Option<DeclaredState>,
    /// Only those that speak this protocol, or have a route with it in the cluster.
    #[arg(long, value_name = "PROTOCOL", value_parser = values::protocol)]
    protocol: Option<String>,
    /// Only those that are assigned to this edge gateway, have a route at it, or were seen by it.
    #[arg(long, visible_alias = "edge", value_name = "EDGE", value_parser = values::name)]
    gateway: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum DeclaredState {
    /// Neither revoked nor retired.
    Active,
    /// Observed, restricted or isolated.
    Contained,
    /// Revoked, but not retired.
    Revoked,
    /// Taken out of service.
    Retired,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Support {
    /// It has ended.
    Ended,
    /// It ends within a year.
    Ending,
    /// The system's edition or release is not clear.
    Unclear,
}

impl Filter {
    /// Whether it asks for what is new or unknown.
    pub(super) fn is_for_news(&self) -> bool {
        self.new.is_some() || self.unknown
    }

    /// Whether unknown hosts are wanted also where the default is enrolled devices alone.
    pub(super) fn wants_hosts(&self) -> bool {
        self.is_for_news() || self.search.is_some()
    }

    /// The rows that pass. Fails where an empty list would wrongly say that there are none.
    pub(super) async fn select<'a>(
        &self,
        client: &Client,
        snapshot: &'a Snapshot,
    ) -> Result<Vec<&'a Row>, Failure> {
        let mut rows = self.select_in_inventory(snapshot)?;
        let requested = match self.support {
            None => return Ok(rows),
            Some(Support::Ended) => SupportState::Ended,
            Some(Support::Ending) => SupportState::Ending,
            Some(Support::Unclear) => SupportState::Unclear,
        };

        let all = Box::pin(Findings::connect(client).await?.all()).await?;
        let states = support::by_device(&all);
        rows.retain(|row| states.get(&row.id) == Some(&requested));
        Ok(rows)
    }

    fn select_in_inventory<'a>(&self, snapshot: &'a Snapshot) -> Result<Vec<&'a Row>, Failure> {
        let states = [
            (self.silent, State::Silent),
            (self.refused, State::Refused),
            (self.failing, State::Failing),
            (self.never_seen, State::NeverSeen),
            (self.unknown, State::Unknown),
        ];
        let ms = |age: Duration| u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        let query = Query {
            search: self.search.clone().unwrap_or_default(),
            states: states.iter().filter(|it| it.0).map(|it| it.1).collect(),
            first_seen_since_ms: self.new.map(|age| snapshot.now_ms.saturating_sub(ms(age))),
            gateway: self.gateway.clone(),
            protocol: self.protocol.clone(),
            kind: self.kind.clone(),
            operating_system: self.operating_system.clone(),
            differs: self.differs,
            ..Query::default()
        };
        if !snapshot.is_observed && (self.new.is_some() || self.differs || !query.states.is_empty())
        {
            let sentence = "this filter needs what the collector has observed, which was not read";
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        }
        if self.protocol.is_some() {
            note_unknown_protocols(snapshot);
        }
        let mut rows = snapshot.select(&query);
        if let Some(part) = &self.location {
            rows.retain(|row| row.is_enrolled() && is_in_location(&row.place, part));
        }
        if let Some(state) = self.state {
            rows.retain(|row| state.includes(row));
        }
        Ok(rows)
    }
}

fn note_unknown_protocols(snapshot: &Snapshot) {
    let active = snapshot.rows.iter().filter(|row| row.is_in_service());
    let unknown = active.filter(|row| row.routes.is_empty() && row.peers.is_empty());
    if let count @ 1.. = unknown.count() {
        print_note(format_args!(
            "left out: {} without a route in the cluster, whose protocol is not known",
            counted(count as u64, "device")
        ));
    }
}

impl DeclaredState {
    fn includes(self, row: &Row) -> bool {
        let level = row.containment.as_ref().map(|order| order.level);
        match self {
            Self::Active => row.is_in_service(),
            Self::Contained => row.is_in_service() && level != Some(ContainLevel::None),
            Self::Revoked => row.state == State::Revoked,
            Self::Retired => row.state == State::Retired,
        }
    }
}
