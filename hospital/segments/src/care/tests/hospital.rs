//! A hospital that stores what the guard accepts. Its segment `icu` is 10.3.0.0/24.

use std::borrow::Cow;
use std::net::IpAddr;

use inventory::testing::{NOW_MS, Site};
use kms_client::documents::{Segment, SegmentEntry};
use kms_client::model::{
    ContainLevel, Containment, Device, ReverseRoute, Route, RouteChanges, Service,
};

use crate::care::change::{Change, Declarations};
use crate::care::loss::{Cause, Loss};
use crate::care::losses::present_losses;
use crate::care::orders::{Request, decide};
use crate::care::review::review;
use crate::care::sightings::Sightings;
use crate::entry::{Direction, Transport};
use crate::plan::Plan;
use crate::rules::Connection;

pub(super) struct Hospital {
    pub(super) declarations: Declarations<'static>,
    pub(super) sightings: Sightings,
    /// Of the last change.
    pub(super) warnings: Vec<String>,
}

/// What a refused change would have cut off.
pub(super) type Outcome = Result<(), Vec<Loss>>;

impl Hospital {
    pub(super) fn new() -> Self {
        let mut hospital = Self {
            declarations: Declarations::default(),
            sightings: Sightings {
                now_ms: NOW_MS,
                is_observed: true,
                ..Sightings::default()
            },
            warnings: Vec::new(),
        };

        hospital
            .edit_segment(|segment| segment.networks = vec!["10.3.0.0/24".into()])
            .unwrap();
        hospital
    }

    pub(super) fn change(&mut self, change: Change<'_>) -> Outcome {
        let review = review(&self.declarations, change, &self.sightings).unwrap();
        let lifts_order = !review.lifted.is_empty() && matches!(change, Change::Segment { .. });
        if !review.losses.is_empty() || review.opened_port.is_some() || lifts_order {
            return Err(review.losses);
        }

        // The cluster gives what it stores its time.
        self.sightings.now_ms += 1;
        let mut declared = self.declarations.after(change).declared.into_owned();
        let forward = declared.routes.iter_mut().map(|(_, status)| status);
        let reverse = declared.reverse_routes.iter_mut().map(|it| &mut it.status);
        for status in forward.chain(reverse) {
            status.changed_ms = status.changed_ms.min(self.sightings.now_ms);
        }

        self.declarations = Declarations {
            declared: Cow::Owned(declared),
            documents: review.documents,
        };
        self.warnings = review.warnings;
        Ok(())
    }

    pub(super) fn add(&mut self, id: &str, from: &str, criticality: &str) {
        self.put_route(route(id, from)).unwrap();
        self.declare(id, criticality).unwrap();
    }

    pub(super) fn put_route(&mut self, route: Route) -> Outcome {
        self.change(Change::Routes(&RouteChanges {
            routes: vec![route],
            ..RouteChanges::default()
        }))
    }

    pub(super) fn remove_route(&mut self, id: &str) -> Outcome {
        self.change(Change::Routes(&RouteChanges {
            remove: vec![route(id, "any").name()],
            ..RouteChanges::default()
        }))
    }

    /// Adds or changes the service `lab`.
    pub(super) fn put_service(&mut self, upstream: &str) -> Outcome {
        self.change(Change::Routes(&RouteChanges {
            services: vec![Service::new("lab", "hl7", upstream)],
            ..RouteChanges::default()
        }))
    }

    pub(super) fn declare(&mut self, id: &str, criticality: &str) -> Outcome {
        self.change(Change::Criticality(&[(id, criticality)].into()))
    }

    pub(super) fn edit_segment(&mut self, edit: impl FnOnce(&mut Segment)) -> Outcome {
        let stored = self.declarations.documents.segments.get("icu");
        let mut segment = stored
            .map(|stored| stored.value.clone())
            .unwrap_or_default();

        edit(&mut segment);
        self.change(Change::Segment {
            name: "icu",
            segment: &segment,
        })
    }

    pub(super) fn enforce(&mut self, included: &[&str]) -> Outcome {
        self.edit_segment(|segment| {
            segment.enforced_ms = 1;
            segment.included.extend(owned(included));
            segment.postponed.clear();
        })
    }

    /// Permits the alarms of these devices, or of all.
    pub(super) fn allow(&mut self, devices: &[&str]) -> Outcome {
        self.edit_segment(|segment| {
            segment.entries.push(SegmentEntry {
                number: segment.entries.last().map_or(1, |last| last.number + 1),
                direction: "out".into(),
                transport: "tcp".into(),
                peer: STATION.into(),
                ports: vec![ALARM_PORT.to_string()],
                devices: owned(devices),
                ..SegmentEntry::default()
            });
        })
    }

    /// Ends the newest entry.
    pub(super) fn disallow(&mut self) -> Outcome {
        self.edit_segment(|segment| drop(segment.entries.pop()))
    }

    /// A restriction leaves the services `lab` and `images` open.
    pub(super) fn order(&mut self, id: &str, level: ContainLevel, included: &[&str]) {
        let included = owned(included);
        let request = Request {
            ids: &owned(&[id]),
            level,
            included: &included,
        };
        let decision = decide(&self.declarations, request, &self.sightings).unwrap();

        let Declarations {
            declared,
            documents,
        } = &mut self.declarations;
        let device = declared
            .to_mut()
            .devices
            .iter_mut()
            .find(|device| device.id == id)
            .unwrap();

        self.sightings.now_ms += 1;
        device.containment = Containment {
            level,
            services: owned(&["lab", "images"]),
            ordered_ms: self.sightings.now_ms,
            epoch: device.containment.epoch + 1,
            ..Containment::default()
        };

        if level >= ContainLevel::Restrict {
            let document = decision.document(device, &included);
            documents.orders.entry(id.to_owned()).or_default().value = document;
        }
    }

    pub(super) fn see(&mut self, id: &str, host: u8) {
        self.sightings
            .addresses
            .insert(id.to_owned(), [address(host)].into());
    }

    pub(super) fn device(&self, id: &str) -> &Device {
        self.declarations
            .declared
            .devices
            .iter()
            .find(|device| device.id == id)
            .unwrap()
    }

    pub(super) fn plan(&self) -> Plan {
        self.declarations.plan().unwrap()
    }

    pub(super) fn sends_alarms(&self, host: u8) -> bool {
        self.passes(alarms(host))
    }

    pub(super) fn passes(&self, connection: Connection) -> bool {
        self.plan().passes(&connection, NOW_MS)
    }

    /// The devices that the finding `cut-off` would name.
    pub(super) fn cut_off(&self) -> Vec<String> {
        let plan = self.plan();
        let devices = self.declarations.protected(&plan, &self.sightings);

        let losses = present_losses(&plan, &devices, &self.sightings);
        losses.into_iter().map(|loss| loss.device).collect()
    }
}

/// To the service `lab`, at an edge outside of the segment.
pub(super) fn route(id: &str, from: &str) -> Route {
    let mut site = Site::new();
    site.route(id);

    Route {
        listen: format!("{EDGE}:2575").parse().unwrap(),
        from: vec![from.to_owned()],
        ..site.declared.routes.remove(0).0
    }
}

/// To a service that restrictions close. It listens where the alarms go.
pub(super) fn route_at_station(id: &str, from: &str, profile: Option<&str>) -> Route {
    Route {
        service: "alarms".into(),
        listen: format!("{STATION}:{ALARM_PORT}").parse().unwrap(),
        profile: profile.map(str::to_owned),
        ..route(id, from)
    }
}

/// The connection of [`route`].
pub(super) fn results(host: u8) -> Connection {
    Connection {
        peer: EDGE.parse().unwrap(),
        port: 2575,
        ..alarms(host)
    }
}

/// The connection of [`reverse_route`].
pub(super) fn images(host: u8, from: &str) -> Connection {
    Connection {
        direction: Direction::In,
        peer: from.parse().unwrap(),
        port: 104,
        ..alarms(host)
    }
}

pub(super) fn causes(outcome: Outcome) -> Vec<Cause> {
    outcome
        .unwrap_err()
        .into_iter()
        .map(|loss| loss.cause)
        .collect()
}

pub(super) fn reverse_route(id: &str, host: u8, edge: &str) -> ReverseRoute {
    ReverseRoute {
        device: id.into(),
        service: "images".into(),
        protocol: "dicom".into(),
        edge: edge.into(),
        target: (address(host), 104).into(),
        listeners: [("core-1".into(), ([10, 8, 0, 5], 11113).into())].into(),
        from: vec![STATION.into()],
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    }
}

pub(super) fn alarms(host: u8) -> Connection {
    Connection {
        direction: Direction::Out,
        transport: Transport::Tcp,
        member: address(host),
        peer: STATION.parse().unwrap(),
        port: ALARM_PORT,
    }
}

pub(super) fn address(host: u8) -> IpAddr {
    [10, 3, 0, host].into()
}

fn owned(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

pub(super) const EDGE: &str = "10.4.0.4";
pub(super) const POOL: &str = "10.3.0.0/28";
pub(super) const STATION: &str = "10.8.0.9";
const ALARM_PORT: u16 = 24_000;
