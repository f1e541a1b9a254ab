//! A plan as people write it, in TOML. Unlike the stored form, it refuses unknown keys.

use common::error::Error;
use common::reason::Reason;
use kms_client::documents::{IncidentPlan, PlanPerson, PlanRole, PlanStep};
use serde::{Deserialize, Serialize};

/// The phase of deadlines.
pub(super) const NOTIFY: &str = "notify";

#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    #[serde(skip_serializing_if = "String::is_empty")]
    watch: String,
    role: Vec<Role>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    step: Vec<Step>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    deadline: Vec<Deadline>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Role {
    name: String,
    #[serde(default)]
    duty: String,
    #[serde(default)]
    people: Vec<Person>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Person {
    name: String,
    phone: String,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Step {
    id: String,
    phase: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    role: String,
    text: String,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Deadline {
    id: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    role: String,
    text: String,
    within: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    after: String,
}

pub(super) fn read(text: &str) -> Result<IncidentPlan, Error> {
    let file = toml::from_str::<File>(text).map_err(|error| {
        let start = error.span().map_or(0, |span| span.start);
        let line = text.bytes().take(start).filter(|it| *it == b'\n').count() + 1;
        Error::invalid(format!("line {line}: {}", error.message()))
    })?;
    let mut plan = IncidentPlan {
        watch: file.watch,
        ..IncidentPlan::default()
    };
    for Role { name, duty, people } in file.role {
        let person = |Person { name, phone }| PlanPerson { name, phone };
        let people = people.into_iter().map(person).collect();
        plan.roles.push(PlanRole { name, duty, people });
    }
    for step in file.step {
        plan.steps.push(PlanStep {
            id: step.id,
            phase: step.phase,
            role: step.role,
            text: step.text,
            ..PlanStep::default()
        });
    }
    for deadline in file.deadline {
        plan.steps.push(PlanStep {
            id: deadline.id,
            phase: NOTIFY.to_owned(),
            role: deadline.role,
            text: deadline.text,
            within: deadline.within,
            after: deadline.after,
        });
    }
    Ok(plan)
}

pub(super) fn write(plan: &IncidentPlan) -> Result<String, Error> {
    let mut file = File {
        watch: plan.watch.clone(),
        ..File::default()
    };
    for PlanRole { name, duty, people } in plan.roles.iter().cloned() {
        let person = |PlanPerson { name, phone }| Person { name, phone };
        let people = people.into_iter().map(person).collect();
        file.role.push(Role { name, duty, people });
    }
    for step in plan.steps.iter().cloned() {
        let id = step.id;
        let role = step.role;
        let text = step.text;
        if step.phase == NOTIFY {
            file.deadline.push(Deadline {
                id,
                role,
                text,
                within: step.within,
                after: step.after,
            });
        } else {
            file.step.push(Step {
                id,
                phase: step.phase,
                role,
                text,
            });
        }
    }
    toml::to_string(&file).map_err(|error| {
        Error::new(Reason::Internal, "the plan cannot be written as TOML").with_source(error)
    })
}
