//! `ward device contain`, `release`, `revoke`, `retire`, and an order's progress in `show`.

use std::time::{Duration, Instant};

use common::case_id::case_label;
use common::local_order::LocalOrderKind;
use inventory::containment::{BYPASS_REMEDY, bypass_notes};
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, Containment, ContainmentReport, Device};
use segments::care::{self, OrderGuard};
use segments::{FirewallEffect, FirewallState};
use serde::Serialize;

use super::arguments::{ContainArguments, OrderArguments, RetireArguments, RevokeArguments};
use super::each::{self, Outcome};
use super::impact;
use super::view::{ReportView, StatedReport, unlimited_wait_advice};
use crate::arguments::GlobalOptions;
use crate::confirm;
use crate::containment::firewalls::Firewalls;
use crate::containment::order::Level;
use crate::containment::route_checks::{self, note_bypasses};
use crate::containment::switches::Switches;
use crate::error::{Failure, Reason};
use crate::local_order_text;
use crate::notices::print_warnings;
use crate::output::print_note;
use crate::plain_text_end;

/// Contains devices, and waits as long as was asked.
pub(super) async fn contain(
    global: &GlobalOptions,
    client: &Client,
    arguments: ContainArguments,
) -> Result<(), Failure> {
    let ids = &arguments.devices.ids;
    let order = ContainOrder {
        level: arguments.level.into(),
        services: arguments.service,
        case_id: case(&arguments.order),
    };
    let check_services = || route_checks::services(global, client, ids, &order);
    if !arguments.yes {
        check_services().await?;
    }
    let guard = OrderGuard::new(client, ids, order.level, &arguments.order.include);
    if arguments.dry_run || !arguments.yes {
        Box::pin(impact::warn_of_included(
            client,
            order.level,
            &arguments.order.include,
        ))
        .await;
    }
    if arguments.dry_run {
        print_warnings(guard.preview().await);
        route_checks::addresses(client, ids, order.level).await;
        return impact::show(global, client, ids, &order).await;
    }
    if !arguments.yes {
        let matters = impact::announce(client, ids, &order).await;
        if arguments.level == Level::Revoke {
            confirm::confirm_devices(global, client, ids).await?;
        } else if matters {
            impact::confirm(ids)?;
        }
    }
    let wait = Wait::of(arguments.order.wait);
    let order_one = async |id: &str| {
        let given = Box::pin(client.contain_device_with_statements(id, &order, FIRST_WAIT));
        Ok(guard.order(given, |(report, _)| &report.device).await?)
    };
    let query =
        async |id: String, left| client.describe_containment_with_statements(&id, left).await;
    let firewalls = Firewalls::new(client);
    let switches = Switches::new(client, &firewalls, &arguments.order.include);
    let follow = async |report: StatedReport| {
        note_bypasses(client, &report.0).await;
        let device = report.0.device.clone();
        let outcome = wait.follow(&query, report).await;
        outcome.with_effects(futures::join!(
            Box::pin(firewall_effect(&firewalls, &guard, &device)),
            Box::pin(switches.effect(&device)),
        ))
    };
    let ordered = each::run(global, client, ids, order_one, follow).await;
    print_warnings(guard.finish());
    if arguments.yes {
        // The order has not waited for the check, which only warns now.
        drop(check_services().await);
    }
    note_addresses(client, ids, order.level, &firewalls, ordered).await
}

/// Routers report an order by its epoch, which a repetition with other addresses does not change.
async fn firewall_effect(
    firewalls: &Firewalls<'_>,
    guard: &OrderGuard<'_>,
    device: &Device,
) -> Option<FirewallEffect> {
    let effect = firewalls.effect(device).await?;
    let is_outdated = matches!(
        (guard.now_spares(&device.id).await, effect.state),
        (Some(true), FirewallState::Applied) | (Some(false), FirewallState::NotApplied)
    );
    if !is_outdated || effect.is_port_isolated {
        return Some(effect);
    }

    let message = format!(
        "its addresses have changed; see `ward device show {}` in 10 s",
        device.id
    );
    Some(FirewallEffect::new(FirewallState::Pending, message))
}

/// After the order, since a route may be stored until then.
async fn note_addresses(
    client: &Client,
    ids: &[String],
    level: ContainLevel,
    firewalls: &Firewalls<'_>,
    ordered: Result<(), Failure>,
) -> Result<(), Failure> {
    let is_refused = ordered
        .as_ref()
        .is_err_and(|failure| ids.len() == 1 && *failure.reason() != Reason::DEADLINE);
    if firewalls.isolated_ports() == ids.len() {
        let notes = Box::pin(route_checks::notes_for_isolated_ports(client, ids)).await;
        notes.into_iter().for_each(print_note);
    } else if !is_refused {
        route_checks::addresses(client, ids, level).await;
    }
    ordered
}

/// Revokes devices, and waits as long as was asked.
pub(super) async fn revoke(
    global: &GlobalOptions,
    client: &Client,
    arguments: RevokeArguments,
) -> Result<(), Failure> {
    let ids = &arguments.devices.ids;
    if !arguments.yes {
        let included = &arguments.order.include;
        Box::pin(impact::warn_of_included(
            client,
            ContainLevel::Revoke,
            included,
        ))
        .await;
        impact::announce(client, ids, &ContainOrder::of(ContainLevel::Revoke)).await;
        confirm::confirm_devices(global, client, ids).await?;
    }
    let case = case(&arguments.order);
    let wait = Wait::of(arguments.order.wait);
    let guard = OrderGuard::new(client, ids, ContainLevel::Revoke, &arguments.order.include);
    let order_one = async |id: &str| {
        let given = Box::pin(client.revoke_device_with_statements(id, case.as_deref()));
        Ok(guard.order(given, |(report, _)| &report.device).await?)
    };
    let query =
        async |id: String, left| client.describe_containment_with_statements(&id, left).await;
    let firewalls = Firewalls::new(client);
    let switches = Switches::new(client, &firewalls, &arguments.order.include);
    let follow = async |report: StatedReport| {
        note_bypasses(client, &report.0).await;
        let device = report.0.device.clone();
        let outcome = wait.follow(&query, report).await;
        outcome.with_effects(futures::join!(
            Box::pin(firewall_effect(&firewalls, &guard, &device)),
            Box::pin(switches.effect(&device)),
        ))
    };
    let ordered = each::run(global, client, ids, order_one, follow).await;
    print_warnings(guard.finish());
    note_addresses(client, ids, ContainLevel::Revoke, &firewalls, ordered).await
}

/// Retires devices, and waits as a revocation does.
pub(super) async fn retire(
    global: &GlobalOptions,
    client: &Client,
    arguments: RetireArguments,
) -> Result<(), Failure> {
    let ids = &arguments.devices.ids;
    if !arguments.yes {
        impact::announce(client, ids, &ContainOrder::of(ContainLevel::Revoke)).await;
        confirm::confirm_retirement(global, client, ids).await?;
    }
    print_warnings(care::guard(client, care::Change::Retire(ids)).await?);

    let wait = Wait::of(arguments.wait);
    let order_one = async |id: &str| {
        let device = client.retire_device(id).await?;
        if !device.is_retired() {
            match Box::pin(care::forget_revoked(client, id)).await {
                Ok(warnings) => print_warnings(warnings),
                Err(error) => print_note(format_args!(
                    "warning: firewalls may still filter a former address of {id}: {error}"
                )),
            }
        }
        Ok(device)
    };
    let query =
        async |id: String, left| client.describe_containment_with_statements(&id, left).await;
    let follow = async |device: Device| match query(device.id.clone(), FIRST_WAIT).await {
        Ok(report) => wait.follow(&query, report).await,
        Err(error) => {
            let failure = wait.seconds.map(|_| progress_unknown(error));
            Outcome::ordered(ReportView::new(device, None, Vec::new()), failure)
        }
    };
    each::run(global, client, ids, order_one, follow).await?;
    print_note(
        "The routes in the cluster are removed. What was archived stays for its retention period; \
         `ward device add ID --anew` uses the id again.",
    );
    Ok(())
}

/// As long as the cluster waits for the gateways before it answers an order.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// Ends the orders in force for devices. Fails if a box or a switch may still apply one.
pub(super) async fn release(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
) -> Result<(), Failure> {
    let order_one = async |id: &str| Ok(client.release_device(id).await?);
    let firewalls = Firewalls::new(client);
    let switches = Switches::new(client, &firewalls, &[]);
    let follow = async |device| {
        let ((port, firewall), switch) = futures::join!(
            Box::pin(firewalls.effects(&device)),
            Box::pin(switches.effect(&device)),
        );

        let unconfirmed = port.filter(|it| it.state != FirewallState::Applied);
        let failure = unconfirmed.map(|it| Failure::new(Reason::DEADLINE, it.message));

        let report = ReportView::new(device, Some(true), Vec::new());
        Outcome::ordered(report, failure).with_effects((firewall, switch))
    };
    let released = each::run(global, client, ids, order_one, follow).await;
    if released.is_ok() {
        Box::pin(note_local_orders(client, ids)).await;
    }
    released
}

/// A release ends no isolation that was ordered on a gateway's own host.
async fn note_local_orders(client: &Client, ids: &[String]) {
    let report = client.cluster_report().await;
    for (gateway, orders) in report.map(|it| it.local_orders).unwrap_or_default() {
        for order in orders {
            if order.kind == LocalOrderKind::IsolateDevice && ids.contains(&order.target) {
                print_note(local_order_text::sentence(&gateway, &order));
            }
        }
    }
}

/// What `show` shows of a device's containment.
#[derive(Serialize)]
pub(super) struct ContainmentView {
    #[serde(flatten)]
    pub(super) report: ReportView,
    /// The oldest first; null if the leader was not reached.
    pub(super) containment_history: Option<Vec<Containment>>,
    /// Where the device can communicate whatever is ordered.
    pub(super) warnings: Vec<String>,
}

/// Describes a device, and its orders where the leader can be asked.
pub(super) async fn describe(client: &Client, id: &str) -> Result<ContainmentView, Failure> {
    let (device, detail) =
        futures::join!(client.describe_device(id), client.containment_detail(id));
    let device = device?;

    let firewalls = Firewalls::new(client);
    let mut switch = None;
    if device.containment.ordered_ms != 0 && !device.is_retired() {
        switch = Box::pin(Switches::new(client, &firewalls, &[]).present_effect(&device)).await;
    }

    let mut firewall = None;
    let mut warnings = Vec::new();
    if device.containment.level >= ContainLevel::Restrict && !device.is_retired() {
        let ids = [id.to_owned()];
        firewall = Box::pin(firewalls.effect(&device)).await;
        warnings = match &firewall {
            Some(effect) if effect.is_port_isolated => {
                route_checks::notes_for_isolated_ports(client, &ids).await
            }
            Some(_) | None => route_checks::notes(client, &ids).await,
        };
    }

    let (mut report, containment_history): (ReportView, _) = match detail {
        Ok(mut detail) => {
            warnings.extend(bypass_notes(id, &detail.bypassed_routes));
            warnings.extend(plain_text_end::pending_warning(&detail.report));
            detail.report.device.inventory = device.inventory;
            (
                (detail.report, detail.stated_by).into(),
                Some(detail.history),
            )
        }
        Err(error) => {
            print_note(format_args!(
                "without containment orders and their progress: {error}"
            ));
            (ReportView::new(device, None, Vec::new()), None)
        }
    };
    report.firewall = firewall;
    report.switch = switch;
    Ok(ContainmentView {
        report,
        containment_history,
        warnings,
    })
}

/// The case as it is stored; prints a note if that differs from what was typed.
fn case(order: &OrderArguments) -> Option<String> {
    let case = Some(case_label(&order.case)).filter(|case| !case.is_empty())?;
    if case != order.case {
        print_note(format_args!("the case is kept as {case}"));
    }
    Some(case)
}

/// The deadline for waiting until orders are enforced; they stay in force in any case.
struct Wait {
    seconds: Option<u32>,
    end: Instant,
}

impl Wait {
    fn of(seconds: Option<u32>) -> Self {
        Self {
            seconds,
            end: sys::clock::monotonic() + Duration::from_secs(seconds.unwrap_or(0).into()),
        }
    }

    /// Polls until the order is complete or the deadline passes, which is a failure. Polls at least
    /// once: the deadline may have passed while waiting for other orders. Polling needs its own
    /// permission, which a caller who does not wait does not need.
    async fn follow(
        &self,
        query: &impl AsyncFn(String, Duration) -> Result<StatedReport, common::error::Error>,
        mut report: StatedReport,
    ) -> Outcome {
        let Some(seconds) = self.seconds else {
            return Outcome::ordered(report.into(), None);
        };
        let mut is_over = false;
        while !report.0.is_complete() && !is_over {
            let left = self.end.saturating_duration_since(sys::clock::monotonic());
            is_over = left.is_zero();
            match query(report.0.device.id.clone(), left).await {
                Ok(further) => report = further,
                Err(error) => {
                    return Outcome::ordered(report.into(), Some(progress_unknown(error)));
                }
            }
        }
        let late = (!report.0.is_complete()).then(|| not_complete(&report.0, seconds));
        Outcome::ordered(report.into(), late)
    }
}

fn progress_unknown(error: common::error::Error) -> Failure {
    Failure::from(error).of("the order is recorded, and its progress cannot be read")
}

fn not_complete(report: &ContainmentReport, seconds: u32) -> Failure {
    let gateways = report.pending.iter().map(|gateway| &*gateway.gateway_id);
    let gateways = gateways.collect::<Vec<_>>().join(", ");
    let id = &report.device.id;
    if let Some(edge) = report.pending.iter().find(|gateway| gateway.is_bypassed()) {
        let sentence = format!(
            "the order is recorded, and after {seconds} s {id} may still pass {}, whose firewall \
             rules are not confirmed; {BYPASS_REMEDY}, or block the device in the network",
            edge.gateway_id
        );
        return Failure::new(Reason::DEADLINE, sentence);
    }
    let mut pending = report.pending.iter();
    if let Some(edge) = pending.find(|it| it.remaining == routes::UNLIMITED_WAIT) {
        let sentence = format!(
            "the order is recorded, and after {seconds} s a present or former host of {gateways} \
             had not confirmed it; it waits for {} without a limit: {}",
            edge.gateway_id,
            unlimited_wait_advice(&edge.gateway_id)
        );
        return Failure::new(Reason::DEADLINE, sentence);
    }
    let sentence = format!(
        "the order is recorded, and after {seconds} s a present or former host of {gateways} had \
         not confirmed it; check with `ward device show {id}`. For a host that is lost or was \
         replaced, see `ward cluster confirm-gateway-off --help`"
    );
    Failure::new(Reason::DEADLINE, sentence)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use envelope::id::KeyId;
    use kms_client::model::{Containment, DeviceState, PendingGateway};

    use super::*;

    /// An order that one gateway has not carried out.
    fn pending() -> ContainmentReport {
        let edge = PendingGateway {
            gateway_id: "edge".to_owned(),
            remaining: Duration::from_secs(60),
        };
        ContainmentReport {
            device: Device {
                id: "mon-1".to_owned(),
                inventory: None,
                state: DeviceState::Active,
                key_id: KeyId::from_bytes([1; 16]),
                gateway: None,
                enrolled_ms: 0,
                revision: 1,
                containment: Containment::default(),
                offline_allowance: Duration::ZERO,
            },
            pending: vec![edge],
        }
    }

    /// How often it is asked how far an order is carried out, where the second answer says that it
    /// is complete.
    async fn status_requests(wait: Option<u32>) -> u32 {
        let status_requests = Cell::new(0);
        let query = async |_: String, _: Duration| {
            status_requests.set(status_requests.get() + 1);
            let mut report = pending();
            report
                .pending
                .truncate(usize::from(status_requests.get() < 2));
            Ok((report, Vec::new()))
        };
        Wait::of(wait).follow(&query, (pending(), Vec::new())).await;
        status_requests.get()
    }

    // Mutations: a caller who may contain a device but not query it gets a failure; an order whose
    // deadline passes before it is polled counts as not enforced.
    #[tokio::test]
    async fn the_progress_of_an_order_is_requested_only_with_wait() {
        assert_eq!(status_requests(None).await, 0);
        assert_eq!(status_requests(Some(0)).await, 1);
        assert_eq!(status_requests(Some(60)).await, 2);
    }

    #[test]
    fn the_wait_for_a_box_has_no_limit_and_is_no_bypass() {
        let mut report = pending();
        report.pending[0].remaining = routes::UNLIMITED_WAIT;
        let failure = format!("{:?}", not_complete(&report, 5));
        assert!(failure.contains("without a limit"), "{failure}");
        assert!(failure.contains("confirm-gateway-off edge"), "{failure}");
        assert!(failure.contains("former host of edge"), "{failure}");
        assert!(failure.contains("ward unseal"), "{failure}");
        assert!(!failure.contains("rules-follow"), "{failure}");
    }
}
