//! Builds the STIX 2.1 bundle of a case. No I/O and no clock: the same facts have the same bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::finding::{ADVISORY, FindingState};
use common::error::Error;
use common::text::counted;
use common::time::{HOUR_MS, rfc3339_or_unknown};
use inventory::{Field, Row};
use serde::Serialize;
use serde_json::{Value, json};

use super::digest::sha256;
use super::guard::Guard;
use super::site::Site;
use crate::case::Case;

/// A label of the Traffic Light Protocol 2.0.
#[derive(Debug, Clone, Copy, Serialize, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Tlp {
    Clear,
    Green,
    Amber,
    #[strum(serialize = "amber+strict")]
    AmberStrict,
    Red,
}

/// What the operator has chosen.
#[derive(Debug, Clone, Serialize)]
pub struct Options {
    pub tlp: Tlp,
    pub sender: String,
    pub addresses: BTreeSet<IpAddr>,
    /// SHA-256 digests of files.
    pub digests: BTreeSet<[u8; 32]>,
}

/// All that a bundle is made of. Times are whole hours.
#[derive(Serialize)]
pub(super) struct Content<'a> {
    options: &'a Options,
    is_drill: bool,
    time_ms: u64,
    device_count: u64,
    /// Vendor, model and version as one text, with the number of such devices.
    products: BTreeMap<String, u64>,
    cves: BTreeSet<String>,
    sightings: BTreeMap<IpAddr, Sighting>,
}

#[derive(Serialize)]
struct Sighting {
    device_count: usize,
    first_ms: u64,
    last_ms: u64,
}

impl<'a> Content<'a> {
    pub(super) fn new(
        site: &Site,
        guard: &mut Guard,
        case: &Case,
        options: &'a Options,
    ) -> Result<Self, Error> {
        let people = case.entries.iter().map(|entry| &entry.author);
        for name in people.chain(case.roles.values()).chain(case.devices.keys()) {
            guard.add(name);
        }
        if let Some(address) = options.addresses.iter().find(|it| guard.is_inner(**it)) {
            return Err(Error::invalid(format!(
                "{address} is private, local or an address of this hospital, and is never shared"
            )));
        }
        if !guard.permits_sender(&options.sender) {
            return Err(Error::invalid(
                "--name contains a device id or an address of this hospital; leave that out",
            ));
        }
        let rows = case.devices.keys().filter_map(|id| site.snapshot.row(id));
        let rows: Vec<&Row> = rows.collect();
        let mut products = BTreeMap::<String, u64>::new();
        for product in rows.iter().filter_map(|row| product(guard, row)) {
            *products.entry(product).or_default() += 1;
        }
        let addresses = options.addresses.iter();
        let sightings = addresses.filter_map(|it| Some((*it, sighting(site, &rows, *it)?)));
        let sightings: BTreeMap<_, _> = sightings.collect();
        let times = sightings.values().map(|it| it.last_ms);
        let content = Self {
            options,
            is_drill: case.is_drill,
            time_ms: times.fold(hour(case.opened_ms), u64::max),
            device_count: case.devices.len() as u64,
            products,
            cves: cves(site, case),
            sightings,
        };
        let has_indicator = !options.addresses.is_empty() || !options.digests.is_empty();
        if !has_indicator && content.cves.is_empty() && content.products.is_empty() {
            return Err(Error::invalid(
                "the case has no CVE and no model that may be shared; add --address or --sha256",
            ));
        }
        Ok(content)
    }

    /// `salt` is known only inside the hospital, so an id cannot confirm a guess of the case.
    pub(super) fn bundle(&self, salt: &str) -> Value {
        let seed = sha256(json!([salt, self]).to_string().as_bytes());
        let id = |kind: &str, key: &str| stix_id(kind, &format!("{seed} {key}"));
        let marking = self.options.tlp.marking();
        let sender = id("identity", "");
        let time = rfc3339_or_unknown(self.time_ms);
        let object = |kind: &str, key: &str, mut fields: Value| {
            fields["type"] = json!(kind);
            fields["spec_version"] = json!("2.1");
            fields["id"] = json!(id(kind, key));
            fields["created"] = json!(time);
            fields["modified"] = json!(time);
            fields["created_by_ref"] = json!(sender);
            fields["object_marking_refs"] = json!([marking["id"]]);
            fields
        };
        let identity = json!({"name": self.options.sender, "identity_class": "organization",
            "sectors": ["healthcare"]});
        let mut objects = vec![object("identity", "", identity)];
        let addresses = self.options.addresses.iter().map(|address| {
            let version = if address.is_ipv4() { 4 } else { 6 };
            (format!("ipv{version}-addr:value"), address.to_string())
        });
        let digests = self.options.digests.iter();
        let digests = digests.map(|it| ("file:hashes.'SHA-256'".to_owned(), hex::encode(it)));
        for (path, value) in addresses.chain(digests) {
            let fields = json!({"name": value, "description": self.name(), "valid_from": time,
                "indicator_types": ["malicious-activity"], "pattern_type": "stix",
                "pattern": format!("[{path} = '{value}']")});
            objects.push(object("indicator", &value, fields));
        }
        for (address, seen) in &self.sightings {
            let address = address.to_string();
            let fields = json!({"sighting_of_ref": id("indicator", &address),
                "where_sighted_refs": [sender], "count": seen.device_count,
                "first_seen": rfc3339_or_unknown(seen.first_ms),
                "last_seen": rfc3339_or_unknown(seen.last_ms)});
            objects.push(object("sighting", &address, fields));
        }
        for cve in &self.cves {
            let fields = json!({"name": cve,
                "external_references": [{"source_name": "cve", "external_id": cve}]});
            objects.push(object("vulnerability", cve, fields));
        }
        let ids: Vec<Value> = objects.iter().map(|it| it["id"].clone()).collect();
        let report = json!({"name": self.name(), "description": self.description(),
            "report_types": ["threat-report"], "published": time, "object_refs": ids});
        objects.push(object("report", "", report));
        objects.insert(0, marking.clone());
        json!({"type": "bundle", "id": id("bundle", ""), "objects": objects})
    }

    fn name(&self) -> &'static str {
        if self.is_drill {
            return "A drill, not a real incident";
        }
        "An incident with medical devices"
    }

    fn description(&self) -> String {
        let mut text = format!("It concerns {}.", counted(self.device_count, "device"));
        for (product, count) in &self.products {
            text += &format!(" {product}: {count}.");
        }
        text
    }
}

impl Tlp {
    /// The marking as OASIS has defined it.
    fn marking(self) -> Value {
        let uuid = match self {
            Self::Clear => "94868c89-83c2-464b-929b-a1a8aa3c8487",
            Self::Green => "bab4a63c-aed9-4cf5-a766-dfca5abac2bb",
            Self::Amber => "55d920b0-5e8b-4f79-9ee9-91f868d9b421",
            Self::AmberStrict => "939a9414-2ddd-4d32-a0cd-375ea402b003",
            Self::Red => "e828b379-4e03-4974-9ac4-e53a884c97c1",
        };
        let label: &str = self.into();
        json!({"type": "marking-definition", "spec_version": "2.1",
            "id": format!("marking-definition--{uuid}"), "created": "2022-10-01T00:00:00.000Z",
            "name": format!("TLP:{}", label.to_uppercase()),
            "extensions": {"extension-definition--60a3c5c5-0d10-413e-aab3-9e08dde9e88d":
                {"extension_type": "property-extension", "tlp_2_0": label}}})
    }
}

/// Such as `Acme P3, version 4.1`; `None` without a model that may leave.
fn product(guard: &mut Guard, row: &Row) -> Option<String> {
    let class = row.class.clone().unwrap_or_default();
    let mut value = |field: Field, of_class: &str| {
        let all = [row.declared.get(field), of_class, row.observed_value(field)];
        let first = all.into_iter().find(|text| !text.is_empty())?;
        guard.text(field.spaced_name(), first)
    };
    let vendor = value(Field::Vendor, &class.vendor).unwrap_or_default();
    let version = value(Field::SoftwareVersion, "");
    let make = inventory::phrases::make(&vendor, &value(Field::Model, &class.name)?);
    Some(match version {
        Some(version) => format!("{make}, version {version}"),
        None => make,
    })
}

/// The contacts of these devices with an address, as imported logs and gateways have them.
fn sighting(site: &Site, rows: &[&Row], address: IpAddr) -> Option<Sighting> {
    let is_address = |text: &str| {
        let with_port = text.parse::<SocketAddr>().map(|peer| peer.ip());
        with_port.or_else(|_| text.parse::<IpAddr>()) == Ok(address)
    };
    let mut times = BTreeSet::new();
    let mut devices = BTreeSet::new();
    for row in rows {
        let peers = row.hosts.iter().flat_map(|host| &host.peers);
        let peers = peers.map(|it| (&it.address, it.first_seen_ms, it.last_seen_ms));
        let alerts = row.hosts.iter().flat_map(|host| &host.alerts);
        // Only the first entry of an alert is known to have this peer.
        let alerts = alerts.map(|it| (&it.peer, it.first_seen_ms, it.first_seen_ms));
        for (peer, first_ms, last_ms) in peers.chain(alerts) {
            if is_address(peer) && first_ms != 0 {
                times.extend([hour(first_ms), hour(last_ms)]);
                devices.insert(&row.id);
            }
        }
        // A finding outlasts a destination that later ones have displaced.
        for contact in site.contacts.iter().filter(|it| it.device_id == row.id) {
            let evidence = contact.evidence.as_ref();
            let is_named = evidence.is_some_and(|evidence| is_address(&evidence.peer_address));
            if is_named && contact.since_ms != 0 && devices.insert(&row.id) {
                times.insert(hour(contact.since_ms));
            }
        }
    }
    Some(Sighting {
        device_count: devices.len(),
        first_ms: *times.first()?,
        last_ms: *times.last()?,
    })
}

/// Those of the case's findings that affect its devices.
fn cves(site: &Site, case: &Case) -> BTreeSet<String> {
    let findings = site.findings.iter().filter(|finding| {
        let mut own = case.findings.iter();
        finding.rule == ADVISORY
            && own.any(|it| it.rule == ADVISORY && it.subject == finding.subject)
    });
    let all = findings.flat_map(|finding| &finding.occurrences);
    let own = all.filter(|it| case.devices.contains_key(&it.device_id));
    let affected = own.filter(|it| !it.is(FindingState::NotAffected));
    let ids = affected.flat_map(|it| &it.vulnerability_ids);
    ids.filter(|id| id.starts_with("CVE-")).cloned().collect()
}

fn hour(time_ms: u64) -> u64 {
    time_ms - time_ms % HOUR_MS
}

/// STIX demands the form of a random UUID.
fn stix_id(kind: &str, key: &str) -> String {
    let hex = sha256(format!("{kind} {key}").as_bytes());
    let groups = [
        &hex[..8],
        &hex[8..12],
        &hex[12..15],
        &hex[15..18],
        &hex[18..30],
    ];
    let [first, second, third, fourth, fifth] = groups;
    format!("{kind}--{first}-{second}-4{third}-8{fourth}-{fifth}")
}
