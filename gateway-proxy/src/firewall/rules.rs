//! Which packets the kernel delivers to a gateway although they are addressed to another host.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// At an edge, what devices send to one server. At a core, what servers answer to devices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(into = "String", try_from = "String")]
pub struct Rule {
    /// `None` at a core.
    pub server: Option<SocketAddr>,
    pub devices: IpNet,
}

/// Rules of which none includes another: nft refuses those.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(from = "BTreeSet<Rule>")]
pub struct RuleSet(BTreeSet<Rule>);

impl Rule {
    /// For all connections to a server, from any address.
    #[must_use]
    pub fn closed(server: SocketAddr) -> Self {
        Self {
            server: Some(server),
            devices: IpNet::new_assert(server.ip(), 0).trunc(),
        }
    }

    fn includes(&self, other: &Self) -> bool {
        self.server == other.server && self.devices.contains(&other.devices)
    }
}

impl RuleSet {
    /// Whether one of them matches all packets that `rule` matches.
    #[must_use]
    pub fn covers(&self, rule: &Rule) -> bool {
        // A network sorts directly before its subnets.
        let before = self.0.range(..=*rule).next_back();
        before.is_some_and(|before| before.includes(rule))
    }

    /// By server and network.
    pub fn iter(&self) -> impl Iterator<Item = Rule> + Clone {
        self.0.iter().copied()
    }
}

impl From<BTreeSet<Rule>> for RuleSet {
    fn from(rules: BTreeSet<Rule>) -> Self {
        let mut rules = Vec::from_iter(rules);
        rules.dedup_by(|part, whole| whole.includes(part));
        Self(rules.into_iter().collect())
    }
}

impl FromIterator<Rule> for RuleSet {
    fn from_iter<I: IntoIterator<Item = Rule>>(rules: I) -> Self {
        BTreeSet::from_iter(rules).into()
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.server {
            Some(server) => write!(out, "{} to {server}", self.devices),
            None => write!(out, "{}", self.devices),
        }
    }
}

impl From<Rule> for String {
    fn from(rule: Rule) -> Self {
        rule.to_string()
    }
}

impl TryFrom<String> for Rule {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        const MALFORMED: &str = "a rule is `NETWORK` or `NETWORK to ADDRESS:PORT`";
        let (devices, server) = text.split_once(" to ").unzip();
        let devices: IpNet = devices.unwrap_or(&text).parse().map_err(|_| MALFORMED)?;
        Ok(Self {
            server: server.map(str::parse).transpose().map_err(|_| MALFORMED)?,
            devices: devices.trunc(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(text: &str) -> Rule {
        text.to_owned().try_into().unwrap()
    }

    #[test]
    fn a_rule_is_covered_by_a_network_that_includes_it_for_the_same_server() {
        let rules = ["10.1.0.0/24 to 10.3.0.7:104", "10.1.0.2/32 to 10.3.0.7:104"].map(rule);
        let closed = Rule::closed("10.3.0.8:104".parse().unwrap());
        let rules: RuleSet = rules.into_iter().chain([closed]).collect();
        assert_eq!(rules.iter().count(), 2);
        for (text, is_covered) in [
            ("10.1.0.9/32 to 10.3.0.7:104", true),
            ("10.1.0.0/24 to 10.3.0.7:104", true),
            ("10.9.0.9/32 to 10.3.0.8:104", true),
            ("10.1.0.0/23 to 10.3.0.7:104", false),
            ("10.1.1.0/32 to 10.3.0.7:104", false),
            ("10.1.0.9/32 to 10.3.0.7:105", false),
            ("10.1.0.9/32", false),
        ] {
            assert_eq!(rules.covers(&rule(text)), is_covered, "{text}");
        }
    }
}
