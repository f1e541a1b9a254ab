//! `ward cluster status --check`: one exit status for a monitoring job.

use std::collections::BTreeMap;

use clap::Args;
use common::error::Error;
use kms_client::health::{Area, AreaState, AreaVerdict, Health};
use net::identity::Role;
use serde::Serialize;

use crate::error::{Failure, Reason};

/// Whether to check, and what.
#[derive(Args, Debug)]
pub(crate) struct CheckArguments {
    /// Show a verdict for each area, and exit with 1 unless all is well. What is unknown fails.
    #[arg(long)]
    check: bool,
    /// Check only these areas: quorum, seals, gateways, routes, firewalls, backups, disks, ledgers,
    /// versions.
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
    pub(super) fn evaluate(
        &self,
        health: &Health,
        caller: Role,
        name_of: &impl Fn(u64) -> String,
    ) -> Option<CheckView> {
        // Others get only a part of the status, in which a fault may be missing.
        let sees_all = matches!(caller, Role::Operator | Role::Node);
        let verdict = |area| {
            if sees_all {
                (area, health.area(area, name_of))
            } else {
                (area, AreaVerdict::new(AreaState::Unknown, OTHER_IDENTITY))
            }
        };

        let chosen = Area::ALL.into_iter().filter(|area| self.includes(*area));
        self.check
            .then(|| CheckView::new(chosen.map(verdict).collect()))
    }

    fn includes(&self, area: Area) -> bool {
        (self.only.is_empty() || self.only.contains(&area)) && !self.except.contains(&area)
    }
}

#[derive(Serialize)]
pub(super) struct CheckView {
    passed: bool,
    areas: BTreeMap<Area, AreaVerdict>,
}

impl CheckView {
    fn new(areas: BTreeMap<Area, AreaVerdict>) -> Self {
        let passed = !areas.is_empty() && areas.values().all(|it| it.state.passes());
        Self { passed, areas }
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

const AREA_COLUMNS: usize = 11;
const STATE_COLUMNS: usize = 9;

const OTHER_IDENTITY: &str = "name the folder of an operator or a node with --data-dir";

#[cfg(test)]
mod tests {
    use super::*;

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
