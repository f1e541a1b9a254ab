//! The addresses and certificates of devices, each logged when it is new.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Instant;

use collector_api::fact;
use collector_api::tls::CertificateUsage;
use collector_api::v1::{self, record::Event};
use common::ids::DeviceId;
use ring::digest::{SHA256, digest};
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

use super::events::{Events, bounded_text, fact};
use super::latest::Latest;
use super::limits::CONVERSATIONS_MAX;
use super::neighbours::Neighbours;
use super::observation::CertificateUse;

#[derive(Default)]
pub(super) struct Devices {
    addresses: HashMap<DeviceId, Latest<Address>>,
    certificates: HashMap<CertificateUse, Latest<v1::CertificateSeen>>,
}

#[derive(Hash, PartialEq)]
struct Address {
    ip: IpAddr,
    mac: Option<String>,
}

impl Devices {
    /// A flow of the device has this address.
    pub(super) fn set_address(
        &mut self,
        (device, ip): (&DeviceId, IpAddr),
        neighbours: &mut Neighbours,
        events: &mut Events,
    ) {
        let now = events.now;
        if self.addresses.len() >= CONVERSATIONS_MAX && !self.addresses.contains_key(device) {
            events.dropped += 1;
            return;
        }
        let latest = self.addresses.entry(device.clone()).or_default();
        let mac = match latest.get().filter(|known| known.ip == ip) {
            None => neighbours.current_mac(ip, now),
            // The kernel forgets neighbours that it has not used for a while.
            Some(known) => match neighbours.recent_mac(ip, now) {
                Some(mac) if known.mac.as_deref() != Some(mac) => Some(mac),
                Some(_) | None => return latest.touch(now),
            },
        };
        let mac = mac.map(str::to_owned);
        if let Some(address) = latest.set(Address { ip, mac }, now) {
            events.push(Some(device), now, address.event());
        }
    }

    pub(super) fn touch(&mut self, device: &DeviceId, at: Instant) {
        if let Some(address) = self.addresses.get_mut(device) {
            address.touch(at);
        }
    }

    pub(super) fn set_certificate(
        &mut self,
        used: CertificateUse,
        der: &[u8],
        events: &mut Events,
    ) {
        if self.certificates.len() >= CONVERSATIONS_MAX && !self.certificates.contains_key(&used) {
            events.dropped += 1;
            return;
        }
        let device = used.device.clone();
        let usage = used.usage;
        let latest = self.certificates.entry(used).or_default();
        let sha256 = hex::encode(digest(&SHA256, der));
        if latest.get().is_some_and(|known| known.sha256 == sha256) {
            return latest.touch(events.now);
        }
        let seen = describe(usage, sha256, der);
        if let Some(seen) = seen.and_then(|seen| latest.set(seen, events.now)) {
            events.push(Some(&device), events.now, Event::Certificate(seen.clone()));
        }
    }

    /// Logs what is due, or everything (`is_forced`), and forgets what is unused.
    pub(super) fn scan(&mut self, is_forced: bool, events: &mut Events) {
        let now = events.now;
        self.addresses.retain(|device, latest| {
            if let Some((address, at)) = latest.due(now, is_forced) {
                events.push(Some(device), at, address.event());
            }
            !latest.is_unused(now)
        });
        self.certificates.retain(|used, latest| {
            if let Some((seen, at)) = latest.due(now, is_forced) {
                events.push(Some(&used.device), at, Event::Certificate(seen.clone()));
            }
            !latest.is_unused(now)
        });
    }
}

impl Address {
    fn event(&self) -> Event {
        let mut facts = vec![fact(fact::ADDRESS, self.ip.to_string())];
        facts.extend(self.mac.as_deref().map(|mac| fact(fact::MAC, mac)));
        Event::Facts(v1::FactsSeen { facts })
    }
}

/// Ward's own certificates are named by their URI, others by their subject if they have one.
fn describe(usage: CertificateUsage, sha256: String, der: &[u8]) -> Option<v1::CertificateSeen> {
    let (_, parsed) = X509Certificate::from_der(der).ok()?;
    let names = parsed.subject_alternative_name().ok().flatten();
    let mut names = names.iter().flat_map(|names| &names.value.general_names);
    let name = names.find_map(|name| {
        let (GeneralName::URI(name) | GeneralName::DNSName(name)) = name else {
            return None;
        };
        Some(*name)
    });
    let subject = parsed.subject().to_string();
    let name = name.filter(|_| usage == CertificateUsage::Tunnel || subject.is_empty());
    let not_after_s = u64::try_from(parsed.validity().not_after.timestamp());
    Some(v1::CertificateSeen {
        usage: usage.to_string(),
        subject: bounded_text(name.unwrap_or(&subject)),
        sha256,
        not_after_ms: not_after_s.unwrap_or(0).saturating_mul(1_000),
    })
}
