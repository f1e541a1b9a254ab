//! Networks of addresses, as `from` writes them: who may connect, and to which route a connection
//! belongs.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::error::Error;

/// Where connections may come from: everywhere, unless networks are named.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedSources(Vec<IpNet>);

/// Reads one address, or a network by its first address.
///
/// # Errors
/// What to write instead.
pub fn parse_network(text: &str) -> Result<IpNet, Error> {
    let malformed =
        || Error::invalid("write an address or a network, such as 10.20.0.7 or 10.20.0.0/24");
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, Some(prefix)),
        None => (text, None),
    };
    let address: IpAddr = address.parse().map_err(|_| malformed())?;
    let width = if address.is_ipv4() { 32 } else { 128 };
    let prefix = prefix
        .map_or(Ok(width), str::parse)
        .map_err(|_| malformed())?;
    let network = IpNet::new(address, prefix)
        .map_err(|_| Error::invalid(format!("{text} has more than {width} bits")))?;
    let first = network.network();
    if first != address {
        return Err(Error::invalid(format!(
            "{text} begins at {first}: write {first}/{prefix} for that whole network, or \
             {address} for one host"
        )));
    }
    Ok(network)
}

/// The address, if the text names one and no larger network.
pub fn single_address(text: &str) -> Option<IpAddr> {
    let network = parse_network(text).ok()?;
    (network.prefix_len() == network.max_prefix_len()).then(|| network.addr())
}

impl AllowedSources {
    /// Whether a connection may come from this address.
    pub fn contains(&self, ip: IpAddr) -> bool {
        self.is_everywhere() || self.lists(ip)
    }

    /// Whether the address is in one that is named.
    pub fn lists(&self, ip: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(&ip))
    }

    /// Whether none are named.
    pub fn is_everywhere(&self) -> bool {
        self.0.is_empty()
    }

    /// Why no connection can come from a network that is named, and what to write; one text for
    /// each such network. `listen` is the address that they would connect to directly.
    pub fn unmatchable(&self, listen: Option<IpAddr>) -> Vec<String> {
        let problems = self
            .iter()
            .filter_map(|network| unmatchable(network, listen));
        problems.collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = &IpNet> {
        self.0.iter()
    }
}

impl FromIterator<IpNet> for AllowedSources {
    fn from_iter<I: IntoIterator<Item = IpNet>>(networks: I) -> Self {
        Self(networks.into_iter().collect())
    }
}

fn unmatchable(network: &IpNet, listen: Option<IpAddr>) -> Option<String> {
    let first = network.network();
    let prefix = network.prefix_len();
    let is_single = prefix == network.max_prefix_len();
    let written = |ip: IpAddr, prefix: u8| {
        if is_single {
            ip.to_string()
        } else {
            format!("{ip}/{prefix}")
        }
    };
    let is_no_host = (first.is_multicast() && network.broadcast().is_multicast())
        || (is_single && (first.is_unspecified() || first == IpAddr::from([255_u8; 4])));
    let mask = Some(first).filter(|ip| is_single && ip.to_string().starts_with("255."));
    let mask_prefix = mask.and_then(|mask| ipnet::ip_mask_to_prefix(mask).ok());
    // A service manager's listener on every address may take both families.
    let listen = listen.filter(|ip| ip.is_ipv4() || !ip.is_unspecified());
    let remedy = if first != first.to_canonical() {
        let meant = written(first.to_canonical(), prefix.saturating_sub(96));
        format!("it is an address of IPv4; write it as {meant}")
    } else if is_no_host {
        "no host has this address; write the one that it connects from".to_owned()
    } else if let Some(prefix) = mask_prefix {
        format!("it is a netmask; write /{prefix} after the address of the network")
    } else {
        let listen = listen.filter(|ip| ip.to_canonical().is_ipv4() != first.is_ipv4())?;
        format!("it cannot connect to {listen}; write both in IPv4, or both in IPv6")
    };
    Some(format!(
        "{} never matches: {remedy}",
        written(first, prefix)
    ))
}

/// Finds two networks with an address in common, with what belongs to each.
pub fn in_common<T: Copy>(mut networks: Vec<(IpNet, T)>) -> Option<[(IpNet, T); 2]> {
    networks.sort_by_key(|(network, _)| *network);
    // What is part of a network begins behind it, and before whatever is not.
    let pair = networks
        .windows(2)
        .find(|pair| pair[0].0.contains(&pair[1].0.network()))?;
    Some([pair[0], pair[1]])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(text: &str) -> IpNet {
        parse_network(text).unwrap()
    }

    #[test]
    fn a_network_has_its_addresses_and_no_others() {
        for (text, inside, outside) in [
            ("10.20.0.7", "10.20.0.7", "10.20.0.8"),
            ("10.20.0.0/24", "10.20.0.255", "10.20.1.0"),
            ("10.20.0.128/25", "10.20.0.128", "10.20.0.127"),
            ("0.0.0.0/0", "203.0.113.9", "::1"),
            ("2001:db8::/32", "2001:db8:ffff::1", "2001:db9::"),
            ("::/0", "::ffff:1", "10.0.0.1"),
            ("::1", "::1", "0.0.0.1"),
        ] {
            let network = network(text);
            assert!(
                network.contains(&inside.parse::<IpAddr>().unwrap()),
                "{text} {inside}"
            );
            assert!(
                !network.contains(&outside.parse::<IpAddr>().unwrap()),
                "{text} {outside}"
            );
        }
    }

    #[test]
    fn invalid_networks_are_refused_with_what_to_write() {
        for (text, remedy) in [
            ("", "write an address"),
            ("mon-1", "write an address"),
            ("10.20.0", "write an address"),
            ("10.20.0.0/", "write an address"),
            ("10.20.0.0/-1", "write an address"),
            ("10.20.0.0/24/24", "write an address"),
            ("10.20.0.0/33", "more than 32 bits"),
            ("::/129", "more than 128 bits"),
            ("10.20.0.7/24", "write 10.20.0.0/24"),
            ("2001:db8::1/32", "write 2001:db8::/32"),
            ("1.2.3.4/0", "write 0.0.0.0/0"),
        ] {
            let refused = parse_network(text).unwrap_err().to_string();
            assert!(refused.contains(remedy), "{text:?}: {refused}");
        }
    }

    #[test]
    fn overlapping_networks_are_found_in_any_order() {
        for (networks, common) in [
            (["10.0.0.1", "10.0.0.1", "10.0.0.9"], true),
            (["10.0.0.0/8", "10.0.0.5", "10.0.0.7"], true),
            (["10.0.0.5", "10.0.0.7", "10.0.0.0/8"], true),
            (["10.0.0.0/24", "10.0.0.128/25", "9.0.0.0"], true),
            (["10.0.0.0/25", "10.0.0.128/25", "9.0.0.0"], false),
            (["::/0", "0.0.0.0/0", "::1"], true),
            (["::1", "0.0.0.0/0", "::2"], false),
        ] {
            let all = networks.map(|text| (network(text), ()));
            assert_eq!(in_common(all.into()).is_some(), common, "{networks:?}");
        }
    }

    #[test]
    fn a_source_that_never_matches_is_named_with_what_to_write() {
        for (text, listen, expected) in [
            ("::ffff:10.0.0.9", "10.0.0.1", "write it as 10.0.0.9"),
            ("::ffff:a00:0/120", "", "write it as 10.0.0.0/24"),
            ("2001:db8::9", "10.0.0.1", "both in IPv6"),
            ("::/0", "0.0.0.0", "both in IPv6"),
            ("10.0.0.9", "2001:db8::1", "both in IPv6"),
            ("0.0.0.0", "", "connects from"),
            ("255.255.255.255", "", "connects from"),
            ("ff02::/16", "", "connects from"),
            (
                "255.255.255.0",
                "",
                "write /24 after the address of the network",
            ),
            ("0.0.0.0/0", "10.0.0.1", ""),
            ("10.0.0.9", "::", ""),
            ("2001:db8::9", "", ""),
        ] {
            let problem = unmatchable(&network(text), listen.parse().ok()).unwrap_or_default();
            assert!(problem.ends_with(expected), "{text}: {problem}");
            assert_eq!(problem.is_empty(), expected.is_empty(), "{text}: {problem}");
        }
    }
}
