//! What the RADIUS hosts have last reported to the collector.

use collector_api::v1::{GetCollectorStatusRequest, RadiusHost};
use common::error::Error;
use common::text::first_of;
use kms_client::Client;

use super::results::NAMES_SHOWN;
use crate::error::{Failure, Reason};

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

/// A server that gets only the cluster's entries would give those devices another VLAN, or none.
pub(super) fn refuse_while_retained(reports: &[RadiusHost]) -> Result<(), Failure> {
    let Some(host) = reports.iter().find(|host| !host.retained.is_empty()) else {
        return Ok(());
    };

    let sentence = format!(
        "only the RADIUS host {} still has the VLANs of {}; first name each as `ward vlan list` says",
        host.id,
        first_of(&host.retained, NAMES_SHOWN)
    );
    Err(Failure::new(Reason::CHECK_FAILED, sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_other_server_gets_the_entries_while_a_host_retains_a_vlan() {
        let mut reports = [RadiusHost::default(), RadiusHost::default()];
        assert!(refuse_while_retained(&reports).is_ok());

        reports[1].retained = vec!["vent-2".to_owned()];
        let failure = refuse_while_retained(&reports).unwrap_err();
        assert!(failure.sentence().contains("VLANs of vent-2"));
    }
}
