//! Reads what people declared from the cluster. Each read writes audit records.

use std::collections::{BTreeMap, BTreeSet};

use common::document::DocumentKind;
use common::error::Error;
use common::local_order::LocalOrder;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::Class;
use kms_client::health::{AreaVerdict, Problem, Verdict};
use kms_client::model::{
    Absence, Absences, CollectorEndpoint, Device, Document, EdgeGroups, EntryStatus,
    GatewayCondition, GatewayRole, GatewayStatus, KeyState, Route, Service, StoredReverseRoute,
};
use routes::delivery::DeliveryQuery;
use routes::{FIREWALL_UNCONFIRMED, NO_FIREWALL_RULES};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::field::{DeviceDocument, Fields, standard_criticality};
use crate::notice::{NoCollector, Notice};
use crate::profile::Profiles;
use crate::route_verdict::{self, RouteVerdicts};

/// The cluster's half of a snapshot.
#[derive(Debug, Clone, Default)]
pub struct Declared {
    /// By id.
    pub devices: Vec<Device>,
    /// By device and service.
    pub routes: Vec<(Route, EntryStatus)>,
    /// By device and service.
    pub reverse_routes: Vec<StoredReverseRoute>,
    /// By name.
    pub services: Vec<(Service, EntryStatus)>,
    /// Those that have announced themselves.
    pub gateways: Vec<Gateway>,
    /// Whether the cluster's backups work; `None` if its status could not be read.
    pub backups: Option<AreaVerdict>,
    /// By device id: the notable verdicts on routes, and all of a device that is read alone.
    pub route_verdicts: RouteVerdicts,
    /// Those that devices and routes may name in place of a gateway.
    pub groups: EdgeGroups,
    /// By fingerprint.
    pub classes: BTreeMap<String, Stored<Class>>,
    pub profiles: Profiles,
    /// By device id; see [`Declared::fields`].
    pub documents: BTreeMap<String, Stored<DeviceDocument>>,
    /// By device id; see [`Declared::absences`].
    pub absences: BTreeMap<String, Stored<Absences>>,
    /// Where the collector is, if one is registered.
    pub collector: Option<CollectorEndpoint>,
    /// What could not be read.
    pub notices: Vec<Notice>,
    /// Whether `documents` could not be read, so that contacts and asset numbers are missing.
    pub lacks_documents: bool,
    /// Whether `classes` could not be read.
    pub lacks_classes: bool,
    /// Whether `routes` could not be read, so that a missing one may exist.
    pub lacks_routes: bool,
}

/// The body of a document, and its last write.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Stored<T> {
    #[serde(flatten)]
    pub value: T,
    pub revision: u64,
    pub written_ms: u64,
    pub author: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gateway {
    pub id: String,
    pub role: GatewayRole,
    /// For how long it had been without a lease when the cluster was read, if it was.
    pub without_lease_ms: Option<u64>,
    /// Whether its last known lease had expired, and a failed node may have granted a later one.
    pub is_lease_unconfirmed: bool,
    /// What it does not do for its devices, such as `ARCHIVE_STALLED`.
    pub faults: Vec<String>,
    /// Its last report, with the details of `faults`.
    pub condition: GatewayCondition,
    /// If it lacks data keys: the devices whose keys are disabled, as far as that could be read.
    pub disabled_keys: BTreeSet<String>,
    /// The devices of which it is set to archive no payloads.
    pub without_payloads: BTreeSet<String>,
    /// The orders of its own host that it last reported as in force.
    pub local_orders: Vec<LocalOrder>,
}

impl Gateway {
    fn new(status: GatewayStatus, mut condition: GatewayCondition, verdict: &Verdict) -> Self {
        let is_lease_unconfirmed = verdict.problem() == Some(&Problem::LeaseUnconfirmed);
        if is_lease_unconfirmed {
            // The report may be hours old. Only what qualifies a containment is still shown.
            let of_firewall = [NO_FIREWALL_RULES, FIREWALL_UNCONFIRMED];
            condition
                .faults
                .retain(|fault| of_firewall.contains(&&*fault.reason));
        }

        let without_lease_ms = match verdict.problem() {
            Some(Problem::LeaseExpired(since)) => since.as_millis().try_into().ok(),
            Some(_) | None => None,
        };
        let faults = condition.faults.iter().map(|fault| fault.reason.clone());

        Self {
            id: status.id,
            role: status.role,
            without_lease_ms,
            is_lease_unconfirmed,
            faults: faults.collect(),
            condition,
            disabled_keys: BTreeSet::new(),
            without_payloads: BTreeSet::new(),
            local_orders: Vec::new(),
        }
    }

    /// Whether its last known lease has expired.
    #[must_use]
    pub fn may_lack_lease(&self) -> bool {
        self.without_lease_ms.is_some() || self.is_lease_unconfirmed
    }
}

/// An edge of which nothing is known.
impl Default for Gateway {
    fn default() -> Self {
        Self {
            id: String::new(),
            role: GatewayRole::Edge,
            without_lease_ms: None,
            is_lease_unconfirmed: false,
            faults: Vec::new(),
            condition: GatewayCondition::default(),
            disabled_keys: BTreeSet::new(),
            without_payloads: BTreeSet::new(),
            local_orders: Vec::new(),
        }
    }
}

impl Declared {
    /// Reads all devices. What else cannot be read is left out, with a notice.
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let collector = client.collector_endpoint();
        Box::pin(Self::read(client, None, collector)).await
    }

    /// As [`Declared::load`], for one device.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`, and when it cannot be described.
    pub async fn load_device(client: &Client, device_id: &str) -> Result<Self, Error> {
        let collector = client.collector_endpoint();
        Box::pin(Self::read(client, Some(device_id), collector)).await
    }

    /// Reads one device or all, while `collector` finds the collector.
    pub(crate) async fn read(
        client: &Client,
        only: Option<&str>,
        collector: impl Future<Output = Result<Option<CollectorEndpoint>, Error>>,
    ) -> Result<Self, Error> {
        let devices = async {
            match only {
                Some(id) => client.describe_device(id).await.map(|device| vec![device]),
                None => client.list_devices().await,
            }
        };
        let read = futures::join!(
            devices,
            client.list_all_routes(only),
            read_status(client, only),
            read_documents(client, DocumentKind::Class, None),
            Profiles::load(client),
            read_documents(client, DocumentKind::Device, only),
            read_documents(client, DocumentKind::Absence, only),
            collector
        );
        let (devices, routes, status, classes, profiles, documents, absences, collector) = read;
        let mut notices = Notices::default();
        let routes =
            routes.map(|(list, reverse, groups)| (list.routes, list.services, reverse, groups));
        let lacks_routes = routes.is_err();
        let (routes, services, reverse_routes, groups) = notices.or_empty("routes", routes);
        let (gateways, backups, route_verdicts) = notices.or_empty("gateways", status);
        let registered = collector.as_ref().map(Option::is_some).ok();
        let mut declared = Self {
            devices: devices?,
            lacks_documents: documents.is_err(),
            lacks_classes: classes.is_err(),
            lacks_routes,
            routes,
            reverse_routes,
            services,
            groups,
            gateways,
            backups,
            route_verdicts,
            classes: notices.bodies("classes", classes),
            profiles: notices.or_empty("models", profiles),
            documents: notices.bodies("contacts", documents),
            absences: notices.bodies("absences", absences),
            collector: notices.or_empty("observations", collector),
            notices: notices.into_list(),
        };
        for Stored { value: class, .. } in declared.classes.values_mut() {
            class.criticality = standard_criticality(&class.criticality).to_owned();
        }
        if registered == Some(false) {
            declared
                .notices
                .push(Notice::NoCollector(NoCollector::of(client)));
        }
        Ok(declared)
    }

    /// The part that concerns one device.
    pub(crate) fn only(&self, id: &str) -> Self {
        fn entry<T: Clone>(all: &BTreeMap<String, T>, id: &str) -> BTreeMap<String, T> {
            let found = all.get(id).map(|value| (id.to_owned(), value.clone()));
            found.into_iter().collect()
        }
        let devices = self.devices.iter().filter(|device| device.id == id);
        let routes = self.routes.iter().filter(|(route, _)| route.device == id);
        let reverse = self
            .reverse_routes
            .iter()
            .filter(|it| it.route.device == id);
        Self {
            devices: devices.cloned().collect(),
            routes: routes.cloned().collect(),
            reverse_routes: reverse.cloned().collect(),
            services: self.services.clone(),
            gateways: self.gateways.clone(),
            groups: self.groups.clone(),
            classes: self.classes.clone(),
            profiles: self.profiles.clone(),
            documents: entry(&self.documents, id),
            absences: entry(&self.absences, id),
            collector: self.collector.clone(),
            notices: self.notices.clone(),
            backups: self.backups.clone(),
            route_verdicts: entry(&self.route_verdicts, id),
            lacks_documents: self.lacks_documents,
            lacks_classes: self.lacks_classes,
            lacks_routes: self.lacks_routes,
        }
    }

    /// All declared fields of a device, without those of a former device with its id.
    #[must_use]
    pub fn fields(&self, device: &Device) -> Fields {
        let document = self.documents.get(&device.id).map(|it| &it.value);
        fields_of(device, document)
    }

    /// The planned absences of a device, without those of a former device with its id.
    #[must_use]
    pub fn absences(&self, device: &Device) -> &[Absence] {
        let stored = self.absences.get(&device.id);
        let stored = stored.filter(|stored| stored.written_ms >= device.enrolled_ms);
        stored.map_or(&[], |stored| &stored.value.absences)
    }
}

impl<T: DeserializeOwned> Stored<T> {
    /// Reads a document whose body is JSON.
    pub fn parse(document: &Document) -> Result<Self, Error> {
        Ok(Self {
            value: document.json()?,
            revision: document.revision,
            written_ms: document.written_ms,
            author: document.author.clone(),
        })
    }
}

/// The fields of a device, with those of the document if it was written for this device.
pub(crate) fn fields_of(device: &Device, document: Option<&DeviceDocument>) -> Fields {
    let document = document.filter(|it| it.enrolled_ms == device.enrolled_ms);
    let inventory = device.inventory.clone().unwrap_or_default();
    Fields::new(inventory, document.cloned().unwrap_or_default())
}

async fn read_documents(
    client: &Client,
    kind: DocumentKind,
    only: Option<&str>,
) -> Result<Vec<Document>, Error> {
    match only {
        Some(name) => Ok(client.document(kind, name).await?.into_iter().collect()),
        None => client.list_documents(kind).await,
    }
}

/// The gateways, the verdict on backups, and those on routes.
async fn read_status(
    client: &Client,
    only: Option<&str>,
) -> Result<(Vec<Gateway>, Option<AreaVerdict>, RouteVerdicts), Error> {
    let query = DeliveryQuery {
        devices: only.into_iter().map(str::to_owned).collect(),
        ..DeliveryQuery::default()
    };
    let report = client.cluster_report_with_delivery(query).await?;
    let verdicts = route_verdict::by_device(report.health.delivery(), sys::clock::wall_ms());

    let leases = report.gateways.into_iter();
    let mut conditions: BTreeMap<_, _> = leases
        .filter_map(|lease| Some((lease.gateway_id, lease.condition?)))
        .collect();

    let mut gateways = Vec::new();
    for status in report.status.gateways {
        let condition = conditions.remove(&status.id).unwrap_or_default();
        let verdict = report.health.gateway(&status.id);
        gateways.push(Gateway::new(status, condition, verdict));
    }

    for gateway in &mut gateways {
        if let Some(devices) = report.devices_without_payloads.get(&gateway.id) {
            gateway.without_payloads = devices.iter().cloned().collect();
        }
        if let Some(orders) = report.local_orders.get(&gateway.id) {
            gateway.local_orders.clone_from(orders);
        }
        if gateway.faults.iter().any(|fault| fault == NO_DATA_KEY) {
            gateway.disabled_keys = Box::pin(disabled_keys(client)).await;
        }
    }
    Ok((gateways, Some(report.health.backups()), verdicts))
}

/// Empty if the keys cannot be read: diagnoses then name the fault for all devices of the core.
async fn disabled_keys(client: &Client) -> BTreeSet<String> {
    let keys = client.list_keys(DEVICE_KEYS).await.unwrap_or_default();
    let disabled = keys.iter().filter(|key| key.state == KeyState::Disabled);
    let ids = disabled.filter_map(|key| key.name.strip_prefix(DEVICE_KEYS));
    ids.map(str::to_owned).collect()
}

/// What is left out, by cause.
#[derive(Default)]
struct Notices(BTreeMap<String, Vec<&'static str>>);

impl Notices {
    fn or_empty<T: Default>(&mut self, what: &'static str, read: Result<T, Error>) -> T {
        read.unwrap_or_else(|error| {
            let causes = [
                (Reason::Denied, "this identity may not read them"),
                (Reason::VersionNewer, "the cluster runs an older version"),
            ];
            let cause = causes.iter().find(|(reason, _)| *reason == error.reason());
            let cause = cause.map_or(error.message(), |(_, cause)| cause);
            self.0.entry(cause.to_owned()).or_default().push(what);
            T::default()
        })
    }

    /// One document that is not readable hides no other.
    fn bodies<T: DeserializeOwned>(
        &mut self,
        what: &'static str,
        read: Result<Vec<Document>, Error>,
    ) -> BTreeMap<String, Stored<T>> {
        let documents = self.or_empty(what, read);
        let bodies = documents.into_iter().filter_map(|document| {
            let stored = self.or_empty("one document", Stored::parse(&document).map(Some));
            Some((document.name, stored?))
        });
        bodies.collect()
    }

    fn into_list(self) -> Vec<Notice> {
        let notice = |(cause, parts)| Notice::ClusterUnread { parts, cause };
        self.0.into_iter().map(notice).collect()
    }
}

/// The fault of a core gateway that gets no data key for some devices.
pub(crate) const NO_DATA_KEY: &str = "NO_DATA_KEY";

const DEVICE_KEYS: &str = "device/";

#[cfg(test)]
mod tests {
    use kms_client::model::GatewayFault;

    use super::*;

    #[test]
    fn a_gateway_with_an_unconfirmed_lease_is_not_off_and_may_still_lack_one() {
        let status = GatewayStatus {
            id: "edge".to_owned(),
            role: GatewayRole::Edge,
            address: None,
            pid: 1,
            announced_ms: 1,
        };
        let fault = |reason: &str| GatewayFault {
            reason: reason.to_owned(),
            effect: "at_risk".to_owned(),
            devices: 1,
            lasts: std::time::Duration::ZERO,
        };
        let outdated = GatewayCondition {
            faults: [NO_DATA_KEY, NO_FIREWALL_RULES, FIREWALL_UNCONFIRMED]
                .map(fault)
                .into(),
            ..GatewayCondition::default()
        };

        let gateway = Gateway::new(status, outdated, &Problem::LeaseUnconfirmed.into());
        assert_eq!(gateway.without_lease_ms, None);
        assert_eq!(gateway.faults, [NO_FIREWALL_RULES, FIREWALL_UNCONFIRMED]);
        assert!(gateway.may_lack_lease());
    }
}
