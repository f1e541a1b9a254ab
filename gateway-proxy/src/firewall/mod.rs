//! The firewall rules that `transparent` routes and `keep_source` services need, and the evidence
//! that they are loaded (ADR 0030). The gateway only reads that; `ward gateway firewall-rules`
//! loads the rules and writes it.

mod bridge;
mod loaded;
mod required;
mod rules;

pub use bridge::{BridgeFault, DroppedTraffic, LoadedBridge};
pub use loaded::{LoadedRules, ROUTING_TABLE, read_json};
pub use required::rules_of;
pub(crate) use required::{REMEDY, RequiredRules, RulesFault};
pub use rules::{Rule, RuleSet, Transport};
