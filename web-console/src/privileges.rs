//! What an identity may do. This chooses the buttons; the cluster decides each change.

use std::sync::{Mutex, MutexGuard, PoisonError};

use common::decision::DecisionOutcome;
use common::error::Error;
use common::reason::Reason;
use common::text::first_of;
use kms_client::Client;
use kms_client::model::{AccessQuery, Resource};
use net::identity::Role;
use serde::Serialize;

use crate::limits::PRIVILEGES_INTERVAL;

/// The policies that let the identity change or decrypt something, as last read.
pub(crate) struct Privileges {
    client: Client,
    must_be_read_only: bool,
    /// Whether a login at this console gave the identity.
    is_personal: bool,
    policies: Mutex<Vec<String>>,
    /// Since when the cluster has not answered, and the error.
    outage: Mutex<Option<(u64, String)>>,
}

/// The buttons that the pages have.
#[derive(Clone, Copy, Default, Serialize)]
pub(crate) struct Buttons {
    contain: bool,
    release: bool,
    revoke: bool,
    edit: bool,
    decide: bool,
    change_feeds: bool,
}

impl Privileges {
    pub(crate) fn new(client: Client, must_be_read_only: bool) -> Self {
        Self {
            client,
            must_be_read_only,
            is_personal: false,
            policies: Mutex::default(),
            outage: Mutex::default(),
        }
    }

    /// Those of a person who has logged in at this console.
    pub(crate) fn personal(client: Client) -> Self {
        Self {
            is_personal: true,
            ..Self::new(client, false)
        }
    }

    /// Reads them. Fails if the identity must be read-only and is not.
    pub(crate) async fn check(&self) -> Result<(), Error> {
        let policies = Box::pin(self.client.own_privileges()).await?;
        lock(&self.policies).clone_from(&policies);
        if !self.must_be_read_only || policies.is_empty() {
            return Ok(());
        }
        let message = format!(
            "--listen needs an identity that may only read, and {} may change or decrypt (by {}); \
             enrol one with `ward token add console --role operator --as viewer`",
            self.name(),
            first_of(&policies, 3)
        );
        Err(Error::new(Reason::Denied, message))
    }

    /// Checks them again and again. Returns when the identity is revoked, or is no longer read-only
    /// and must be.
    pub(crate) async fn until_refused(&self) -> Error {
        loop {
            tokio::time::sleep(PRIVILEGES_INTERVAL).await;
            match self.check().await {
                Ok(()) => *lock(&self.outage) = None,
                Err(error) if error.reason() == Reason::Denied => return error,
                Err(error) => {
                    let mut outage = lock(&self.outage);
                    outage.get_or_insert_with(|| (sys::clock::wall_ms(), error.to_string()));
                }
            }
        }
    }

    /// Since when the cluster has not answered, and why.
    pub(crate) fn outage(&self) -> Option<(u64, String)> {
        lock(&self.outage).clone()
    }

    pub(crate) fn name(&self) -> String {
        self.client.id().id().to_owned()
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.must_be_read_only || lock(&self.policies).is_empty()
    }

    /// By the built-in policies of the roles. A policy of the hospital may permit anything.
    pub(crate) fn buttons(&self) -> Buttons {
        if self.must_be_read_only || self.client.id().role() != Role::Operator {
            return Buttons::default();
        }
        let has_own_policy = lock(&self.policies)
            .iter()
            .any(|it| !it.starts_with("ward:"));
        let contain = has_own_policy || self.has_any(&CONTAINING);
        let decide = has_own_policy || self.has_any(&DECIDING);
        Buttons {
            contain,
            release: contain,
            revoke: contain && !self.is_personal,
            edit: has_own_policy || self.has_any(&EDITING),
            decide,
            change_feeds: decide && !self.is_personal,
        }
    }

    /// The roles that may contain devices may also rotate keys.
    pub(crate) fn may_rotate(&self) -> bool {
        self.buttons().contain
    }

    /// They may also approve.
    pub(crate) fn may_approve(&self) -> bool {
        self.buttons().contain
    }

    /// How the cluster would decide an action on a device; `None` if the identity may not ask.
    pub(crate) async fn decision(&self, action: &str, device_id: &str) -> Option<DecisionOutcome> {
        if !self.has_any(&READING_POLICIES) {
            return None;
        }
        let query = AccessQuery {
            role: Role::Operator,
            id: self.name(),
            action: action.to_owned(),
            resource: Resource::Device(device_id.to_owned()),
            context: Vec::new(),
            count: 1,
            invited: None,
            approved: false,
            at_ms: None,
        };
        let decision = Box::pin(self.client.explain_decision(&query, None)).await;
        decision.ok().map(|decision| decision.ruling)
    }

    fn has_any(&self, policies: &[&str]) -> bool {
        let own = lock(&self.policies);
        own.iter().any(|it| policies.contains(&it.as_str()))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

const CONTAINING: [&str; 2] = ["ward:operator-contains", "ward:security-responds"];

const EDITING: [&str; 2] = [
    "ward:operator-maintains-devices",
    "ward:clinical-engineer-connects-devices",
];

/// They permit decisions and patches, and their roles write to cases.
const DECIDING: [&str; 3] = [
    "ward:operator-maintains-the-inventory",
    "ward:clinical-engineer-writes-documents",
    "ward:security-writes-decisions",
];

/// Of the roles that may also read policies.
const READING_POLICIES: [&str; 2] = ["ward:operator-puts-policies", "ward:security-responds"];
