//! Reads which revoked and replaced identities the nodes have refused.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use kms_client::Client;
use kms_client::client::RefusedIdentity;

/// The nodes' last answer, and when it arrived.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<Option<(Instant, Vec<RefusedIdentity>)>>);

impl Refusals {
    /// Reads them, and returns whether there is a new identity. After a failure the last answer
    /// stays; reading the declarations reports a cluster that cannot be reached.
    pub(crate) async fn read(&self, client: &Client) -> bool {
        let identities = match Box::pin(client.refused_identities()).await {
            Ok(identities) => identities,
            Err(error) => {
                tracing::debug!("refused identities were not read: {error}");
                return false;
            }
        };
        let known = BTreeSet::from_iter(self.latest().into_iter().map(|it| it.identity));
        let has_new = identities.iter().any(|it| !known.contains(&it.identity));
        let mut answer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *answer = Some((sys::clock::monotonic(), identities));
        has_new
    }

    /// Whether the nodes have answered one of the last polls.
    pub(crate) fn is_current(&self) -> bool {
        let answer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        answer
            .as_ref()
            .is_some_and(|(arrived, _)| arrived.elapsed() < 6 * REFUSALS_POLL)
    }

    /// The last answer, with the ages that its calls have now.
    pub(crate) fn latest(&self) -> Vec<RefusedIdentity> {
        let answer = self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let Some((arrived, mut identities)) = answer else {
            return Vec::new();
        };
        let elapsed_ms = arrived.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        for identity in &mut identities {
            identity.age_ms = identity.age_ms.saturating_add(elapsed_ms);
        }
        identities
    }
}

/// How often they are read. A reading leaves no audit record.
pub(crate) const REFUSALS_POLL: Duration = Duration::from_secs(10);
