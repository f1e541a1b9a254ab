//! A plan as the input of Aerleon, which writes the rules of switches and firewalls from it. The
//! files are JSON, which is YAML too.

mod definitions;
mod lists;
mod term;
mod zones;

use serde_json::{Value, json};

use self::definitions::Definitions;
pub use self::zones::AuditTraffic;
use crate::entry::Direction;
use crate::plan::Plan;

/// Each file with its path below the folder in which `aclgen` runs. Temporary entries are left out,
/// since Aerleon ends a term only by the day.
#[must_use]
pub fn files(plan: &Plan, audit: AuditTraffic) -> [(&'static str, Value); 2] {
    let mut definitions = Definitions::default();
    let mut filters = Vec::new();
    for rules in &plan.segments {
        for direction in [Direction::Out, Direction::In] {
            filters.push(lists::filter(&mut definitions, plan, rules, direction));
        }
    }
    filters.extend(zones::filters(&mut definitions, plan, audit));

    [
        ("def/ward.yaml", definitions.into_json()),
        ("policies/pol/ward.yaml", json!({"filters": filters})),
    ]
}
