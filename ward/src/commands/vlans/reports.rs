//! What the RADIUS hosts have last reported to the collector.

use collector_api::v1::{GetCollectorStatusRequest, RadiusHost};
use common::error::Error;
use kms_client::Client;

pub(super) async fn read_reports(client: &Client) -> Result<Vec<RadiusHost>, Error> {
    let endpoint = client.collector_endpoint().await?;
    let endpoint = endpoint.ok_or_else(|| Error::invalid("no collector is registered"))?;

    let collector = inventory::collector_client(client, &endpoint)?;
    let status = collector.get_collector_status(GetCollectorStatusRequest {});
    let status = inventory::within(&collector, inventory::limits::COLLECTOR_STATUS_WAIT, status);
    Ok(status.await?.radius_hosts)
}

/// The id of a host that gives a device another VLAN than the cluster has for it.
pub(super) fn retaining_host<'a>(reports: &'a [RadiusHost], device_id: &str) -> Option<&'a str> {
    let retains = |host: &&RadiusHost| host.retained.iter().any(|id| id == device_id);
    reports.iter().find(retains).map(|host| host.id.as_str())
}
