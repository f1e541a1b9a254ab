//! Whether the listed routes deliver.

use std::collections::BTreeSet;
use std::time::Duration;

use common::text::counted;
use kms_client::Client;
use kms_client::health::Problem;
use kms_client::model::{RouteList, StoredReverseRoute};
use routes::delivery::{ClusterDelivery, DeliveryQuery, RouteDelivery};
use sys::terminal::visible_value;

use crate::output::print_note;
use crate::route_delivery::{DeliveryView, apply_classes};

/// The cluster's verdicts. An older node has none, so every route is unknown.
pub(super) struct Verdicts(ClusterDelivery);

impl Verdicts {
    /// Reads those of one device or of all. The routes are worth listing without them.
    pub(super) async fn load(client: &Client, device: Option<&str>) -> Self {
        let query = DeliveryQuery {
            all_routes: device.is_none(),
            devices: device.into_iter().map(str::to_owned).collect(),
            ..DeliveryQuery::default()
        };
        let report = Box::pin(client.cluster_report_with_delivery(query));

        let Ok(Ok(mut report)) = tokio::time::timeout(WAIT_MAX, report).await else {
            print_note("whether routes deliver is not known; see `ward cluster status`");
            return Self(ClusterDelivery::default());
        };
        apply_classes(client, &mut report.health).await;

        let mut delivery = report.health.delivery().cloned().unwrap_or_default();
        let is_requested = |route: &RouteDelivery| device.is_none_or(|id| id == route.device);
        delivery.routes.retain(is_requested);
        Self(delivery)
    }

    pub(super) fn view(&self, device: &str, service: &str) -> DeliveryView {
        let verdict = self.0.route(device, service);
        verdict.map(DeliveryView::from).unwrap_or_default()
    }

    /// Names the routes that do not deliver, also those of settings files, which no list has.
    pub(super) fn note_faults(
        &self,
        list: &RouteList,
        reverse: &[StoredReverseRoute],
        service: Option<&str>,
    ) {
        let forward = list.routes.iter().map(|(it, _)| (&it.device, &it.service));
        let reverse = reverse
            .iter()
            .map(|it| (&it.route.device, &it.route.service));
        let stored: BTreeSet<_> = forward.chain(reverse).collect();
        let is_stored = |route: &RouteDelivery| stored.contains(&(&route.device, &route.service));

        let mut faults: Vec<_> = self.0.faults().collect();
        faults.retain(|route| service.is_none_or(|name| name == route.service));
        faults.sort_by_key(|route| (!route.is_life_support, is_stored(route)));

        for route in faults.iter().copied().take(NOTES_MAX) {
            let problem = Problem::NotDelivered(route.clone()).to_string();
            let origin = if is_stored(route) {
                ""
            } else {
                " (it is in a settings file)"
            };
            print_note(format!("warning: {}{origin}", visible_value(&problem)));
        }

        if faults.len() > NOTES_MAX {
            let all = counted(faults.len() as u64, "route");
            print_note(format!(
                "warning: {all} do not deliver; `ward --output json cluster status` names them"
            ));
        }

        if self.0.undecided().next().is_some() {
            print_note("whether life support is quiet is not known; see `ward cluster status`");
        }
    }
}

const NOTES_MAX: usize = 10;
const WAIT_MAX: Duration = Duration::from_secs(5);
