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

/// Replaces the order `seen` with `observe` for the same case, or ends it.
pub(crate) async fn lower(
    client: &Client,
    id: &str,
    seen: &Containment,
    to: ContainLevel,
) -> Result<(), Error> {
    require_unchanged(client, id, seen).await?;
    if seen.level == to {
        return Ok(());
    }
    let answer = if to == ContainLevel::None {
        client.release_device(id).await?
    } else {
        let order = ContainOrder {
            case_id: Some(seen.case_id.clone()),
            ..ContainOrder::of(to)
        };
        client
            .contain_device_waiting(id, &order, Duration::ZERO)
            .await?
            .device
    };
    Box::pin(restore_replaced(client, seen, to, &answer)).await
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

/// Fails with `CONFLICT` unless the order of level `own` was the only one since `seen`.
pub(super) async fn restore_replaced(
    client: &Client,
    seen: &Containment,
    own: ContainLevel,
    answer: &Device,
) -> Result<(), Error> {
    if answer.containment.epoch <= seen.epoch + 1 {
        return Ok(());
    }
    let id = &answer.id;
    let history = client.containment_detail(id).await.map(|it| it.history);
    let history = history.unwrap_or_default();
    let mut message = format!("another order for {id} came at the same moment");
    if let Some(lost) = replaced(&history, seen, own) {
        let order = ContainOrder {
            level: lost.level,
            services: lost.services.clone(),
            case_id: Some(lost.case_id.clone()),
        };
        message += &format!(" ({} by {}), and ", action(lost), lost.by);
        message += &match client.contain_device(id, &order).await {
            Ok(_) => "was interrupted and given again".to_owned(),
            Err(error) => format!("WAS ENDED, and giving it again failed: {error}"),
        };
    } else {
        message += ", and may have been ended";
    }
    message += &format!("; check `ward device show {id}` now");
    Err(Error::new(Reason::Conflict, message))
}

/// The order, at least as strict, that came between `seen` and the own one, if that is the latest.
fn replaced<'a>(
    history: &'a [Containment],
    seen: &Containment,
    own: ContainLevel,
) -> Option<&'a Containment> {
    let [earlier @ .., other, last] = history else {
        return None;
    };
    // A change of the offline allowance raises the epoch of `seen` too.
    let is_new = |it: &Containment| it.epoch > seen.epoch && it.ordered_ms != seen.ordered_ms;
    let is_own = last.level == own && !earlier.iter().any(|it| is_new(it) && it.level == own);
    (is_own && is_new(other) && other.level >= own.max(ContainLevel::Observe)).then_some(other)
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
