//! The routes that do not deliver and the spares that do not work, in `ward cluster status`.

use common::status::Status;
use kms_client::health::{Health, Subject};
use routes::delivery::{RouteDelivery, SpareFault};
use serde::Serialize;

use crate::route_delivery::DeliveryView;

#[derive(Serialize)]
pub(super) struct DeliverySummary {
    /// The routes in use that fail, or whose life support is quiet.
    faults: Vec<FaultView>,
    spare_faults: Vec<SpareFault>,
    /// The gateways without a recent report, such as those of 0.4.0.
    unreported: Vec<String>,
    /// The same for people, with life support first.
    #[serde(skip)]
    problems: Vec<Status>,
}

#[derive(Serialize)]
struct FaultView {
    device: String,
    service: String,
    life_support: bool,
    #[serde(flatten)]
    delivery: DeliveryView,
}

impl DeliverySummary {
    /// `None` if the node has not reported it.
    pub(super) fn of(health: &Health) -> Option<Self> {
        let delivery = health.delivery()?;
        let fault = |route: &RouteDelivery| FaultView {
            device: route.device.clone(),
            service: route.service.clone(),
            life_support: route.is_life_support,
            delivery: route.into(),
        };

        let verdicts = health.verdicts();
        let problems = verdicts.filter(|(subject, verdict)| {
            matches!(subject, Subject::Delivery(_)) && verdict.problem().is_some()
        });

        Some(Self {
            faults: delivery.faults().map(fault).collect(),
            spare_faults: delivery.spare_faults.clone(),
            unreported: delivery.unreported.clone(),
            problems: problems.map(|(_, verdict)| verdict.status()).collect(),
        })
    }

    /// A line for each of the first problems, as `line` makes it.
    pub(super) fn text(&self, line: impl Fn(&Status) -> String) -> String {
        let text: String = self.problems.iter().take(LINES_MAX).map(line).collect();

        match self.problems.len().saturating_sub(LINES_MAX) {
            0 => text,
            more => format!("{text}delivery: and {more} more, which `--output json` names\n"),
        }
    }
}

const LINES_MAX: usize = 10;
