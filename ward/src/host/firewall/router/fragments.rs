//! The part of an edge's guard table that takes the later fragments of a route's TCP segments.
//!
//! Only the first fragment has the ports. So later ones pass only after a first one that has no
//! route. If they arrive before it, TCP sends the segment again.

use gateway_proxy::firewall::{RuleSet, Transport};

use crate::host::firewall::script::{Family, MARK, host_pairs, set_rule};

/// The set and chains for one family; none at a core.
pub(super) fn declarations(rules: &RuleSet, family: Family) -> String {
    let pairs = host_pairs(&rules.only(Transport::Tcp), family);
    if pairs.is_empty() {
        return String::new();
    }

    let ip = family.nft;
    let first = family.first_fragment;
    let later = family.later_fragment;
    let key = format!("{} . {ip} saddr . {ip} daddr", family.fragment_id);
    let fields = format!("meta l4proto tcp {ip} saddr . {ip} daddr");
    let to_servers = set_rule(&fields, &pairs, &format!("goto segment_{ip}"));

    format!(
        "    set passed_{ip} {{
        typeof {key};
        flags dynamic, timeout; timeout 1s; size 65536;
    }}
    chain segment_{ip} {{
        {first} meta mark {MARK} \\
            delete @passed_{ip} {{ {key} }}
        {first} meta mark != {MARK} \\
            update @passed_{ip} {{ {key} }}
        {later} {key} @passed_{ip} accept
        {later} meta mark set {MARK}
    }}
    chain segments_{ip} {{
        type filter hook prerouting priority 299; policy accept;
{to_servers}    }}
"
    )
}
