//! Keeps an order of a case from ending one that somebody else gives at the same time.
//!
//! The cluster has no conditional order. So the leader is asked just before, and the epoch in the
//! answer shows whether another order came in between. That one is then given again.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use inventory::containment::action;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, Containment, Device};
use segments::care::OrderGuard;

/// Relaxes the containment (quarantine) of the device `id` to the level `to`. The level `None` ends
/// the containment; any other is ordered for the same incident case as before.
///
/// `seen` is the containment order on which the caller has based this decision.
///
/// # Errors
///
/// `CONFLICT` if somebody else has changed the device's order since `seen`, and any error of the
/// calls to the cluster.
pub(crate) async fn lower(
    client: &Client,
    id: &str,
    seen: &Containment,
    to: ContainLevel,
) -> Result<(), Error> {
    // The cluster has no compare-and-swap for orders, so check both before and after the write.
    require_unchanged(client, id, seen).await?;
    if seen.level == to {
        return Ok(());
    }

    let updated_device = if to == ContainLevel::None {
        client.release_device(id).await?
    } else {
        let order = ContainOrder {
            case_id: Some(seen.case_id.clone()),
            ..ContainOrder::of(to)
        };
        // The gateways' confirmations are not awaited.
        client
            .contain_device_waiting(id, &order, Duration::ZERO)
            .await?
            .device
    };

    // If the write has overwritten an order that arrived after the first check, try to restore it.
    Box::pin(restore_replaced(client, seen, to, &updated_device)).await
}

pub(super) async fn require_unchanged(
    client: &Client,
    id: &str,
    seen: &Containment,
) -> Result<(), Error> {
    let in_force = client
        .containment_detail(id)
        .await?
        .report
        .device
        .containment;
    if in_force.epoch == seen.epoch {
        return Ok(());
    }
    let message = format!("it was {} meanwhile, and stays so", action(&in_force));
    Err(Error::new(Reason::Conflict, message))
}

/// Checks whether the containment order that the caller has just given overwrote somebody else's.
/// If so, and the other order was at least as strict, gives the other order again.
///
/// For example, a colleague isolates a pump just before the caller's release arrives. The pump is
/// then isolated again. `seen` is the order that the caller had read before its write, `own` the
/// level that it has ordered, and `answer` the device as the cluster returned it after the write.
///
/// # Errors
///
/// `CONFLICT` whenever another order came in between, even if it was restored: a person must check
/// the device.
pub(super) async fn restore_replaced(
    client: &Client,
    seen: &Containment,
    own: ContainLevel,
    answer: &Device,
) -> Result<(), Error> {
    // Each order raises the device's epoch by one.
    let was_only_order = answer.containment.epoch <= seen.epoch + 1;
    if was_only_order {
        return Ok(());
    }

    // If the history cannot be read, nothing is restored, but the conflict is still reported.
    let id = &answer.id;
    let history = client
        .containment_detail(id)
        .await
        .map(|detail| detail.history)
        .unwrap_or_default();

    // The answer may have a later order, whose addresses are stored by whoever gave it.
    let mut in_force = (answer.containment.level == own).then(|| answer.clone());
    let overwritten = replaced(&history, seen, own);

    let mut message = format!("another order for {id} came at the same moment");
    if let Some(overwritten) = overwritten {
        message += &format!(" ({} by {}), and ", action(overwritten), overwritten.by);
        match Box::pin(repeat_order(client, id, overwritten)).await {
            Ok(device) => {
                in_force = Some(device);
                message += "was interrupted and given again";
            }
            Err(error) => message += &format!("WAS ENDED, and giving it again failed: {error}"),
        }
    } else {
        message += ", and may have been ended";
    }

    // The caller's guard stores nothing after an error, and firewalls apply the order all the same.
    if let Some(device) = &in_force {
        let store = OrderGuard::store_after_conflict(client, device, overwritten);
        for warning in Box::pin(store).await.0 {
            message += &format!("; {warning}");
        }
    }

    message += &format!("; check `ward device show {id}` now");
    Err(Error::new(Reason::Conflict, message))
}

/// Does not wait for gateways, since routers soon read which addresses the order spares.
async fn repeat_order(client: &Client, id: &str, former: &Containment) -> Result<Device, Error> {
    let order = ContainOrder {
        level: former.level,
        services: former.services.clone(),
        case_id: Some(former.case_id.clone()),
    };

    let report = client
        .contain_device_waiting(id, &order, Duration::ZERO)
        .await?;
    Ok(report.device)
}

/// Finds somebody else's containment order that the caller has overwritten and should restore.
///
/// `history` has a device's orders, the oldest first. The caller had read the order `seen`, and
/// then ordered the level `own`. The result is the last order but one, if that is newer than `seen`
/// and at least as strict as `own`. `None` means that there is no such order, or that the last
/// order may not be the caller's.
fn replaced<'a>(
    history: &'a [Containment],
    seen: &Containment,
    own: ContainLevel,
) -> Option<&'a Containment> {
    let [earlier @ .., previous, last] = history else {
        return None;
    };

    // The epoch counts changes, but also rises without a new order, when the time for which a
    // device may work offline is changed. So the time of the order must differ too.
    let is_after_seen =
        |order: &Containment| order.epoch > seen.epoch && order.ordered_ms != seen.ordered_ms;

    // The caller's order is recognized by its level. If an earlier new order has that level too,
    // the last one may be somebody's later decision, which must stay.
    // `previous` is exempt: of two orders of the same level, either may be the caller's, and the
    // first is given again.
    let may_be_own = |order: &Containment| is_after_seen(order) && order.level == own;
    let is_last_own = last.level == own && !earlier.iter().any(may_be_own);

    // `Observe` is the mildest containment. An overwritten release is never restored.
    let level_min = own.max(ContainLevel::Observe);
    let should_restore = is_last_own && is_after_seen(previous) && previous.level >= level_min;
    should_restore.then_some(previous)
}

#[cfg(test)]
mod tests {
    use ContainLevel::{Isolate, Observe, Restrict};

    use super::*;

    /// The first level is that of the order that was seen.
    fn restored(levels: &[ContainLevel], own: ContainLevel) -> Option<ContainLevel> {
        let orders = levels.iter().zip(1..).map(|(level, epoch)| Containment {
            level: *level,
            epoch,
            ordered_ms: epoch,
            ..Containment::default()
        });
        let history = Vec::from_iter(orders);
        replaced(&history, &history[0], own).map(|order| order.level)
    }

    #[test]
    fn only_an_order_that_was_weakened_unseen_is_given_again() {
        let free = ContainLevel::None;
        assert_eq!(restored(&[Observe, Isolate, free], free), Some(Isolate));
        assert_eq!(
            restored(&[free, Isolate, Restrict], Restrict),
            Some(Isolate)
        );
        assert_eq!(restored(&[Isolate, Observe], Observe), None);
        assert_eq!(restored(&[free, Observe, Restrict], Restrict), None);
        assert_eq!(restored(&[Observe, free, Isolate], free), None);
        assert_eq!(restored(&[Observe, free, Isolate, free], free), None);
    }
}
