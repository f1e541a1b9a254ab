//! Gateways: they announce themselves, hold leases and acknowledge orders; operators revoke them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use common::error::Error;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use super::nodes::Route;
use crate::model::{GatewayCondition, GatewayRole, Lease, condition_to_wire};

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
    /// answer any more. Orders wait for it until its last lease and the offline allowances have
    /// expired. An operator verb.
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

    /// Gets a lease: permission to forward until it ends. For gateways alone.
    ///
    /// It must not be used before every event of [`watch`](Self::watch) up to its index is carried
    /// out.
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
        let request = v1::RenewLeaseRequest {
            generation: 1,
            condition: condition.map(condition_to_wire),
        };
        // Stored before each attempt is sent; the answer belongs to the last one.
        let sent_at_ns = AtomicU64::new(0);
        let response = self.inner.retry(Route::AnyNode, |attempt| {
            let now_ns = u64::try_from(sys::clock::boottime().as_nanos()).unwrap_or(u64::MAX);
            sent_at_ns.store(now_ns, Ordering::Relaxed);
            attempt.send(request.clone())
        });
        let response = response.await?;
        Ok(Lease {
            index: response.index,
            sent_at: Duration::from_nanos(sent_at_ns.into_inner()),
            duration: Duration::from_millis(response.duration_ms),
        })
    }

    /// Reports that nothing of the device is forwarded against this order any more. For gateways
    /// alone; repeating it changes nothing.
    ///
    /// # Errors
    ///
    /// `DENIED` when the caller is not a gateway, `DEVICE_NOT_FOUND`, `CONFLICT` for an epoch that
    /// no order has had.
    pub async fn acknowledge_containment(&self, device_id: &str, epoch: u64) -> Result<(), Error> {
        let request = v1::AcknowledgeContainmentRequest {
            generation: 0,
            device_id: device_id.into(),
            epoch,
        };
        self.call(request).await.map(drop)
    }
}
