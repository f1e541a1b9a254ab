//! The part of GetClusterStatus that says whether the traffic of routes arrives (ADR 0111).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use common::criticality::Criticality;
use common::document::DocumentKind;
use routes::delivery::{
    CORE_NOT_LISTED, ClusterDelivery, DeliveryQuery, DeliveryReport, RouteDelivery, SpareFault,
};
use serde::Deserialize;
use ward_proto::documents::v1::Class;
use ward_proto::health::gateway_runs;
use ward_proto::v1::{self, GatewayStatus};

use crate::api::context::NodeContext;
use crate::api::{criticality, delivery_reports, documents};
use crate::delivery::{Received, query_for_pairs, summarize};
use crate::paths::unlisted_cores;
use crate::state::{Index, Role};

/// Adds the unusual pauses if a class is life support, or cannot be read.
pub(super) fn completed(node: &NodeContext, query: &DeliveryQuery) -> DeliveryQuery {
    let is_life_support =
        |class: Class| Criticality::of(&class.criticality) == Criticality::LifeSupport;

    DeliveryQuery {
        with_pauses: documents::any(node, DocumentKind::Class, is_life_support) != Some(false),
        ..query.clone()
    }
}

/// `received` has the reports that any node has, with the routes that `query` includes.
pub(super) async fn of(
    node: &NodeContext,
    gateways: &[GatewayStatus],
    query: &DeliveryQuery,
    mut received: Vec<Received>,
) -> v1::ClusterDelivery {
    if let Some(wider) = query_for_pairs(query, &received) {
        received = delivery_reports::at_all_nodes(node, &wider).await;
    }

    let mut delivery = node.replica.read(|index| {
        let (reports, unreported) = current_reports(index, gateways, received);
        let incarnation_of = |core: &str| index.incarnation(Role::Gateway, core).current;

        let mut delivery = summarize(reports, incarnation_of);
        delivery.routes.retain(|route| query.includes(route));
        delivery.unreported = unreported;
        delivery.spare_faults.extend(unlisted(index));
        delivery.classes_revision = documents::revision_of_all(index, DocumentKind::Class);
        delivery
    });

    let now_ms = node.replica.agreed_ms();
    for route in &mut delivery.routes {
        route.may_be_life_support = query.with_pauses && depends_on_class(node, route);
        if !route.is_life_support && !route.may_be_life_support {
            // Without every member's report they may be wrong, and no status needs them.
            route.quiet_for = None;
            route.usual_pause = None;
        }
        if route.is_fault() || route.is_undecided() {
            route.is_absent = is_absent(node, &route.device, now_ms);
        }
    }

    delivery.routes.retain(|route| query.includes(route));
    fitted(delivery).into()
}

/// What is declared of a device comes before its class.
fn depends_on_class(node: &NodeContext, route: &RouteDelivery) -> bool {
    if route.is_life_support {
        return false;
    }

    let device = node
        .replica
        .read(|index| index.device(&route.device).cloned());
    let declared = device.map(|it| criticality::declared(node, &it).unwrap_or_default());
    declared.is_some_and(|it| it.is_empty())
}

/// For a caller who may not list routes.
pub(super) fn remove_names(delivery: &mut v1::ClusterDelivery) {
    for route in &mut delivery.routes {
        route.device_id.clear();
        route.service.clear();
    }
    for result in &mut delivery.service_checks {
        result.detail.clear();
    }
    for fault in &mut delivery.spare_faults {
        fault.device_id.clear();
        fault.service.clear();
    }
}

/// The newest report of each gateway that runs, and the gateways without one.
fn current_reports(
    index: &Index,
    gateways: &[GatewayStatus],
    mut received: Vec<Received>,
) -> (BTreeMap<String, DeliveryReport>, Vec<String>) {
    received.sort_by_key(|it| Reverse(it.age));
    let received = received.into_iter().map(|it| (it.gateway, it.report));
    let mut newest: BTreeMap<_, _> = received.collect();

    let mut reports = BTreeMap::new();
    let mut unreported = Vec::new();
    for gateway in gateways {
        let id = gateway.gateway_id.clone();
        let runs = gateway.health.as_ref().is_some_and(gateway_runs);
        let is_evidence = runs && !index.gateway_runs(&id).is_cloned();

        let Some(mut report) = newest.remove(&id).filter(|_| is_evidence) else {
            unreported.push(id);
            continue;
        };
        // So a stolen box can neither hide nor invent a fault of another group's devices.
        report.routes.retain(|route| index.sees(&id, &route.device));
        if gateway.role != "core" {
            report.service_checks.clear();
        }
        reports.insert(id, report);
    }
    (reports, unreported)
}

fn unlisted(index: &Index) -> impl Iterator<Item = SpareFault> {
    unlisted_cores(index)
        .into_iter()
        .map(|(edge, core)| SpareFault {
            gateway: edge,
            spare: core,
            reason: CORE_NOT_LISTED.to_owned(),
            ..SpareFault::default()
        })
}

/// Leaves out what does not fit into an answer, and faults last.
fn fitted(mut delivery: ClusterDelivery) -> ClusterDelivery {
    delivery.spare_faults.truncate(SPARE_FAULTS_MAX);

    let routes = &mut delivery.routes;
    routes.sort_by_key(|it| (!it.is_fault(), !it.is_undecided(), !it.is_life_support));
    let mut bytes = 0;
    routes.retain(|route| {
        let paths = route.failing_paths.iter();
        let texts = paths.flat_map(|path| [&path.core, &path.reason]);
        let texts = texts.chain([&route.device, &route.service, &route.gateway, &route.reason]);

        bytes += texts.map(|text| text.len() + FIELD_BYTES).sum::<usize>();
        bytes <= ROUTES_BYTES_MAX
    });

    routes.sort_by(|one, other| (&one.device, &one.service).cmp(&(&other.device, &other.service)));
    delivery
}

/// A document that cannot be read excuses nothing, nor does that of a former device with this id.
fn is_absent(node: &NodeContext, device_id: &str, now_ms: u64) -> bool {
    #[derive(Deserialize)]
    struct Absences {
        absences: Vec<Absence>,
    }

    #[derive(Deserialize)]
    struct Absence {
        period_ms: Range<u64>,
    }

    let enrolled_ms = node
        .replica
        .read(|index| index.device(device_id).map(|it| it.enrolled_ms));
    let stored = documents::parsed::<Absences>(node, DocumentKind::Absence, device_id);

    stored.is_some_and(|(written_ms, stored)| {
        let mut absences = stored.absences.iter();
        Some(written_ms) >= enrolled_ms && absences.any(|it| it.period_ms.contains(&now_ms))
    })
}

const ROUTES_BYTES_MAX: usize = 2 * 1_024 * 1_024;

/// What a text adds to a message besides itself, with its share of the other fields.
const FIELD_BYTES: usize = 10;

const SPARE_FAULTS_MAX: usize = 1_000;
