//! Whether the RADIUS hosts answer as the cluster demands.

use collector_api::v1::RadiusHost;
use common::status::Status;
use common::text::first_of;
use common::time::date_and_minute;

/// `digest` is that of the cluster's present declarations, if the caller has read them.
pub fn host_status(id: &str, reports: &[RadiusHost], digest: Option<&str>) -> Status {
    let Some(host) = reports.iter().find(|host| host.id == id) else {
        return Status::unknown("it has not reported since the collector's start");
    };

    if !host.reporting {
        let since = date_and_minute(host.reported_ms);
        return Status::unknown(format!("it has not reported since {since}"));
    }
    if !host.error.is_empty() {
        return Status::bad(&host.error, "see the log of `ward vlan follow` there");
    }
    if !host.retained.is_empty() {
        return Status::bad(
            format!(
                "it retains former VLANs that the cluster has lost or changed, of {}",
                first_of(&host.retained, NAMES_SHOWN)
            ),
            "name each with `ward vlan assign SEGMENT --include DEVICE` or `ward vlan remove`; \
             first add a device again if a restore has lost it",
        );
    }

    if host.digest.is_empty() || digest.is_some_and(|digest| digest != host.digest) {
        return Status::unknown("it has not loaded the last change yet");
    }
    Status::observed_now("FreeRADIUS answers with its entries")
}

/// A sentence for the collector's status.
#[must_use]
pub fn host_warning(host: &RadiusHost) -> Option<String> {
    let status = host_status(&host.id, std::slice::from_ref(host), None);

    (status.is_bad() || !host.reporting).then(|| format!("The RADIUS host {}: {status}.", host.id))
}

const NAMES_SHOWN: usize = 10;
