//! The mark with which the guard table lets a packet pass the XFRM policies.
//!
//! People save all tables in `/etc/nftables.conf`, and load that copy when there are more routes.
//! So the mark has the version of the rules, and a policy exempts only the current one.

use std::fmt;

use common::ids::GatewayId;

use super::policies::{CHECKED, CHECKED_BITS, checksum, exemption_priority};

pub(super) struct CheckedMark(u32);

impl CheckedMark {
    pub(super) fn of(rules: &str) -> Self {
        Self(FIRST_DIGIT | (checksum(rules) & !CHECKED_BITS) | CHECKED)
    }

    /// Commands that exempt it as well. They come before the table, so that no packet is lost.
    pub(super) fn exemption(&self, id: &GatewayId) -> String {
        let priority = exemption_priority(id);
        let selector = selector(&self.to_string());

        format!(
            "for all in {NETWORKS}; do
    ip xfrm policy update {selector} \\
        priority {priority} 2> /dev/null || true
done
"
        )
    }

    /// Commands that end the exemptions of all other versions.
    pub(super) fn removal_of_others(&self, id: &GatewayId) -> String {
        let exempt = list_exempt(id);
        let selector = selector("$mark");

        format!(
            "for mark in $({exempt} | grep -vx {self}); do
    for all in {NETWORKS}; do
        ip xfrm policy delete {selector} 2> /dev/null || true
    done
done
"
        )
    }
}

impl fmt::Display for CheckedMark {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:#x}", self.0)
    }
}

/// A command that prints the marks that are exempt.
pub(super) fn list_exempt(id: &GatewayId) -> String {
    let priority = exemption_priority(id);
    format!(
        "ip xfrm policy list priority {priority} 2> /dev/null |\n    \
         sed -n 's/.*mark \\(0x[0-9a-f]*\\).*/\\1/p' | sort -u"
    )
}

fn selector(mark: &str) -> String {
    format!("src $all dst $all dir fwd mark {mark} mask 0xffffffff")
}

const NETWORKS: &str = "0.0.0.0/0 ::/0";
/// Without a leading zero, `ip` and `nft` print the same digits.
const FIRST_DIGIT: u32 = 0x1000_0000;
