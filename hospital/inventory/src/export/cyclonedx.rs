//! The device list as a CycloneDX 1.6 bill of materials.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::time;
use crate::field::Field;
use crate::row::Row;

/// The devices in service among `rows` as components, and the services that they depend on.
/// `name`, `manufacturer` and `version` are what people declared; what was observed is in the
/// properties `ward:observed:*`. `random` becomes the serial number.
#[must_use]
pub fn cyclonedx(rows: &[&Row], now_ms: u64, random: [u8; 16]) -> Value {
    let rows: Vec<_> = rows.iter().filter(|row| row.is_in_service()).collect();
    let service_ref = |name: &&str| format!("service:{name}");
    let dependencies = rows.iter().map(|row| {
        let services: Vec<_> = services(row).iter().map(service_ref).collect();
        json!({"ref": format!("device:{}", row.id), "dependsOn": services})
    });
    let all: BTreeSet<_> = rows.iter().flat_map(|row| services(row)).collect();
    let all = all.iter();
    let all = all.map(|name| json!({"bom-ref": service_ref(name), "name": name}));
    let tool = json!({"type": "application", "name": "ward", "version": common::version::VERSION});
    json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "serialNumber": format!("urn:uuid:{}", uuid(random)),
        "version": 1,
        "metadata": {
            "timestamp": time(now_ms),
            "lifecycles": [{"phase": "operations"}],
            "tools": {"components": [tool]},
        },
        "components": rows.iter().map(|row| component(row)).collect::<Vec<_>>(),
        "services": all.collect::<Vec<_>>(),
        "dependencies": dependencies.collect::<Vec<_>>(),
    })
}

fn services(row: &Row) -> BTreeSet<&str> {
    let through = row.peers.iter().filter(|peer| peer.conversation.is_some());
    let routed = row.routes.iter().map(|route| &*route.service);
    through.map(|peer| &*peer.name).chain(routed).collect()
}

fn component(row: &Row) -> Value {
    let [vendor, model] = row.declared_make();
    let mut component = json!({
        "type": "device",
        "bom-ref": format!("device:{}", row.id),
        "name": if model.is_empty() { &row.id } else { model },
        "properties": properties(row),
    });
    if !vendor.is_empty() {
        component["manufacturer"] = json!({"name": vendor});
    }
    let version = row.declared.get(Field::SoftwareVersion);
    if !version.is_empty() {
        component["version"] = json!(version);
    }
    component
}

fn properties(row: &Row) -> Vec<Value> {
    let declared = |it| row.declared.get(it);
    let observed = |it| row.observed_value(it);
    let last_seen = time(row.last_seen_ms);
    let all = [
        ("ward:device", &*row.id),
        ("cdx:device:serialNumber", declared(Field::Serial)),
        ("cdx:device:macAddress", declared(Field::Mac)),
        ("ward:asset_number", declared(Field::AssetNumber)),
        ("ward:kind", &row.kind),
        ("ward:location", &row.place),
        ("ward:criticality", &row.criticality),
        ("ward:state", row.exported_state().label()),
        ("ward:protected", row.protected),
        ("ward:observed:vendor", observed(Field::Vendor)),
        ("ward:observed:model", observed(Field::Model)),
        ("ward:observed:version", observed(Field::SoftwareVersion)),
        ("ward:observed:serial", observed(Field::Serial)),
        ("ward:observed:mac", observed(Field::Mac)),
        ("ward:observed:address", &row.address),
        ("ward:observed:fingerprint", row.fingerprint()),
        ("ward:observed:last_seen", &last_seen),
    ];
    let known = all.iter().filter(|(_, value)| !value.is_empty());
    let known = known.map(|(name, value)| json!({"name": name, "value": value}));
    known.collect()
}

/// A UUID of version 4 (RFC 9562).
fn uuid(mut bytes: [u8; 16]) -> String {
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let groups = [0..4, 4..6, 6..8, 8..10, 10..16];
    groups.map(|group| hex::encode(&bytes[group])).join("-")
}
