//! The table that lets a box's reverse routes use the device's port only.
//!
//! The device's answers do not leave the box either. It may send them to its router, or to a host
//! that has the box's former address; so the table notes the addresses that the gateway has used.

use gateway_proxy::marks::DECRYPTED;

/// The script for `nft -f`. It leaves what the sets have, since a new address causes a reload.
pub(super) fn script(port: &str) -> String {
    format!(
        "\
table {TABLE}
flush table {TABLE}
table {TABLE} {{
    set own_ip {{ type ipv4_addr; size 256; flags dynamic, timeout; timeout 15m; }}
    set own_ip6 {{ type ipv6_addr; size 256; flags dynamic, timeout; timeout 15m; }}
    chain decrypted {{
        type filter hook output priority filter; policy accept;
        meta mark != {DECRYPTED:#x} accept
        oifname != \"{port}\" drop
        update @own_ip {{ ip saddr }}
        update @own_ip6 {{ ip6 saddr }}
        # The backstop drops what still has the mark.
        meta mark set 0
    }}
    chain answered {{
        type filter hook forward priority filter - 3; policy accept;
        iifname \"{port}\" ip daddr @own_ip update @own_ip {{ ip daddr }} drop
        iifname \"{port}\" ip6 daddr @own_ip6 update @own_ip6 {{ ip6 daddr }} drop
    }}
}}
"
    )
}

pub(super) const TABLE: &str = "bridge ward-reverse";
