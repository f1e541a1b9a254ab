//! A box's backstop: filters of `tc` that hold while its tables of nftables are missing (ADR 0088).
//!
//! | Priority | Filter | Loaded with |
//! |---|---|---|
//! | 1 | drops what may have a route's plain text | the rules of the routes |
//! | 2 | passes what a filtered port permits | the rules of the port |
//! | 3 | drops the rest on such a port | the same |
//!
//! They need no process.

pub(super) mod misdirected;
mod packets;
mod port;
mod program;
mod routes;
mod shell;

use gateway_proxy::config::Inline;
use gateway_proxy::firewall::RuleSet;
use segments::Direction;
use segments::port::PortFilter;

use self::program::{Pattern, Verdict};
pub(super) use self::routes::unrouted_mark;
use self::shell::{filters, prelude};

/// Commands that define `backstop ACTION`, for the routes. It fails without the bridge, its uplink
/// or the device's port. The actions are `load_filters` and `has_filters`.
pub(super) fn for_routes(inline: &Inline, rules: &RuleSet) -> String {
    let prelude = prelude(inline);
    let bridge = &inline.bridge;
    let port = &inline.device_port;

    let [at_uplink, at_port, at_bridge] = [
        routes::at_uplink(rules),
        routes::at_each_port(rules),
        routes::at_bridge(rules),
    ]
    .map(|dropped| filters(1, &dropped, Verdict::Drop));

    format!(
        "\
{prelude}
backstop() {{
    [ -n \"$uplinks\" ] || return
    for uplink in $uplinks; do
        $1 \"dev $uplink\" egress 1 '{at_uplink}' || return
    done
    $1 'dev {port}' egress 1 '{at_port}' || return
    $1 'dev {bridge}' ingress 1 '{at_bridge}'
}}
"
    )
}

/// The script that loads the copy of a port's filter. Where that fails it leaves none, since a
/// former one may drop what is permitted now.
pub(super) fn port_script(inline: &Inline, filter: &PortFilter) -> String {
    let prelude = prelude(inline);
    let port = &inline.device_port;

    let [sent, received] = [Direction::Out, Direction::In].map(|direction| {
        let Some(passed) = port::passed(filter, direction) else {
            return String::new();
        };
        filters(2, &passed, Verdict::Pass) + &filters(3, &[Pattern::default()], Verdict::Drop)
    });

    format!(
        "\
set -eu
{prelude}
replace() {{
    load_filters \"dev $1\" egress '[23]' \"$2\" || remove_other_filters \"dev $1\" egress '[23]' ''
}}

sent='{sent}'
# Between several uplinks, frames pass that are not the device's.
set -- $uplinks
[ $# = 1 ] || sent=

for uplink; do replace \"$uplink\" \"$sent\"; done
replace {port} '{received}'
"
    )
}

/// Commands whose output changes if [`port_script`] must run again.
pub(super) fn port_check_script(inline: &Inline) -> String {
    let prelude = prelude(inline);
    let port = &inline.device_port;

    format!(
        "{prelude}for port in $uplinks {port}; do
    ip link show dev \"$port\" > /dev/null 2>&1 && echo \"$port\"
    list_filters \"dev $port\" egress '[23]'
done
"
    )
}
