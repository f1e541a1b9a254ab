//! The devices of the generated hospital, and what is special about a few.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr};

use collector_api::fact;
use collector_api::v1::{ConversationId, Fact};
use common::time::{HOUR_MS, MINUTE_MS};
use kms_client::model::{Inventory, NewDevice};
use routes::Route;

use super::catalogue::{FIRST_MODELS, MODELS, Model, SERVICES, SHARES, Service};

/// What has happened to a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    Usual,
    /// It was first seen in the last days.
    New,
    /// It always sent, and stopped some hours ago.
    Silent,
    /// `ct-2`: it has got the address 10.3.0.88, and its route permits 10.3.0.80/29.
    Refused,
    /// Its first service is reached in plain text.
    Plaintext,
    /// It has got a new software version.
    Updated,
    /// It states the EUI-64 of the first device.
    Duplicate,
}

pub(super) struct Device {
    pub(super) index: usize,
    pub(super) id: String,
    pub(super) model: &'static Model,
    pub(super) case: Case,
    /// The index of its edge.
    pub(super) edge: usize,
    /// When it sends: from, and until.
    pub(super) period_ms: std::ops::Range<u64>,
}

/// The same devices for the same arguments.
pub(super) fn generate(count: usize, edges: usize, start_ms: u64, now_ms: u64) -> Vec<Device> {
    let shares = SHARES.iter().enumerate();
    let mix: Vec<_> = shares
        .flat_map(|(model, share)| vec![model; *share])
        .collect();
    let mut numbers = HashMap::<&str, usize>::new();
    let device = |index: usize| {
        let model = &MODELS[*FIRST_MODELS
            .get(index)
            .unwrap_or(&mix[index * 37 % mix.len()])];
        let number = *numbers
            .entry(model.prefix)
            .and_modify(|it| *it += 1)
            .or_insert(1);
        let case = case_of(index, model);
        let hours_ago = |hours: usize| now_ms.saturating_sub(hours as u64 * HOUR_MS).max(start_ms);
        Device {
            index,
            id: match model.prefix {
                "ct" => format!("ct-{number}"),
                prefix => format!("{prefix}-{number:04}"),
            },
            model,
            case,
            edge: index % edges,
            period_ms: match case {
                Case::New => hours_ago(2 + index / 10 % 120)..u64::MAX,
                Case::Silent => start_ms..hours_ago(5 + index / 10 % 16),
                Case::Refused => start_ms..now_ms - 45 * MINUTE_MS,
                Case::Usual | Case::Plaintext | Case::Updated | Case::Duplicate => {
                    start_ms..u64::MAX
                }
            },
        }
    };
    (0..count).map(device).collect()
}

fn case_of(index: usize, model: &Model) -> Case {
    let is_monitor = model.prefix == "mon";
    match index {
        2 => Case::Refused,
        _ if index % 499 == 3 && is_monitor => Case::Silent,
        _ if index % 211 == 8 => Case::New,
        _ if index % 997 == 6 => Case::Plaintext,
        _ if index % 101 == 5 && !model.stated.is_empty() => Case::Updated,
        100 if is_monitor => Case::Duplicate,
        _ => Case::Usual,
    }
}

/// The id of the edge with this index.
pub(super) fn edge_id(edge: usize) -> String {
    format!("edge-{}", edge + 1)
}

impl Device {
    /// Its services, the main one first.
    pub(super) fn services(&self) -> impl Iterator<Item = &'static Service> + use<> {
        self.model.services.iter().map(|index| &SERVICES[*index])
    }

    /// Its conversation with a service.
    pub(super) fn conversation(&self, service: &Service) -> Option<ConversationId> {
        Some(ConversationId {
            device_id: self.id.clone(),
            service: service.name.to_owned(),
            protocol: service.protocol.to_owned(),
            reverse: false,
        })
    }

    /// Whether it sends at a time.
    pub(super) fn is_active(&self, time_ms: u64) -> bool {
        self.period_ms.contains(&time_ms) && self.model.rhythm.is_active(time_ms / HOUR_MS)
    }

    /// The address that its route permits.
    pub(super) fn address(&self) -> String {
        match self.case {
            Case::Refused => "10.3.0.82".to_owned(),
            Case::Usual
            | Case::New
            | Case::Silent
            | Case::Plaintext
            | Case::Updated
            | Case::Duplicate => {
                let subnet = self.index / 200;
                let host = 10 + self.index % 200;
                format!("10.{}.{}.{host}", 4 + subnet / 256, subnet % 256)
            }
        }
    }

    pub(super) fn mac(&self) -> String {
        let bytes = (self.model.mac_prefix << 24 | (0x10_0000 + self.index as u64)).to_be_bytes();
        let parts: Vec<_> = bytes[2..]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        parts.join(":")
    }

    /// What people have typed of it: no model for a third of them, and nothing for new ones.
    pub(super) fn declared(&self) -> NewDevice {
        let model = self.model;
        let index = self.index;
        let unit = model.units[index / 7 % model.units.len()];
        let mut inventory = Inventory {
            location: format!("{unit}, room {}", 1 + index % 24),
            owner: "Clinical engineering".to_owned(),
            criticality: model.criticality.to_owned(),
            ..Inventory::default()
        };
        if index % 3 != 1 {
            inventory.vendor = model.vendor.to_owned();
            inventory.model = model.name.to_owned();
            inventory.serial = format!("SN{:07}", 4_100_000 + index * 13);
        }
        NewDevice {
            id: self.id.clone(),
            inventory: if self.case == Case::New {
                Inventory::default()
            } else {
                inventory
            },
            gateway: Some(edge_id(self.edge)),
            offline_allowance: None,
        }
    }

    /// Its route to the service at this position of [`Self::services`].
    pub(super) fn route(&self, position: usize) -> Option<Route> {
        let index = *self.model.services.get(position)?;
        let host = Ipv4Addr::new(10, 20, 0, 4 + self.edge as u8);
        let is_refused = self.case == Case::Refused;
        // It has listeners of its own, so that its refusals name it.
        let port = if is_refused { 11_112 } else { 2_575 } + index as u16;
        Some(Route {
            device: self.id.clone(),
            service: SERVICES[index].name.to_owned(),
            protocol: SERVICES[index].protocol.to_owned(),
            edge: edge_id(self.edge),
            listen: SocketAddr::from((host, port)),
            from: vec![if is_refused {
                "10.3.0.80/29".to_owned()
            } else {
                self.address()
            }],
            profile: None,
            allow: std::collections::BTreeMap::new(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        })
    }

    /// What it states of itself with one of its model's versions.
    pub(super) fn facts(&self, version: &str) -> Vec<Fact> {
        let model = self.model;
        let hardware = if self.case == Case::Duplicate {
            MODELS[0].mac_prefix << 40
        } else {
            model.mac_prefix << 40 | self.index as u64
        };
        let eui64 = format!("{:016X}", hardware | 0x9B << 24);
        let title = self.id.to_uppercase();
        let stated = match SERVICES[model.services[0]].protocol {
            "hl7" => vec![
                (fact::HL7_APPLICATION, model.stated),
                (fact::HL7_EUI64, &eui64),
                (fact::HL7_VERSION, "2.6"),
                (fact::HL7_SOFTWARE_VERSION, version),
            ],
            "dicom" => vec![
                (fact::DICOM_AE_TITLE, &*title),
                (fact::DICOM_CALLED_AE_TITLE, "PACS"),
                (fact::DICOM_IMPLEMENTATION_UID, model.stated),
                (fact::DICOM_IMPLEMENTATION_VERSION, version),
            ],
            "astm" => vec![
                (fact::ASTM_SENDER, model.stated),
                (fact::ASTM_SENDER_DETAIL, version),
            ],
            _ => vec![(fact::MQTT_VERSION, "3.1.1")],
        };
        let address = self.address();
        let mac = self.mac();
        let all = stated
            .into_iter()
            .chain([(fact::ADDRESS, &*address), (fact::MAC, &*mac)]);
        let fact = |(name, value): (&str, &str)| Fact {
            name: name.to_owned(),
            value: value.to_owned(),
        };
        all.map(fact).collect()
    }
}
