//! What keeps a router from forwarding routed traffic, beside the gateway's first table (ADR 0089):
//! the host of a core with `keep_source`, or of a transparent edge.
//!
//! ```text
//! first table ──▶ guard table ──────────────▶ XFRM policies ──▶ forwarded
//! takes           takes or drops; gives all   block what has
//!                 else the mark `CHECKED`     no mark
//! ```
//!
//! Each table is enough without the other, and the policies outlast `nft flush ruleset`. The guard
//! table is never replaced whole, so that it retains what it has learned. No release reads it.

mod answers;
mod drops;
mod fragments;
mod policies;

use common::ids::GatewayId;
use gateway_proxy::firewall::{AnswerRules, RuleSet};

pub(super) use self::drops::DropRecorder;
use self::policies::Policies;
use super::bridge::HAS_BACKSTOP;
use super::script::{self, FAMILIES, MARK, set_rule};

/// The script that replaces a router's rules by these.
pub(crate) fn script(id: &GatewayId, rules: &RuleSet, answers: &AnswerRules) -> String {
    script::script(id, rules) + &guard_script(id, rules, answers)
}

fn guard_script(id: &GatewayId, rules: &RuleSet, answers: &AnswerRules) -> String {
    let policies = Policies::new(id, rules, answers);
    if rules.iter().next().is_none() {
        return delete_table(id) + &policies.removal();
    }

    let table = table(id);
    let chains = chains(rules, answers, &policies);
    let policies = policies.script();
    format!(
        "
# What the gateway does not take of a route is not forwarded either. To undo it:
#   nft delete table {table}
nft -f - <<'END'
table {table}
flush table {table}
table {table} {{
{chains}}}
END
{policies}"
    )
}

/// Commands whose output changes when something of [`script()`] is removed.
pub(super) fn check_script(id: &GatewayId, rules: &RuleSet, answers: &AnswerRules) -> String {
    let table = table(id);
    let policies = Policies::new(id, rules, answers).condition();

    // Without what traffic changes, and without elements that look like an edge's rules.
    format!(
        "nft --terse --stateless list table {table} | cksum\n\
         if {policies}; then echo {HAS_BACKSTOP}; fi\n"
    )
}

/// A command that removes the guard table with all that it has learned.
pub(super) fn delete_table(id: &GatewayId) -> String {
    let table = table(id);
    format!("nft 'table {table}; delete table {table}'\n")
}

/// With its family. No gateway's first table has a dot in its name.
pub(super) fn table(id: &GatewayId) -> String {
    format!("inet {}.guard", script::table(id))
}

fn chains(rules: &RuleSet, answers: &AnswerRules, policies: &Policies) -> String {
    let mut marks = String::new();
    let mut of_role = String::new();
    let mut checked = String::new();
    for family in FAMILIES {
        marks += &script::marks(rules, family);
        of_role += &fragments::declarations(rules, family);
        of_role += &answers::declarations(rules, answers, family);

        let ip = family.nft;
        let fields = format!("meta mark 0 {ip} saddr . {ip} daddr");
        let action = format!("meta mark set {CHECKED}");
        checked += &set_rule(&fields, &policies.hosts(family), &action);
    }

    format!(
        "    # After other programs have translated addresses, or overwritten the first table's mark.
    chain deliver {{
        type filter hook prerouting priority 298; policy accept;
{marks}    }}
{of_role}    # Last, and only where no other program has set a mark of its own.
    chain checked {{
        type filter hook prerouting priority 300; policy accept;
{checked}    }}
    chain kept {{
        type filter hook forward priority filter; policy accept;
        meta mark {MARK} drop
    }}
"
    )
}

/// The guard table has seen the packet, and it belongs to no route.
const CHECKED: &str = "0x5b";
