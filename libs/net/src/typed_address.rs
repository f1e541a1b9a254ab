//! Addresses that people type on a command line or into a table.

use std::net::{Ipv4Addr, Ipv6Addr};

use common::error::Error;

use crate::address::{AddressError, HostPort};

/// Parses `host:port`, and refuses typing errors that would otherwise show only when the address is
/// used. Settings files accept whatever the resolver may know.
pub fn parse(text: &str) -> Result<HostPort, Error> {
    let read = |text: &str| {
        text.parse()
            .map_err(|error: AddressError| Error::invalid(error.to_string()))
    };
    let address: HostPort = read(text)?;
    let host = address.host();
    if let Ok(ip) = host.parse::<Ipv6Addr>() {
        // One spelling of an address: it is a part of a service's name, which policies quote.
        return read(&format!("[{ip}]:{}", address.port()));
    }
    if host.parse::<Ipv4Addr>().is_ok() || is_host_name(host) {
        Ok(address)
    } else {
        Err(Error::invalid(format!(
            "`{host}` is neither an IP address nor a host name"
        )))
    }
}

fn is_host_name(host: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        (1..=LABEL_BYTES_MAX).contains(&label.len()) && label.chars().all(is_allowed)
    };
    let is_numeric = host.chars().all(|c| c.is_ascii_digit() || c == '.');
    !is_numeric && host.split('.').all(is_label)
}

/// RFC 1035, section 2.3.4.
const LABEL_BYTES_MAX: usize = 63;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_are_accepted_in_one_spelling() {
        for (text, expected) in [
            ("127.0.0.1:1", "127.0.0.1:1"),
            ("a-b.c_d:80", "a-b.c_d:80"),
            ("[0:0::1]:65535", "[::1]:65535"),
        ] {
            assert_eq!(parse(text).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn mistyped_hosts_are_refused() {
        for host in ["10.0.0.256", "10.0.1", "a..b", "a,b", "a=b", "*", "é"] {
            let refused = parse(&format!("{host}:80")).unwrap_err().to_string();
            assert!(refused.contains("neither an IP address"), "{refused}");
        }
    }
}
