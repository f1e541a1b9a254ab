//! Gateways: they announce themselves, hold leases and acknowledge orders; operators revoke them.

use std::net::IpAddr;
use std::time::Duration;

use common::error::Error;
use common::generation::Generation;
use net::identity::Incarnation;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use super::nodes::Route;
use crate::limits::REPORTED_ORDERS_MAX;
use crate::model::{
    ContainOrder, GatewayCondition, GatewayRole, HostReport, Lease, condition_to_wire,
    level_to_wire,
};

impl Client {
    /// Records that the calling gateway runs, and where its tunnel listener is if it is a core.
    ///
    /// # Errors
    ///
    /// `DENIED` when the caller is not a gateway.
    pub async fn announce_gateway(
        &self,
        role: GatewayRole,
        address: Option<&str>,
    ) -> Result<(), Error> {
        let request = v1::AnnounceGatewayRequest {
            role: role.as_str().into(),
            address: address.unwrap_or_default().into(),
            pid: std::process::id(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Revokes a gateway that is lost, stolen or taken out of use: it gets no lease, certificate or
    /// answer any more. Orders wait for it until its last lease and the offline allowances, if any,
    /// have expired. An operator verb.
    ///
    /// # Errors
    ///
    /// `GATEWAY_NOT_FOUND`.
    pub async fn revoke_gateway(&self, gateway_id: &str) -> Result<(), Error> {
        let request = admin::RevokeGatewayRequest {
            gateway_id: gateway_id.into(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// States that the former host of a revoked or replaced gateway is off, so that orders wait for
    /// it no longer; of a cloned gateway, that only one host is left. An operator verb.
    ///
    /// # Errors
    ///
    /// `GATEWAY_NOT_FOUND`; `CONFLICT` if the id has only its present host.
    pub async fn confirm_gateway_off(&self, gateway_id: &str) -> Result<(), Error> {
        let request = admin::ConfirmGatewayOffRequest {
            gateway_id: gateway_id.into(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Gets a lease: permission to forward until it ends. For gateways alone.
    ///
    /// It must not be used before every event of [`watch`](Self::watch) up to its index is carried
    /// out, and only with a device table of the generation of that index.
    ///
    /// # Errors
    ///
    /// `DENIED` when the caller is not a gateway, `NOT_LINEARIZABLE` and the like when no node
    /// reaches a majority.
    pub async fn renew_lease(&self) -> Result<Lease, Error> {
        self.renew_lease_with_condition(None).await
    }

    /// As [`renew_lease`](Self::renew_lease), and reports the gateway's condition, which the
    /// cluster's status shows.
    ///
    /// # Errors
    ///
    /// As [`renew_lease`](Self::renew_lease).
    pub async fn renew_lease_with_condition(
        &self,
        condition: Option<&GatewayCondition>,
    ) -> Result<Lease, Error> {
        let condition = condition.map(|it| condition_to_wire(it, &HostReport::default()));
        Ok(self.request_lease(condition.as_ref(), false).await?.0)
    }

    /// As [`renew_lease_with_condition`](Self::renew_lease_with_condition), for a program that
    /// knows edge groups; only such a member gets a lease. Also returns the gateway's group.
    ///
    /// # Errors
    ///
    /// As [`renew_lease`](Self::renew_lease).
    pub async fn renew_member_lease(
        &self,
        condition: Option<&GatewayCondition>,
    ) -> Result<(Lease, Option<String>), Error> {
        self.renew_lease_with_host(condition, &HostReport::default())
            .await
    }

    /// As [`renew_member_lease`](Self::renew_member_lease), and reports on the gateway's host with
    /// its condition.
    ///
    /// # Errors
    ///
    /// As [`renew_lease`](Self::renew_lease).
    #[doc(hidden)]
    pub async fn renew_lease_with_host(
        &self,
        condition: Option<&GatewayCondition>,
        host: &HostReport,
    ) -> Result<(Lease, Option<String>), Error> {
        let condition = condition.map(|it| condition_to_wire(it, host));
        self.request_lease(condition.as_ref(), true).await
    }

    /// Returns the gateways that report that their host has this floating address.
    ///
    /// # Errors
    ///
    /// As [`cluster_status`](Self::cluster_status).
    pub async fn floating_address_holders(&self, address: IpAddr) -> Result<Vec<String>, Error> {
        let status = self.call(v1::GetClusterStatusRequest::default()).await?;
        Ok(ward_proto::health::holders(&status, address))
    }

    async fn request_lease(
        &self,
        condition: Option<&v1::GatewayCondition>,
        knows_groups: bool,
    ) -> Result<(Lease, Option<String>), Error> {
        let response = self.inner.retry(Route::AnyNode, |attempt| {
            // A lease counts from the attempt that obtained it, which need not be the last one.
            let sent_at = sys::clock::boottime();
            let request = v1::RenewLeaseRequest {
                generation: attempt.generation.number(),
                condition: condition.cloned(),
                knows_groups,
            };
            async move {
                let response = attempt.send(request).await?;
                self.inner.generation.accept(response.get_ref().index)?;
                Ok(response.map(|granted| (granted, sent_at)))
            }
        });
        let (response, sent_at) = response.await?;
        self.inner.listed_runs.send_replace(response.runs);
        let digest = response.local_orders_digest;
        self.inner.local_orders_digest.send_replace(digest);

        let lease = Lease {
            index: response.index,
            sent_at,
            duration: Duration::from_millis(response.duration_ms),
        };
        Ok((
            lease,
            Some(response.group).filter(|group| !group.is_empty()),
        ))
    }

    /// Reports that nothing of the device is forwarded against this order any more. For gateways
    /// alone; repeating it changes nothing. The epoch is taken to be of the newest generation that
    /// this client has seen: a program that stores orders uses
    /// [`acknowledge_containment_in`](Self::acknowledge_containment_in).
    ///
    /// # Errors
    ///
    /// `DENIED` when the caller is not a gateway, `DEVICE_NOT_FOUND`, `CONFLICT` for an epoch that
    /// no order has had.
    pub async fn acknowledge_containment(&self, device_id: &str, epoch: u64) -> Result<(), Error> {
        self.acknowledge_containment_in(self.generation(), device_id, epoch)
            .await
    }

    /// As [`acknowledge_containment`](Self::acknowledge_containment), for an order that was
    /// received in this generation.
    ///
    /// # Errors
    ///
    /// The same; `CONFLICT` also when the cluster is in another generation.
    pub async fn acknowledge_containment_in(
        &self,
        generation: Generation,
        device_id: &str,
        epoch: u64,
    ) -> Result<(), Error> {
        let request = v1::AcknowledgeContainmentRequest {
            generation: generation.number(),
            device_id: device_id.into(),
            epoch,
            run_id: 0,
        };
        self.call(request).await.map(drop)
    }

    /// After a restore: reports all orders, by device id, and all ended incarnations of gateways
    /// that the calling gateway has from a former generation. The cluster adopts those that are
    /// stricter than its own. Once this has succeeded, later reports of the gateway change nothing.
    ///
    /// # Errors
    ///
    /// `DENIED` when the caller is not a gateway. After an error, repeat the whole report.
    pub async fn report_orders(
        &self,
        orders: &[(String, ContainOrder)],
        former: &[Incarnation],
    ) -> Result<(), Error> {
        let mut orders = orders.chunks(REPORTED_ORDERS_MAX);
        let mut former = former.chunks(REPORTED_ORDERS_MAX);
        let calls = orders.len().max(former.len()).max(1);
        for call in 1..=calls {
            let orders = orders.next();
            let former = former.next();
            let request = v1::ReportOrdersRequest {
                orders: orders.into_iter().flatten().map(order_to_wire).collect(),
                former: former.into_iter().flatten().map(former_to_wire).collect(),
                last: call == calls,
            };
            self.call(request).await?;
        }
        Ok(())
    }
}

fn order_to_wire((device_id, order): &(String, ContainOrder)) -> v1::HeldOrder {
    v1::HeldOrder {
        device_id: device_id.clone(),
        containment: Some(v1::Containment {
            level: level_to_wire(order.level).into(),
            services: order.services.clone(),
            case_id: order.case_id.clone().unwrap_or_default(),
            ..v1::Containment::default()
        }),
    }
}

pub(super) fn former_to_wire(last: &Incarnation) -> v1::FormerIncarnation {
    v1::FormerIncarnation {
        identity: format!("{}/{}", last.role, last.id),
        through: last.number,
    }
}
