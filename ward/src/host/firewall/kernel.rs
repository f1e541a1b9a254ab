//! Reads and replaces a gateway's rules in the kernel, with the host's `nft` and `ip`.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::process::{Command, Output, Stdio};

use common::ids::GatewayId;
use common::networks::parse_network;
use gateway_proxy::config::Inline;
use gateway_proxy::firewall::{Rule, RuleSet, Transport};
use serde_json::Value;

use super::{bridge, script};
use crate::error::{Failure, Reason};

/// Whose rules they are.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) id: GatewayId,
    /// Of a box.
    pub(super) inline: Option<Inline>,
}

impl Owner {
    /// The script that replaces its rules by these.
    pub(super) fn script(&self, rules: &RuleSet) -> String {
        match &self.inline {
            Some(inline) => bridge::script(&self.id, inline, rules),
            None => script::script(&self.id, rules),
        }
    }

    fn check_script(&self, rules: &RuleSet) -> String {
        let own = self.inline.as_ref();
        let own = own.map(|inline| bridge::check_script(&self.id, inline, rules));
        script::check_script(&self.id, rules, &own.unwrap_or_default())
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

    /// Whether it is of a box that passes no plain text even without its tables.
    pub(super) fn has_backstop(&self) -> bool {
        self.table.lines().any(|line| line == bridge::HAS_BACKSTOP)
    }

    fn has(&self, rules: &RuleSet) -> bool {
        let listed = self.edge_rules();
        let has_marks = self.table.contains("mark set");
        let is_listed = |rule: Rule| has_marks && (rule.server.is_none() || listed.covers(&rule));
        self.is_routed && rules.iter().all(is_listed)
    }
}

/// Replaces the table in one transaction, and reads it back.
pub(super) fn load(owner: &Owner, rules: &RuleSet) -> Result<Listing, Failure> {
    run(&owner.script(rules))?;
    let listing = Listing::read(owner, rules)?;
    if !listing.has(rules) {
        let sentence = "the firewall rules were removed as soon as they were loaded; check what \
                        else changes this host's packet filter";
        return Err(Failure::new(Reason::NOT_APPLIED, sentence));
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

fn not_loaded(why: &str) -> Failure {
    let sentence = format!(
        "cannot load the firewall rules ({why}); run this as root, with nftables and iproute2 \
         installed"
    );
    Failure::new(Reason::NOT_APPLIED, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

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
