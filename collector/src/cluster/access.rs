//! Asks the cluster whether a caller is permitted, and remembers the answer for a moment.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::model::CollectorAction;
use rustls::pki_types::CertificateDer;
use tokio::time::timeout;

use crate::limits::{DECISIONS_MAX, DENIAL_TTL, PERMISSION_TTL, REVIEW_TIMEOUT};

/// The decisions of the cluster.
pub(crate) struct Access {
    client: Client,
    decisions: Mutex<HashMap<Key, Decision>>,
}

type Key = (CertificateDer<'static>, CollectorAction);

#[derive(Clone)]
struct Decision {
    /// Why the caller is refused; `None` if it is permitted.
    refusal: Option<(Reason, String)>,
    expires: Instant,
}

impl Access {
    pub(crate) fn new(client: Client) -> Self {
        let decisions = Mutex::default();
        Self { client, decisions }
    }

    /// Succeeds if the holder of a verified certificate may do this.
    ///
    /// While the KMS is away, a gateway that was permitted stays so: its reports disclose nothing.
    /// Readers are refused, since they may have been revoked.
    pub(crate) async fn check(
        &self,
        certificate: &CertificateDer<'static>,
        action: CollectorAction,
    ) -> Result<(), Error> {
        let key = (certificate.clone(), action);
        let earlier = self.locked().get(&key).cloned();
        if let Some(earlier) = &earlier
            && sys::clock::monotonic() < earlier.expires
        {
            return earlier.result();
        }
        let began = sys::clock::monotonic();
        let review = timeout(
            REVIEW_TIMEOUT,
            self.client.review_access(certificate, action),
        );
        let was_permitted = earlier.is_some_and(|earlier| earlier.refusal.is_none());
        let (refusal, expires) = match review.await {
            Ok(Ok(())) => (None, began + PERMISSION_TTL),
            Ok(Err(error)) if is_refusal(&error) => {
                let message = format!("the collector may not answer this caller: {error}");
                (Some((error.reason(), message)), began + DENIAL_TTL)
            }
            Ok(Err(_)) | Err(_) if was_permitted && action == CollectorAction::ReportEvents => {
                (None, sys::clock::monotonic() + PERMISSION_TTL)
            }
            Ok(Err(error)) => return Err(undecided(&error.to_string())),
            Err(_) => return Err(undecided("no node answers")),
        };
        let decision = Decision { refusal, expires };
        let result = decision.result();
        self.remember(key, decision);
        result
    }

    /// Returns when the audit log has what a caller is about to change. The cluster decides again.
    pub(crate) async fn record_change(
        &self,
        certificate: &CertificateDer<'static>,
        change: &str,
    ) -> Result<(), Error> {
        match timeout(
            REVIEW_TIMEOUT,
            self.client.review_change(certificate, change),
        )
        .await
        {
            Ok(Err(error)) if !is_refusal(&error) => Err(undecided(&error.to_string())),
            Ok(decided) => decided,
            Err(_) => Err(undecided("no node answers")),
        }
    }

    fn remember(&self, key: Key, decision: Decision) {
        let mut decisions = self.locked();
        if decisions.len() >= DECISIONS_MAX {
            let now = sys::clock::monotonic();
            decisions.retain(|_, decision| now < decision.expires);
        }
        if decisions.len() < DECISIONS_MAX || decisions.contains_key(&key) {
            decisions.insert(key, decision);
        }
    }

    fn locked(&self) -> MutexGuard<'_, HashMap<Key, Decision>> {
        let locked = self.decisions.lock();
        locked.unwrap_or_else(PoisonError::into_inner)
    }
}

impl Decision {
    fn result(&self) -> Result<(), Error> {
        let refusal = self.refusal.as_ref();
        refusal.map_or(Ok(()), |(reason, message)| {
            Err(Error::new(*reason, message))
        })
    }
}

fn is_refusal(error: &Error) -> bool {
    let refusals = [
        Reason::Denied,
        Reason::Unauthenticated,
        Reason::InvalidArgument,
    ];
    refusals.contains(&error.reason())
}

fn undecided(cause: &str) -> Error {
    let message = format!("the collector cannot ask the cluster who is permitted ({cause})");
    Error::new(Reason::Unavailable, message)
}
