//! The cluster's verdict on whether a route delivers (ADR 0111), as rows have it.

use std::collections::BTreeMap;
use std::time::Duration;

use routes::delivery::{ClusterDelivery, DeliveryState, RouteDelivery};
use serde::Serialize;

/// The route may be a reverse route, or one of a settings file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RouteVerdict {
    pub service: String,
    /// The gateway that has judged it.
    pub gateway: String,
    pub state: DeliveryState,
    /// Why it fails, such as `UPSTREAM_REFUSED`.
    pub reason: String,
    /// Since when it has failed or been quiet; otherwise the time of the evidence.
    pub since_ms: u64,
    #[serde(skip)]
    pub usual_pause: Option<Duration>,
    /// Whether the device is expected to get through, and does not.
    #[serde(skip)]
    pub is_fault: bool,
    /// What replaces it if the device's class is life support.
    #[serde(skip)]
    pub of_life_support: Option<Box<Self>>,
}

impl RouteVerdict {
    /// `now_ms` is when the cluster has answered.
    #[must_use]
    pub fn new(route: &RouteDelivery, now_ms: u64) -> Self {
        let lasts_ms = u64::try_from(route.lasts.as_millis()).unwrap_or(u64::MAX);
        let of_life_support = route.may_be_life_support.then(|| {
            let mut route = route.clone();
            route.set_life_support();
            Box::new(Self::new(&route, now_ms))
        });

        Self {
            service: route.service.clone(),
            gateway: route.gateway.clone(),
            state: route.state,
            reason: route.reason.clone(),
            since_ms: now_ms.saturating_sub(lasts_ms),
            usual_pause: route.usual_pause,
            is_fault: route.is_fault(),
            of_life_support,
        }
    }
}

/// By device id, with the routes that fail before those that are quiet.
pub(crate) type RouteVerdicts = BTreeMap<String, Vec<RouteVerdict>>;

pub(crate) fn by_device(delivery: Option<&ClusterDelivery>, now_ms: u64) -> RouteVerdicts {
    let mut all = RouteVerdicts::new();
    for route in delivery.iter().flat_map(|delivery| &delivery.routes) {
        let of_device = all.entry(route.device.clone()).or_default();
        of_device.push(RouteVerdict::new(route, now_ms));
    }

    all.values_mut().for_each(|of_device| sort(of_device));
    all
}

/// Judges a device's routes as those of life support, which nodes cannot do by a class.
pub(crate) fn set_life_support(verdicts: &mut [RouteVerdict]) {
    for verdict in &mut *verdicts {
        if let Some(replacement) = verdict.of_life_support.take() {
            *verdict = *replacement;
        }
    }
    sort(verdicts);
}

fn sort(verdicts: &mut [RouteVerdict]) {
    verdicts.sort_by_key(|verdict| std::cmp::Reverse(verdict.state));
}
