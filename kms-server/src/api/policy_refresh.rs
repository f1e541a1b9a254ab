//! Loads stored policies into the policy engine when they have changed, before every decision. And
//! tries a new policy together with the stored ones.

use std::collections::BTreeMap;

use envelope::secret::SecretBytes;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::policy::{PolicyError, PolicySet, PolicyText};
use crate::state::RecordPath;

/// Loads the state's policies if their epoch is not the engine's. Usually this compares two
/// numbers.
///
/// # Errors
/// When a stored policy cannot be decrypted: then nothing is permitted.
pub(crate) fn refresh(node: &NodeContext) -> Result<(), ApiError> {
    let epoch = node.replica.read(|index| index.counters().policy_epoch);
    node.policies.ensure_epoch(epoch, |current| {
        let (epoch, opened) = open(node)?;
        let set = current.then(&texts(&opened)?, epoch).map_err(|error| {
            tracing::error!(%error, "the stored policies are refused");
            ApiError::internal("the stored policies are refused")
        })?;
        for (policy, why) in set.unreadable() {
            tracing::error!(
                policy,
                why,
                "a stored policy cannot be read, and forbids all that it may have forbidden: \
                 replace or delete it"
            );
        }
        Ok(set)
    })
}

/// Why a policy cannot be put.
pub(crate) enum PutError {
    /// It is not a valid policy.
    Refused(PolicyError),
    /// Together with the stored ones it is too long.
    TooLong,
    /// The stored ones cannot be read.
    Stored(ApiError),
}

impl From<ApiError> for PutError {
    fn from(failure: ApiError) -> Self {
        Self::Stored(failure)
    }
}

/// The policies with `text` under the name `id`. They do not come into force.
///
/// # Errors
/// When the policy is invalid or too long, or a stored one cannot be decrypted.
pub(crate) fn try_policy(node: &NodeContext, id: &str, text: &str) -> Result<PolicySet, PutError> {
    let (epoch, opened) = open(node)?;
    let mut texts = texts(&opened)?;
    texts.retain(|stored| stored.name != id);
    let bytes: usize = texts.iter().map(|stored| stored.text.len()).sum();
    if bytes + text.len() > TEXTS_BYTES_MAX {
        return Err(PutError::TooLong);
    }
    let new = PolicyText { name: id, text };
    let set = |current: &PolicySet| current.then_put(new, &texts, epoch);
    node.policies.with_current(set).map_err(PutError::Refused)
}

/// The stored policies by name, and their epoch.
fn open(node: &NodeContext) -> Result<(u64, BTreeMap<String, SecretBytes>), ApiError> {
    let (epoch, sealed) = node.replica.read(|index| {
        let sealed: Vec<_> = index
            .policies()
            .map(|policy| (policy.policy_id.clone(), policy.sealed.clone()))
            .collect();
        (index.counters().policy_epoch, sealed)
    });
    let opened = sealed.into_iter().map(|(name, record)| {
        let text = node
            .crypto
            .open_record(&RecordPath::policy(&name), &record)?;
        Ok((name, text))
    });
    Ok((epoch, opened.collect::<Result<_, ApiError>>()?))
}

fn texts(opened: &BTreeMap<String, SecretBytes>) -> Result<Vec<PolicyText<'_>>, ApiError> {
    opened
        .iter()
        .map(|(name, text)| {
            let text = std::str::from_utf8(text.expose())
                .map_err(|_| ApiError::internal("a stored policy is not text"))?;
            Ok(PolicyText { name, text })
        })
        .collect()
}

/// Of all stored policies together. Each node decrypts and checks them all at its start and at each
/// change.
const TEXTS_BYTES_MAX: usize = 128 * 1_024;
