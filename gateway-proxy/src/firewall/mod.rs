//! The firewall rules that `transparent` routes and `keep_source` services need, and the evidence
//! that they are loaded (ADR 0030). The gateway only reads that; `ward gateway firewall-rules`
//! loads the rules and writes it.

mod answers;
mod bridge;
mod gaps;
mod loaded;
mod required;
mod rules;
pub(crate) mod spares;
mod stray_answers;
pub mod used_sources;
mod watched_file;

pub use answers::AnswerRules;
pub use bridge::{BridgeFault, DroppedTraffic, LoadedBridge};
pub use gaps::{FirewallGap, GapLog, Layer};
pub use loaded::{LoadedRules, ROUTING_TABLE, read_json};
pub use required::rules_of;
pub(crate) use required::{REMEDY, RequiredRules, RulesCheck, RulesFault};
pub use rules::{Rule, RuleSet, Transport};
pub use stray_answers::{StrayAnswer, StrayAnswers};
pub use watched_file::WatchedFile;

/// The TCP port (discard, RFC 863) at which a core probes whether it is a server's router.
pub const RETURN_PROBE_PORT: u16 = 9;
