//! Which findings `ward finding list` and `export` take.

use std::collections::HashSet;
use std::str::FromStr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use collector_api::finding::FindingState;
use collector_api::v1::{ListFindingsRequest, ListFindingsResponse};
use common::local_time::{LOCAL_ZONE, zoned};
use findings::Findings;
use findings::assignment::WorkFilter;
use jiff::civil::Weekday;
use kms_client::Client;
use kms_client::model::Device;
use strum::IntoEnumIterator;

use super::values::day;
use crate::duration::span;
use crate::error::{Failure, Reason};
use crate::known_device::known;
use crate::listing::is_in_location;
use crate::time::{Period, TypedTime};

/// Which findings.
#[derive(Args, Debug)]
pub(super) struct Filter {
    /// Only those of this device.
    #[arg(long, value_name = "ID")]
    device: Option<String>,
    /// Only those of a device whose location has this part, such as ICU-2. The count of devices
    /// includes those elsewhere.
    #[arg(long, value_name = "TEXT")]
    location: Option<String>,
    /// Only those of this rule, such as advisory; may be repeated.
    #[arg(long, value_name = "RULE", value_delimiter = ',')]
    rule: Vec<String>,
    /// Those with devices in this state; may be repeated [default: open].
    #[arg(long, value_name = "STATE", value_delimiter = ',', group = "states")]
    state: Vec<State>,
    /// Those in any state.
    #[arg(long, group = "states")]
    all: bool,
    /// Those with an acceptance that ends within this time, such as 7d; the earliest first.
    #[arg(long, value_name = "DURATION", value_parser = span, group = "states")]
    ending: Option<Duration>,
    /// Only those that are assigned to this person or team; '' for those that nobody has.
    #[arg(long, value_name = "WHO")]
    assignee: Option<String>,
    /// Only those that are assigned to you.
    #[arg(long, conflicts_with = "assignee")]
    mine: bool,
    /// Only those that were due before today.
    #[arg(long)]
    overdue: bool,
    /// Only those that have opened on a device since then: friday, 3d, or 2027-03-04.
    #[arg(long, value_name = "WHEN")]
    new_since: Option<Since>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum State {
    Open,
    Accepted,
    #[value(alias = "not_affected")]
    NotAffected,
    Resolved,
}

impl From<State> for FindingState {
    fn from(state: State) -> Self {
        match state {
            State::Open => Self::Open,
            State::Accepted => Self::Accepted,
            State::NotAffected => Self::NotAffected,
            State::Resolved => Self::Resolved,
        }
    }
}

/// The start of a period that ends now.
#[derive(Clone, Debug)]
enum Since {
    /// The beginning of the last such day before today.
    Weekday(Weekday),
    Age(Duration),
    Time(TypedTime),
}

impl Filter {
    /// Reads the findings that pass.
    pub(super) async fn select(
        &self,
        client: &Client,
        collector: &Findings,
        with_devices: bool,
    ) -> Result<ListFindingsResponse, Failure> {
        // A mistyped id must not look like a device without findings.
        if let Some(id) = self.device.as_ref().filter(|id| !id.starts_with('?')) {
            known(client, id, client.describe_device(id)).await?;
        }
        let work = self.work(client)?;
        let request = ListFindingsRequest {
            number: 0,
            device_id: self.device.clone().unwrap_or_default(),
            rules: self.rule.clone(),
            states: self.states().iter().map(ToString::to_string).collect(),
            with_occurrences: with_devices || self.location.is_some(),
            refresh: true,
        };
        let mut answer = collector.collector.list_findings(request).await?;
        answer.findings.retain(|finding| work.passes(finding));

        if let Some(there) = self.devices_at_location(client).await? {
            answer.findings.retain_mut(|finding| {
                let mut all = finding.occurrences.iter();
                let is_there = all.any(|it| there.contains(&it.device_id));
                finding.occurrences.retain(|_| with_devices);
                is_there
            });
        }
        if let Some(within) = self.ending {
            let within_ms = within.as_secs().saturating_mul(1_000);
            let end_ms = answer.now_ms.saturating_add(within_ms);
            answer.findings.retain(|it| it.accepted_until_ms <= end_ms);
            answer.findings.sort_by_key(|it| it.accepted_until_ms);
        }
        Ok(answer)
    }

    pub(super) async fn devices_at_location(
        &self,
        client: &Client,
    ) -> Result<Option<HashSet<String>>, Failure> {
        match &self.location {
            Some(part) => devices_in(client, part).await.map(Some),
            None => Ok(None),
        }
    }

    pub(super) fn states(&self) -> Vec<FindingState> {
        match (&*self.state, self.ending, self.all) {
            ([], Some(_), _) => vec![FindingState::Accepted],
            ([], None, true) => FindingState::iter().collect(),
            ([], None, false) => vec![FindingState::Open],
            (states, ..) => states.iter().map(|it| FindingState::from(*it)).collect(),
        }
    }

    /// Whether it selects by who works on a finding, or by when.
    pub(super) fn is_of_work(&self) -> bool {
        self.assignee.is_some() || self.mine || self.overdue || self.new_since.is_some()
    }

    fn work(&self, client: &Client) -> Result<WorkFilter, Failure> {
        let now_ms = sys::clock::wall_ms();
        let is_mine = self.mine || self.assignee.as_deref() == Some("me");
        let own_id = is_mine.then(|| client.id().id().to_owned());
        let since_ms = self.new_since.as_ref().map(|since| since.ms(now_ms));
        Ok(WorkFilter {
            assignee: own_id.or_else(|| self.assignee.clone()),
            due_before: self.overdue.then(|| day(now_ms)),
            opened_since_ms: since_ms.transpose()?,
        })
    }
}

impl Since {
    fn ms(&self, now_ms: u64) -> Result<u64, Failure> {
        let time = match self {
            Self::Age(age) => return Ok(now_ms.saturating_sub(age.as_secs().saturating_mul(1_000))),
            Self::Time(time) => time.clone(),
            Self::Weekday(weekday) => {
                let today = zoned(&LOCAL_ZONE, now_ms).unwrap_or_default().date();
                TypedTime::from(today.nth_weekday(-1, *weekday).unwrap_or(today))
            }
        };
        Ok(Period::new(Some(&time), None, now_ms)?.range().start)
    }
}

impl FromStr for Since {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut weekdays = WEEKDAYS.split(' ').zip(Weekday::Monday.cycle_forward());
        if let Some((_, day)) = weekdays.find(|(name, _)| name.eq_ignore_ascii_case(text)) {
            return Ok(Self::Weekday(day));
        }

        let since = span(text).map(Self::Age);
        let since = since.or_else(|_| text.parse().map(Self::Time));
        since.map_err(|_| "write a day such as friday or 2027-03-04, or a duration such as 3d")
    }
}

/// The ids of the devices at a location. A mistyped one must not look like one without findings.
async fn devices_in(client: &Client, part: &str) -> Result<HashSet<String>, Failure> {
    let is_there = |device: &Device| {
        let inventory = device.inventory.as_ref();
        inventory.is_some_and(|inventory| is_in_location(&inventory.location, part))
    };
    let devices = client.list_devices().await?.into_iter();
    let ids: HashSet<_> = devices.filter(is_there).map(|device| device.id).collect();
    if ids.is_empty() {
        let sentence = "no device has this location: see `ward device list --declared`";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(ids)
}

const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";
