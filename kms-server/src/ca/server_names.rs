//! The names by which TLS clients that know nothing of SPIFFE check a node's certificate: they look
//! for what they connect to (RFC 9525). The authority puts them into the certificates of nodes, and
//! a node renews a certificate that lacks one of them.

use std::net::IpAddr;

use net::identity::SpiffeId;
use rcgen::SanType;
use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;

use crate::config::HostPort;

/// The DNS names and addresses of one node, or of the KMIP listeners.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerNames {
    pub(super) dns: Vec<String>,
    pub(super) addresses: Vec<IpAddr>,
}

impl ServerNames {
    /// `node-N.<trust domain>`, and the host of the address that clients use, `host:port`. A node
    /// on a loopback address is `localhost` as well.
    #[must_use]
    pub fn of_node(id: &SpiffeId, api_address: &str) -> Self {
        let mut names = Self {
            dns: vec![format!("node-{}.{}", id.id(), id.trust_domain())],
            addresses: Vec::new(),
        };
        let address = api_address.parse::<HostPort>();
        let host = address.as_ref().map_or("", HostPort::host);
        match host.parse::<IpAddr>() {
            // Every address of the host, which is no name of it.
            Ok(address) if address.is_unspecified() => {}
            Ok(address) => {
                names.addresses.push(address);
                if address.is_loopback() {
                    names.dns.push("localhost".to_owned());
                }
            }
            Err(_) if is_dns_name(host) => names.dns.push(host.to_owned()),
            Err(_) => {}
        }
        names
    }

    /// `None` if one of the hosts is neither a DNS name nor an address.
    pub(crate) fn of_hosts(hosts: &[String]) -> Option<Self> {
        let mut names = Self::default();
        for host in hosts {
            match host.parse() {
                Ok(address) => names.addresses.push(address),
                Err(_) if is_dns_name(host) && host.len() <= DNS_NAME_BYTES_MAX => {
                    names.dns.push(host.to_ascii_lowercase());
                }
                Err(_) => return None,
            }
        }
        Some(names)
    }

    /// Whether they include all names of a certificate.
    pub(crate) fn include_those_of(&self, certificate: &[u8]) -> bool {
        net::tls::PinnedCertificate::read(&certificate.into())
            .and_then(|certificate| Self::of_hosts(&certificate.host_names))
            .is_some_and(|former| {
                former.dns.iter().all(|name| self.dns.contains(name))
                    && former
                        .addresses
                        .iter()
                        .all(|it| self.addresses.contains(it))
            })
    }

    /// Whether a certificate lacks one of them, or cannot be read.
    #[must_use]
    pub fn are_missing_in(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok((_, parsed)) = X509Certificate::from_der(certificate) else {
            return true;
        };
        let Ok(Some(names)) = parsed.subject_alternative_name() else {
            return true;
        };
        let has = |name: &GeneralName<'_>| names.value.general_names.contains(name);
        let has_dns = |name: &String| has(&GeneralName::DNSName(name));
        let has_address = |address: &IpAddr| match address {
            IpAddr::V4(address) => has(&GeneralName::IPAddress(&address.octets())),
            IpAddr::V6(address) => has(&GeneralName::IPAddress(&address.octets())),
        };
        !(self.dns.iter().all(has_dns) && self.addresses.iter().all(has_address))
    }

    /// The names in their certificate form. A name that is not valid there is left out.
    pub(super) fn alternative_names(&self) -> impl Iterator<Item = SanType> {
        let dns = self.dns.iter().filter_map(|name| {
            let name = name.as_str().try_into().ok()?;
            Some(SanType::DnsName(name))
        });
        dns.chain(self.addresses.iter().copied().map(SanType::IpAddress))
    }
}

/// Letters, digits, `-`, `_` and single dots.
fn is_dns_name(host: &str) -> bool {
    let of_name = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let mut labels = host.split('.');
    labels.all(|label| !label.is_empty() && label.bytes().all(of_name))
}

const DNS_NAME_BYTES_MAX: usize = 253;

#[cfg(test)]
mod tests {
    use net::identity::Role;

    use super::*;

    fn check(api_address: &str, dns: &[&str], addresses: &[&str]) {
        let id = SpiffeId::new("hospital.test", Role::Node, "3").unwrap();
        let names = ServerNames::of_node(&id, api_address);
        let expected: Vec<IpAddr> = addresses.iter().map(|it| it.parse().unwrap()).collect();
        assert_eq!(names.dns[0], "node-3.hospital.test");
        assert_eq!(names.dns[1..], *dns, "{api_address}");
        assert_eq!(names.addresses, expected, "{api_address}");
    }

    #[test]
    fn a_certificate_has_the_name_or_address_that_clients_use() {
        check("kms-3.hospital.test:7000", &["kms-3.hospital.test"], &[]);
        check("10.1.2.3:7000", &[], &["10.1.2.3"]);
        check("[fd00::3]:7000", &[], &["fd00::3"]);
        check("127.0.0.1:7000", &["localhost"], &["127.0.0.1"]);
        check("[::1]:0", &["localhost"], &["::1"]);
    }

    #[test]
    fn addresses_without_a_host_are_left_out() {
        for address in ["0.0.0.0:7000", "[::]:7000", "", "a..b:7000", "a*b:7000"] {
            check(address, &[], &[]);
        }
    }
}
