//! Reads which VLANs the hospital's RADIUS servers assign. `segments::vlan` has the rules.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::documents::RadiusSettings;

use crate::declared::Stored;
use crate::limits::IMPACT_SETTINGS_WAIT;

pub const SETTINGS_NAME: &str = "default";

/// The default, with the revision 0, until somebody has written them.
pub async fn load_settings(client: &Client) -> Result<Stored<RadiusSettings>, Error> {
    match client.document(DocumentKind::Radius, SETTINGS_NAME).await {
        Ok(Some(document)) => Stored::parse(&document),
        Ok(None) => Ok(Stored::default()),
        // An older cluster does not know the kind.
        Err(error) if error.reason() == Reason::InvalidArgument => Ok(Stored::default()),
        Err(error) => Err(error),
    }
}

/// 0 for none, and `None` if it cannot be read soon.
pub async fn quarantine_vlan(client: &Client) -> Option<u32> {
    let read = tokio::time::timeout(IMPACT_SETTINGS_WAIT, Box::pin(load_settings(client)));

    match read.await.ok()? {
        Ok(settings) => Some(settings.value.quarantine_vlan),
        Err(error) if error.reason() == Reason::VersionNewer => Some(0),
        Err(_) => None,
    }
}
