//! Finds the reverse route that is meant, stores a change of it, and waits until the gateways have
//! applied that.

use std::collections::BTreeSet;
use std::time::Duration;

use common::error::Error;
use kms_client::Client;
use kms_client::model::{RouteList, RoutesChanged, StoredReverseRoute};
use routes::{ReverseRoute, check};
use segments::care::{Change, Warnings, guard};

use crate::rollout::{
    GatewayError, IDLE_TIMEOUT, POLL_INTERVAL_MAX, POLL_INTERVAL_MIN, Rollout, during,
};

/// The reverse route that a name means among the routes of one device; `None` if it means a route
/// in the other direction, or none. With `is_reverse` it must mean a reverse route.
pub fn find<'a>(
    (list, reverse): &'a (RouteList, Vec<StoredReverseRoute>),
    device: &str,
    service: Option<&str>,
    is_reverse: bool,
) -> Result<Option<&'a StoredReverseRoute>, Error> {
    let is_named = |it: &&StoredReverseRoute| service.is_none_or(|name| it.route.service == name);
    let found: Vec<_> = reverse.iter().filter(is_named).collect();
    let forward = list
        .routes
        .iter()
        .filter(|_| service.is_none() && !is_reverse);
    let forward: Vec<_> = forward.map(|(route, _)| route.service.clone()).collect();
    match found[..] {
        [] if is_reverse => Err(Error::invalid(format!(
            "{device} has no such reverse route in the cluster: `ward route show {device}` lists \
             its routes; those in a gateway.toml are changed there"
        ))),
        [] => Ok(None),
        [only] if forward.is_empty() => Ok(Some(only)),
        _ => {
            let names = found
                .iter()
                .map(|it| it.route.service.clone() + " (reverse)");
            let names: Vec<_> = forward.into_iter().chain(names).collect();
            Err(Error::invalid(format!(
                "{device} has the routes {}: name one with --service",
                names.join(", ")
            )))
        }
    }
}

/// A change of one reverse route.
pub struct ReverseChange<'a> {
    /// As it was read; `None` for a new route.
    pub before: Option<&'a StoredReverseRoute>,
    /// What is stored, or what is removed.
    pub route: &'a ReverseRoute,
    pub is_removal: bool,
}

impl ReverseChange<'_> {
    /// Stores it if the route is still as `before`; `None` if there is nothing to store.
    pub async fn store(&self, client: &Client) -> Result<(Option<RoutesChanged>, Warnings), Error> {
        let expected = Some(self.before.map_or(0, |it| it.status.revision));
        if self.is_removal {
            let warnings = guard(client, Change::RemoveReverseRoute(self.route)).await?;
            let stored = client
                .remove_reverse_route(&self.route.name(), expected)
                .await?;
            return Ok((Some(stored), warnings));
        }
        if self.before.is_some_and(|it| it.route == *self.route) {
            return Ok(Default::default());
        }

        check::reverse_route(self.route)?;
        let warnings = guard(client, Change::PutReverseRoute(self.route)).await?;
        let stored = client.put_reverse_route(self.route, expected).await?;
        Ok((Some(stored), warnings))
    }

    /// Polls until no gateway is pending. With `timeout`, one that still is then is a failure.
    pub async fn roll_out(
        &self,
        client: &Client,
        stored: Option<RoutesChanged>,
        timeout: Option<Duration>,
    ) -> Result<Rollout, Error> {
        let end = sys::clock::monotonic() + timeout.unwrap_or(IDLE_TIMEOUT);
        let mut interval = POLL_INTERVAL_MIN;
        loop {
            let listed = client.list_routes_with_reverse(Some(&self.route.device));
            let (list, reverse) = listed.await.map_err(|error| {
                let outcome = "the change is stored, and its progress cannot be read";
                during(outcome, &error)
            })?;
            let mut rollout = self.state(&list, &reverse, stored);
            if rollout.pending.is_empty() || sys::clock::monotonic() >= end {
                rollout.is_required = timeout.is_some();
                return Ok(rollout);
            }
            tokio::time::sleep(interval).await;
            interval = (interval * 3 / 2).min(POLL_INTERVAL_MAX);
        }
    }

    fn state(
        &self,
        list: &RouteList,
        reverse: &[StoredReverseRoute],
        stored: Option<RoutesChanged>,
    ) -> Rollout {
        let mut rollout = Rollout {
            revision: stored.map(|it| it.revision),
            enrolled: stored.map_or(0, |it| it.enrolled),
            ..Rollout::default()
        };
        let mut applied = BTreeSet::new();
        // No route's status has the gateways that must let go of it.
        let former = self.before.map_or(&[][..], |it| &it.gateways);
        // A move of the device has stored the route already.
        let moved = self.before.map(|it| it.status.revision);
        let gateways = list.gateways.iter();
        for gateway in gateways.filter(|it| former.contains(&it.gateway_id)) {
            if gateway.revision < rollout.revision.or(moved) {
                rollout.pending.insert(gateway.gateway_id.clone());
            }
            applied.insert(gateway.gateway_id.clone());
        }
        let name = self.route.name();
        if let Some(now) = reverse.iter().find(|it| it.route.name() == name) {
            applied.extend(now.gateways.iter().cloned());
            rollout.pending.extend(now.status.pending.iter().cloned());
            for (gateway, message) in now.status.errors.iter().cloned() {
                applied.remove(&gateway);
                rollout.errors.push(GatewayError {
                    gateway,
                    entry: name.clone(),
                    message,
                });
            }
        }
        rollout.applied = &applied - &rollout.pending;
        rollout
    }
}
