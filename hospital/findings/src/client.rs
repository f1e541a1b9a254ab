//! Reads findings from the registered collector.

use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;

/// The collector of a cluster, under the identity of a client.
#[derive(Clone)]
pub struct Findings {
    pub collector: CollectorClient,
}

impl Findings {
    /// Asks the cluster where its collector is.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` when none is registered.
    pub async fn connect(client: &Client) -> Result<Self, Error> {
        let endpoint = client.collector_endpoint().await?.ok_or_else(|| {
            let message = "findings need a collector, and none is registered; `ward collector \
                           register` names one";
            Error::new(Reason::Unavailable, message)
        })?;
        let collector = inventory::collector_client(client, &endpoint)?;
        Ok(Self { collector })
    }

    /// One finding with all its devices, after every earlier write.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when there is none with this number.
    pub async fn get(&self, number: u64) -> Result<v1::Finding, Error> {
        let request = v1::ListFindingsRequest {
            number,
            with_occurrences: true,
            refresh: true,
            ..v1::ListFindingsRequest::default()
        };
        let found = self.collector.list_findings(request).await?.findings.pop();
        found.filter(|it| it.number == number).ok_or_else(|| {
            let message = format!("there is no finding F-{number}; `ward finding list` shows them");
            Error::new(Reason::InvalidArgument, message)
        })
    }
}
