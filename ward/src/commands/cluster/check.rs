//! `ward cluster status --check`: one exit status for a monitoring job.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use common::error::Error;
use kms_client::Client;
use kms_client::health::{Area, AreaState, AreaVerdict, Health, Verdict};
use net::identity::Role;
use serde::Serialize;
use sys::terminal::visible_value;

use super::collector_report::{CollectorReport, NEEDS_OPERATOR};
use crate::error::{Failure, Reason};

/// Whether to check, and what.
#[derive(Args, Debug)]
pub(crate) struct CheckArguments {
    /// Show a verdict for each area, and exit with 1 unless all is well. What is unknown fails.
    #[arg(long)]
    check: bool,
    /// Check only these areas: quorum, seals, gateways, routes, delivery, firewalls, backups,
    /// disks, ledgers, versions, kmip, collector.
    #[arg(long, value_name = "AREA", requires = "check")]
    #[arg(value_delimiter = ',', value_parser = parse_area)]
    only: Vec<Area>,
    /// Leave these areas out of the check.
    #[arg(long, value_name = "AREA", requires = "check")]
    #[arg(value_delimiter = ',', value_parser = parse_area)]
    except: Vec<Area>,
}

impl CheckArguments {
    /// `None` without `--check`. `name_of` names a node by its member id.
    pub(super) async fn evaluate(
        &self,
        client: &Client,
        health: &Health,
        name_of: &impl Fn(u64) -> String,
    ) -> Option<CheckView> {
        if !self.check {
            return None;
        }
        let caller = client.id().role();
        let chosen = Area::ALL.into_iter().filter(|area| self.includes(*area));

        // Others get only a part of the status, in which a fault may be missing.
        if !matches!(caller, Role::Operator | Role::Node) {
            let unknown = |area| (area, AreaVerdict::new(AreaState::Unknown, OTHER_IDENTITY));
            return Some(CheckView::new(chosen.map(unknown).collect()));
        }
        let mut areas: Areas = chosen.map(|it| (it, health.area(it, name_of))).collect();

        // The collector accepts no node, whose check could otherwise never pass.
        let skips_collector = caller == Role::Node && !self.only.contains(&Area::Collector);
        let mut skipped = Vec::new();
        if skips_collector && areas.remove(&Area::Collector).is_some() {
            skipped.push(Area::Collector);
        }

        let with_collector = !skips_collector && !self.except.contains(&Area::Collector);
        add_from_collector(&mut areas, client, health, with_collector).await;
        Some(CheckView {
            skipped,
            ..CheckView::new(areas)
        })
    }

    /// False only if the check leaves that area out.
    pub(super) fn needs_delivery(&self) -> bool {
        self.includes(Area::Delivery)
    }

    fn includes(&self, area: Area) -> bool {
        (self.only.is_empty() || self.only.contains(&area)) && !self.except.contains(&area)
    }
}

type Areas = BTreeMap<Area, AreaVerdict>;

/// Adds the firewalls, the RADIUS hosts and, if `with_collector`, the collector's own state.
async fn add_from_collector(
    areas: &mut Areas,
    client: &Client,
    health: &Health,
    with_collector: bool,
) {
    let own_areas = [Area::Collector, Area::Disks, Area::Versions];
    let needs_own_state = with_collector && own_areas.iter().any(|it| areas.contains_key(it));
    let needs_segments =
        areas.contains_key(&Area::Firewalls) && health.may_have_enforced_segments();

    // These reads are audited, and slow during a fault.
    if !needs_own_state && !needs_segments {
        return;
    }
    let report = CollectorReport::load(client, WAIT_MAX).await;

    if needs_own_state {
        for (area, verdict) in [
            (Area::Collector, report.availability()),
            (Area::Disks, report.disks()),
            (Area::Versions, report.version(health)),
        ] {
            if let Some(verdict) = verdict {
                add_part(areas, area, "collector", &verdict);
            }
        }
    }

    if needs_segments {
        let segments = report.segments(client, WAIT_MAX).await;
        let radius_hosts = report.radius_hosts(client, WAIT_MAX).await;
        for (name, verdict) in segments.into_iter().chain(radius_hosts) {
            add_part(areas, Area::Firewalls, &name, &verdict);
        }
    }
}

/// Does nothing unless `area` was chosen. An area that fails lists only its problems.
fn add_part(areas: &mut Areas, area: Area, name: &str, verdict: &Verdict) {
    let Some(whole) = areas.get_mut(&area) else {
        return;
    };
    let state = verdict.severity().map_or(AreaState::Good, AreaState::from);
    let text = verdict.status().to_string();
    let detail = format!("{name}: {}", visible_value(&text));

    if state > whole.state {
        if whole.state.passes() {
            whole.details.clear();
        }
        whole.state = state;
        whole.details.insert(0, detail);
    } else if state.passes() == whole.state.passes() {
        whole.details.push(detail);
    }
}

#[derive(Serialize)]
pub(super) struct CheckView {
    passed: bool,
    areas: Areas,
    /// What the caller's identity cannot check.
    skipped: Vec<Area>,
}

impl CheckView {
    fn new(areas: Areas) -> Self {
        let passed = !areas.is_empty() && areas.values().all(|it| it.state.passes());
        Self {
            passed,
            areas,
            skipped: Vec::new(),
        }
    }

    /// A line for each area, and one for each further problem of it.
    pub(super) fn text(&self) -> String {
        let next_line = format!("\n{}", " ".repeat(AREA_COLUMNS + STATE_COLUMNS));

        let mut text = String::new();
        for (area, verdict) in &self.areas {
            let name = area.as_str();
            let state = verdict.state.as_str();
            let details = verdict.details.join(&next_line);
            text += &format!("{name:AREA_COLUMNS$}{state:STATE_COLUMNS$}{details}\n");
        }

        for area in &self.skipped {
            let name = area.as_str();
            let state = "skipped";
            text += &format!("{name:AREA_COLUMNS$}{state:STATE_COLUMNS$}{NEEDS_OPERATOR}\n");
        }
        text
    }

    pub(super) fn result(&self) -> Result<(), Failure> {
        if self.passed {
            return Ok(());
        }

        let failed = self.areas.iter().filter(|(_, it)| !it.state.passes());
        let failed: Vec<_> = failed.map(|(area, _)| area.as_str()).collect();
        let sentence = if failed.is_empty() {
            "nothing was checked: name fewer areas with --except".to_owned()
        } else {
            format!("not all is well: see {}", failed.join(", "))
        };
        Err(Failure::new(Reason::CHECK_FAILED, sentence))
    }
}

fn parse_area(name: &str) -> Result<Area, Error> {
    let found = Area::ALL.into_iter().find(|area| area.as_str() == name);
    found.ok_or_else(|| {
        let names = Area::ALL.map(Area::as_str).join(", ");
        Error::invalid(format!("name one of {names}"))
    })
}

const WAIT_MAX: Duration = Duration::from_secs(5);

const AREA_COLUMNS: usize = 11;
const STATE_COLUMNS: usize = 9;

const OTHER_IDENTITY: &str = "name the folder of an operator or a node with --data-dir";

#[cfg(test)]
mod tests {
    use common::status::Status;

    use super::*;

    #[test]
    fn a_silent_collector_fails_the_disks_and_later_good_news_does_not_hide_it() {
        let mut areas = Areas::from([(Area::Disks, AreaVerdict::new(AreaState::Good, "enough"))]);
        let silent = CollectorReport::Missing(Status::bad("no answer", "start it"));
        let good = Verdict::from(Status::observed_now("enough"));

        add_part(
            &mut areas,
            Area::Disks,
            "collector",
            &silent.disks().unwrap(),
        );
        add_part(&mut areas, Area::Disks, "other", &good);

        assert_eq!(areas[&Area::Disks].state, AreaState::Unknown);
        assert_eq!(areas[&Area::Disks].details.len(), 1);
        assert!(CollectorReport::Unregistered.disks().is_none());
    }

    #[test]
    fn only_good_and_unused_areas_pass_and_a_check_of_nothing_fails() {
        for (state, passes) in [
            (AreaState::Unused, true),
            (AreaState::Good, true),
            (AreaState::Warning, false),
            (AreaState::Unknown, false),
            (AreaState::Bad, false),
        ] {
            let areas = BTreeMap::from([(Area::Disks, AreaVerdict::new(state, "why"))]);
            assert_eq!(CheckView::new(areas).result().is_ok(), passes, "{state:?}");
        }
        assert!(CheckView::new(BTreeMap::new()).result().is_err());
    }
}
