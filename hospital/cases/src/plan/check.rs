//! What a plan must be like before it is stored.

use std::collections::BTreeSet;

use common::error::Error;
use common::ids::is_id;
use common::text::size;
use kms_client::documents::{IncidentPlan, PlanRole, PlanStep};

use super::file::NOTIFY;
use super::period::{duration, end_ms};
use crate::input::{known, line};
use crate::limits::PLAN_BYTES_MAX;

pub(super) fn plan(plan: &IncidentPlan, lead: &str) -> Result<(), Error> {
    if serde_json::to_vec(plan).is_ok_and(|json| json.len() > PLAN_BYTES_MAX) {
        let limit = size(PLAN_BYTES_MAX as u64);
        return Err(Error::invalid(format!(
            "the plan is too large; shorten it to {limit}"
        )));
    }
    if !plan.watch.is_empty() && duration(&plan.watch).is_none() {
        return Err(Error::invalid("write `watch` like 30m, 24h or 7d"));
    }
    let roles: Vec<_> = plan.roles.iter().map(|it| it.name.as_str()).collect();
    if !roles.contains(&lead) {
        return Err(Error::invalid(format!(
            "the plan has no role `{lead}`; add it"
        )));
    }
    let within = |noun: &str, name: &str, error: Error| {
        Error::invalid(format!("{noun} `{name}`: {}", error.message()))
    };
    let mut ids = BTreeSet::new();
    for planned in &plan.roles {
        let checked = id(&planned.name, &mut ids).and_then(|()| role(planned));
        checked.map_err(|error| within("role", &planned.name, error))?;
    }
    let mut deadlines = Vec::new();
    for planned in &plan.steps {
        let is_deadline = planned.phase == NOTIFY;
        let noun = if is_deadline { "deadline" } else { "step" };
        let checked = id(&planned.id, &mut ids).and_then(|()| step(planned, &roles, &deadlines));
        checked.map_err(|error| within(noun, &planned.id, error))?;
        if is_deadline {
            deadlines.push(planned.id.as_str());
        }
    }
    Ok(())
}

/// Roles, steps and levels of containment are all subjects of entries, so their names differ.
fn id<'a>(id: &'a str, taken: &mut BTreeSet<&'a str>) -> Result<(), Error> {
    let problem = if !is_id(id, 40) || id.starts_with('-') {
        "name it with 1 to 40 of a-z 0-9 - . _, and no - at first"
    } else if RESERVED.split(' ').any(|name| name == id) || id.starts_with("follow-up") {
        "Ward uses this name itself; choose another"
    } else if !taken.insert(id) {
        "another role, step or deadline has this name"
    } else {
        return Ok(());
    };
    Err(Error::invalid(problem))
}

fn role(role: &PlanRole) -> Result<(), Error> {
    if role.people.is_empty() {
        return Err(Error::invalid("it has no people; name one, or delete it"));
    }
    for person in &role.people {
        line("a name", &person.name)?;
        line("a phone", &person.phone)?;
    }
    Ok(())
}

fn step(step: &PlanStep, roles: &[&str], deadlines: &[&str]) -> Result<(), Error> {
    line("its text", &step.text)?;
    if !step.role.is_empty() {
        known("role", &step.role, roles)?;
    }
    if step.phase != NOTIFY {
        return known("phase", &step.phase, &PHASES);
    }
    if end_ms(&step.within, 0).is_none() {
        return Err(Error::invalid("`within` must be like 24h, 60d or 1 month"));
    }
    if step.after.is_empty() {
        return Ok(());
    }
    known("earlier deadline for `after`", &step.after, deadlines)
}

const PHASES: [&str; 4] = ["contain", "eradicate", "recover", "review"];
/// Ward's own steps, and the levels of containment.
const RESERVED: &str = "order no-traffic firmware passwords exploited watch root-cause \
                        none observe restrict isolate revoke";
