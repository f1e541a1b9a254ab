//! Reports the orders that were given on a gateway's own host. For Ward's gateways alone.

use common::error::Error;
use common::local_order::{LocalOrder, digest};
use tokio::sync::watch;
use ward_proto::v1;

use super::Client;

impl Client {
    /// Changes with each lease: the digest of the local orders that the cluster knows, if it takes
    /// reports of them.
    #[doc(hidden)]
    #[must_use]
    pub fn local_orders_digests(&self) -> watch::Receiver<Option<u64>> {
        self.inner.local_orders_digest.subscribe()
    }

    /// Reports all local orders of the calling gateway, unless the client's last lease has shown
    /// that the cluster knows them, or takes no such report.
    ///
    /// # Errors
    ///
    /// `CONFLICT` if the cluster has got another report since that lease; repeat it after the next.
    #[doc(hidden)]
    pub async fn report_local_orders(&self, orders: &[LocalOrder]) -> Result<(), Error> {
        let known_digest = *self.inner.local_orders_digest.borrow();
        let Some(known_digest) = known_digest.filter(|known| *known != digest(orders)) else {
            return Ok(());
        };

        let request = v1::ReportLocalOrdersRequest {
            orders: orders.iter().map(Into::into).collect(),
            known_digest,
        };
        self.call(request).await.map(drop)
    }
}
