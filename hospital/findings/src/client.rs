//! Reads findings from the registered collector.

use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::reason::Reason;
use inventory::NoCollector;
use inventory::limits::COLLECTOR_WAIT;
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
            let message = match NoCollector::of(client) {
                NoCollector::Unregistered => {
                    "findings need a collector, and none is registered; `ward collector register` \
                     names one"
                }
                NoCollector::Practice => {
                    "findings are not known: a practice cluster has no collector"
                }
            };
            Error::new(Reason::Unavailable, message)
        })?;
        let collector = inventory::collector_client(client, &endpoint)?;
        Ok(Self { collector })
    }

    /// The active indicators that list any of these SHA-256 digests. A cluster without a collector
    /// has no feeds.
    ///
    /// # Errors
    ///
    /// If the collector cannot be read, or cannot answer for all its indicators.
    pub async fn listed_digests(
        client: &Client,
        digests: &[String],
    ) -> Result<Vec<v1::Indicator>, Error> {
        if digests.is_empty() {
            return Ok(Vec::new());
        }
        let Some(endpoint) = client.collector_endpoint().await? else {
            return Ok(Vec::new());
        };

        let collector = inventory::collector_client(client, &endpoint)?;
        let request = v1::ListIndicatorsRequest {
            values: digests.to_vec(),
            ..v1::ListIndicatorsRequest::default()
        };
        let answer = collector.list_indicators(request);
        let mut listed = inventory::within(&collector, COLLECTOR_WAIT, answer).await?;

        // A collector before 0.4.0 answers with as many of all indicators as fit.
        listed.indicators.retain(|it| digests.contains(&it.value));
        if listed.indicators.is_empty() && listed.left_out > 0 {
            let message = "the collector is too old to search so many indicators; upgrade it";
            return Err(Error::new(Reason::Unavailable, message));
        }
        Ok(listed.indicators)
    }

    /// All findings with their devices, after every earlier write.
    ///
    /// # Errors
    ///
    /// If the collector does not answer in time.
    pub async fn all(&self) -> Result<Vec<v1::Finding>, Error> {
        let request = v1::ListFindingsRequest {
            with_occurrences: true,
            refresh: true,
            ..v1::ListFindingsRequest::default()
        };
        let answer = self.collector.list_findings(request);
        let listed = inventory::within(&self.collector, COLLECTOR_WAIT, answer).await?;
        Ok(listed.findings)
    }

    /// Some findings with all their devices, after every earlier write, in the collector's order.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when a number is that of none.
    pub async fn several(&self, numbers: &[u64]) -> Result<Vec<v1::Finding>, Error> {
        if let [only] = numbers {
            return Ok(vec![self.get(*only).await?]);
        }

        let mut found = self.all().await?;
        found.retain(|finding| numbers.contains(&finding.number));
        let is_missing = |number: &&u64| found.iter().all(|it| it.number != **number);
        match numbers.iter().find(is_missing) {
            Some(number) => Err(no_finding(*number)),
            None => Ok(found),
        }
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
        found
            .filter(|it| it.number == number)
            .ok_or_else(|| no_finding(number))
    }
}

fn no_finding(number: u64) -> Error {
    let message = format!("there is no finding F-{number}; `ward finding list` shows them");
    Error::new(Reason::InvalidArgument, message)
}
