//! Judges whether the traffic of routes arrives, and whether their spares work (ADR 0111).

use common::status::Status;
use common::text::first_of;
use routes::delivery::ClusterDelivery;

use super::problem::{NAMES_SHOWN, Problem};
use super::verdict::{Subject, Verdict};

/// Has no verdict if the answer has no `delivery`, or shows that there is no route.
pub(super) fn assess(delivery: Option<&ClusterDelivery>) -> Vec<(Subject, Verdict)> {
    let Some(delivery) = delivery else {
        return Vec::new();
    };

    let mut faults: Vec<_> = delivery.faults().cloned().collect();
    faults.sort_by_key(|route| !route.is_life_support);
    let routes = faults.into_iter().map(Problem::NotDelivered);
    let spares = delivery.spare_faults.iter().cloned().map(Problem::NoSpare);

    let mut problems: Vec<_> = routes.chain(spares).collect();
    if !delivery.unreported.is_empty() {
        let ids = first_of(&delivery.unreported, NAMES_SHOWN);
        let missing = format!("no recent report of {ids}; start or upgrade it");
        problems.push(Problem::CheckUnconfirmed { missing });
    }
    problems.extend(undecided(delivery));

    if problems.is_empty() && delivery.has_routes {
        let good = Status::observed_now(EVIDENCE);
        return vec![(Subject::Delivery(0), good.into())];
    }

    let numbered = problems.into_iter().enumerate();
    numbered
        .map(|(number, problem)| (Subject::Delivery(number), problem.into()))
        .collect()
}

/// Only a caller who can ask the collector knows whether these devices are life support.
fn undecided(delivery: &ClusterDelivery) -> Option<Problem> {
    let mut devices: Vec<_> = delivery.undecided().map(|route| &route.device).collect();
    devices.dedup();

    let who = if devices.first()?.is_empty() {
        "a device".to_owned()
    } else {
        first_of(&devices, NAMES_SHOWN)
    };
    let missing = format!(
        "an unusual pause of {who}, which may be life support by a class; check as an operator \
         while the collector answers, or declare it with `ward device edit ID --criticality`"
    );
    Some(Problem::CheckUnconfirmed { missing })
}

pub(super) const EVIDENCE: &str = "every gateway reported, and no route in use or spare fails";
