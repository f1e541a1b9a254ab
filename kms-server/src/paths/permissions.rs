//! What the policies permit of a route: its flows, and the certificate that its edge needs.

use std::collections::BTreeSet;

use common::decision::DecisionOutcome;
use common::error::Error;
use routes::flow_policy::{Flow, FlowPolicies};

use super::route::Route;
use crate::policy::{
    Action, DeviceRef, Engine, GatewayRole, Principal, PrincipalKind, Request, RequestAttributes,
    RequestEnvironment, Resource,
};
use crate::state::RouteKey;

/// One set of policies.
pub(super) struct Permissions<'a> {
    engine: &'a Engine,
    /// As gateways get them, with their ends.
    flows: FlowPolicies,
}

impl<'a> Permissions<'a> {
    /// # Errors
    /// If a policy about flows cannot be read as a gateway reads it.
    pub(super) fn of(engine: &'a Engine) -> Result<Self, Error> {
        let flows = FlowPolicies::read(engine.flow_policies())?;
        Ok(Self { engine, flows })
    }

    pub(super) fn has_same_flows(&self, other: &Self) -> bool {
        self.flows.texts() == other.flows.texts()
    }

    /// The coming times at which a flow may be decided otherwise.
    pub(super) fn boundaries(&self, now_ms: u64) -> BTreeSet<u64> {
        if !self.flows.depends_on_time() {
            return BTreeSet::new();
        }
        self.engine.with_current(|set| set.flow_boundaries(now_ms))
    }

    pub(super) fn permits_flow(&self, key: &RouteKey, route: &Route, time_ms: u64) -> bool {
        let flow = Flow {
            device: &key.device_id,
            gateway: Some(route.assigned.as_str()).filter(|name| !name.is_empty()),
            service: &key.service,
            protocol: &route.protocol,
            now_ms: time_ms,
        };
        self.flows.decide(&flow).ruling == DecisionOutcome::Allowed
    }

    /// Whether an edge of the route may get the device's certificate.
    pub(super) fn permits_edge(&self, key: &RouteKey, route: &Route, now_ms: u64) -> bool {
        let is_assigned = !route.assigned.is_empty();
        let permits = |gateway: &str| {
            let device = DeviceRef {
                id: &key.device_id,
                gateway: is_assigned.then_some(gateway),
            };
            self.permits_certificate(gateway, device, now_ms)
        };

        // Policies know a group as the gateway of that name. Both it and the member need the right.
        let permits_group = !is_assigned || permits(&route.assigned);
        permits_group && route.paths.iter().any(|path| permits(&path.edge))
    }

    fn permits_certificate(&self, gateway: &str, device: DeviceRef<'_>, now_ms: u64) -> bool {
        let principal = Principal {
            kind: PrincipalKind::Gateway(Some(GatewayRole::Edge)),
            id: gateway.to_owned(),
            login: None,
        };

        let request = Request {
            principal: &principal,
            action: Action::IssueDeviceCertificate,
            resource: Resource::Device(device),
            facts: RequestAttributes::None,
            circumstances: RequestEnvironment {
                now_ms,
                approved: false,
            },
        };
        self.engine.authorize(&request).is_ok()
    }
}
