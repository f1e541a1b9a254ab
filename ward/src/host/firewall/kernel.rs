//! Reads and replaces a gateway's rules in the kernel, with the host's `nft` and `ip`.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::process::{Command, Output, Stdio};

use common::ids::GatewayId;
use common::networks::parse_network;
use gateway_proxy::config::Inline;
use gateway_proxy::firewall::{AnswerRules, Rule, RuleSet, Transport};
use serde_json::Value;

use super::netlink::nftables::generation;
use super::{bridge, router, script};
use crate::error::{Failure, Reason};

/// Whose rules they are.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) id: GatewayId,
    /// Of a box.
    pub(super) inline: Option<Inline>,
    /// Of a core.
    pub(super) answers: AnswerRules,
}

impl Owner {
    /// The script that replaces its rules by these.
    pub(super) fn script(&self, rules: &RuleSet) -> String {
        match &self.inline {
            Some(inline) => bridge::script(&self.id, inline, rules),
            None => router::script(&self.id, rules, &self.answers),
        }
    }

    fn check_script(&self, rules: &RuleSet) -> String {
        let own = match &self.inline {
            Some(inline) => bridge::check_script(&self.id, inline, rules),
            None => router::check_script(&self.id, rules, &self.answers),
        };
        script::check_script(&self.id, rules, &own)
    }
}

/// What the kernel has for a gateway.
#[derive(PartialEq, Eq)]
pub(super) struct Listing {
    owner: Owner,
    /// As nft prints it; empty without a table.
    table: String,
    /// Whether marked packets are delivered to this host.
    is_routed: bool,
}

impl Listing {
    /// Reads the table, and the routing for the address families of `rules`.
    pub(super) fn read(owner: &Owner, rules: &RuleSet) -> Result<Self, Failure> {
        let output = shell(&owner.check_script(rules))?;
        Ok(Self {
            owner: owner.clone(),
            table: String::from_utf8_lossy(&output.stdout).into_owned(),
            is_routed: output.status.success(),
        })
    }

    /// The rules of an edge in the table, whoever has loaded them.
    pub(super) fn edge_rules(&self) -> RuleSet {
        let table = self.table.replace(" . ", "|");
        table
            .split([' ', ',', '\n', '\t'])
            .filter_map(edge_rule)
            .collect()
    }

    /// Whether it is of a box whose bridge lacks something.
    pub(super) fn lacks_bridge(&self) -> bool {
        self.owner.inline.is_some() && !self.table.lines().any(|line| line == bridge::COMPLETE)
    }

    /// Whether it is of a host that passes no plain text even without its tables.
    pub(super) fn has_backstop(&self) -> bool {
        self.table.lines().any(|line| line == bridge::HAS_BACKSTOP)
    }

    pub(super) fn is_routed(&self) -> bool {
        self.is_routed
    }

    fn has(&self, rules: &RuleSet) -> bool {
        self.is_routed && self.lists(rules)
    }

    /// Whether the tables have these rules.
    pub(super) fn lists(&self, rules: &RuleSet) -> bool {
        let listed = self.edge_rules();
        let has_marks = self.has_marks();
        let is_listed = |rule: Rule| has_marks && (rule.server.is_none() || listed.covers(&rule));
        rules.iter().all(is_listed)
    }

    /// Whether the tables are there, but from before some of these rules.
    pub(super) fn is_outdated(&self, rules: &RuleSet) -> bool {
        let has_former_guard = self.table.lines().any(|line| line == router::OUTDATED);
        has_former_guard || (self.has_marks() && !self.lists(rules))
    }

    fn has_marks(&self) -> bool {
        self.table.contains("mark set")
    }
}

/// Replaces the table in one transaction, and reads it back.
pub(super) fn load(
    owner: &Owner,
    rules: &RuleSet,
    former: Option<&Listing>,
) -> Result<Listing, Failure> {
    let script = owner.script(rules);
    let load_and_list = || run(&script).and_then(|()| Listing::read(owner, rules));

    // A load is slow on a small box, so it is repeated only if another program may have interfered.
    let transactions = script.matches("nft -f -").count() as u32;
    let expected = generation().map(|before| before.wrapping_add(transactions));
    let mut listing = load_and_list()?;
    let is_undisturbed =
        listing.has(rules) && expected.is_ok_and(|it| generation().ok() == Some(it));
    if !is_undisturbed && former != Some(&listing) {
        listing = load_until_repeated(Some(&listing), load_and_list)?;
    }

    if !listing.has(rules) {
        let sentence = "the firewall rules were removed as soon as they were loaded; check what \
                        else changes this host's packet filter";
        return Err(Failure::new(Reason::NOT_APPLIED, sentence));
    }
    Ok(listing)
}

/// Returns the listing that later checks expect. Another program may change the rules between a
/// load and its listing, so one counts only if the load before it had the same.
pub(super) fn load_until_repeated<L: PartialEq>(
    former: Option<&L>,
    mut load_and_list: impl FnMut() -> Result<L, Failure>,
) -> Result<L, Failure> {
    let mut listing = load_and_list()?;
    if former == Some(&listing) {
        return Ok(listing);
    }

    for _ in 0..REPETITIONS_MAX {
        let before = std::mem::replace(&mut listing, load_and_list()?);
        if before == listing {
            break;
        }
    }
    Ok(listing)
}

/// Resets the gateway's connections at the servers of these rules, which ends their flows on both
/// sides. On a kernel that cannot, they end when their keepalives fail.
pub(super) fn reset_connections(rules: &[Rule]) -> Result<(), Failure> {
    let streams = rules.iter().filter(|rule| rule.transport == Transport::Tcp);
    for server in streams.filter_map(|rule| rule.server) {
        shell(&format!("ss --kill --tcp --numeric src '{server}'\n"))?;
    }
    Ok(())
}

/// Reads an element of a set. The order of its parts says what it is for.
fn edge_rule(element: &str) -> Option<Rule> {
    let parts: Vec<_> = element.split('|').collect();
    let (transport, devices, ip, port) = match parts[..] {
        // Of a box.
        [ip, "6" | "tcp", port] if port.parse::<u16>().is_ok() => (Transport::Tcp, None, ip, port),
        [ip, "17" | "udp", port] if port.parse::<u16>().is_ok() => (Transport::Udp, None, ip, port),
        // Of a router.
        [devices, port, ip] if port.parse::<u16>().is_ok() => {
            (Transport::Udp, Some(devices), ip, port)
        }
        [devices, ip, port] => (Transport::Tcp, Some(devices), ip, port),
        [ip, port] => (Transport::Tcp, None, ip, port),
        _ => return None,
    };
    let server = SocketAddr::new(ip.parse().ok()?, port.parse().ok()?);
    let mut rule = Rule::closed(transport, server);
    if let Some(devices) = devices {
        rule.devices = parse_network(devices).ok()?;
    }
    Some(rule)
}

/// Runs a script that must succeed.
pub(super) fn run(script: &str) -> Result<(), Failure> {
    let output = shell(script)?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(not_loaded(errors.lines().next().unwrap_or_default()));
    }
    Ok(())
}

/// Runs a script for `nft -f`, which is one transaction.
pub(super) fn run_nft(script: &str) -> Result<(), Failure> {
    run(&format!("nft -f - <<'END'\n{script}END\n"))
}

/// The objects that `nft list` prints. `None` if it fails.
pub(super) fn list_json(what: &str) -> Option<Vec<Value>> {
    let output = shell(&format!("nft -j list {what}\n")).ok()?;
    let mut listing: Value = serde_json::from_slice(&output.stdout).ok()?;
    listing
        .get_mut("nftables")?
        .as_array_mut()
        .map(std::mem::take)
}

pub(super) fn shell(script: &str) -> Result<Output, Failure> {
    let run = || -> io::Result<Output> {
        let mut shell = Command::new("/bin/sh");
        shell.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = shell.stderr(Stdio::piped()).spawn()?;
        // The shell reads a group whole before it runs it, so no full pipe blocks both processes.
        let group = format!("{{\n{script}}}\n");
        let written = shell
            .stdin
            .take()
            .map(|mut input| input.write_all(group.as_bytes()));
        let output = shell.wait_with_output();
        written.transpose().and(output)
    };
    run().map_err(|error| not_loaded(&error.to_string()))
}

pub(super) fn not_loaded(why: &str) -> Failure {
    let sentence = format!(
        "cannot load the firewall rules ({why}); run this as root, with nftables and iproute2 \
         installed"
    );
    Failure::new(Reason::NOT_APPLIED, sentence)
}

const REPETITIONS_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_between_a_load_and_its_listing_is_not_expected_later() {
        for (former, listings) in [
            (Some("whole"), vec!["whole"]),
            (Some("whole"), vec!["changed", "whole", "whole"]),
            (None, vec!["whole", "changed", "whole", "whole"]),
        ] {
            let mut listings = listings.into_iter();
            let expected = load_until_repeated(former.as_ref(), || Ok(listings.next().unwrap()));
            assert_eq!((expected.ok(), listings.next()), (Some("whole"), None));
        }
    }

    #[test]
    fn elements_are_read_with_their_transport_and_those_for_fragments_are_no_rules() {
        for (element, expected) in [
            ("10.3.0.7|17", Some("0.0.0.0/0 to 10.3.0.7:17")),
            ("10.3.0.7|6|104", Some("0.0.0.0/0 to 10.3.0.7:104")),
            ("10.1.0.2|10.3.0.7|104", Some("10.1.0.2/32 to 10.3.0.7:104")),
            ("::/0|6|fd00::7", Some("::/0 to [fd00::7]:6 over udp")),
            ("fd00::7|17|6", Some("::/0 to [fd00::7]:6 over udp")),
            ("17|10.3.0.7", None),
            ("10.1.0.2|10.3.0.7", None),
        ] {
            let rule = edge_rule(element).map(|rule| rule.to_string());
            assert_eq!(rule.as_deref(), expected, "{element}");
        }
    }
}
