//! Loads stored policies into the policy engine when they have changed, before every decision. And
//! tries a new policy together with the stored ones.

use std::collections::BTreeMap;

use envelope::secret::SecretBytes;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::policy::{CapacityError, Engine, PolicyError, PolicySet, PolicyText, check_capacity};
use crate::state::{Index, RecordPath};

/// Loads the state's policies if their epoch is not the engine's, or one of them has ended. Usually
/// this compares a few numbers.
///
/// # Errors
/// When a stored policy cannot be decrypted: then nothing is permitted.
pub(crate) fn refresh(node: &NodeContext) -> Result<(), ApiError> {
    let now_ms = node.replica.now_ms();
    let epoch = node.replica.read(|index| index.counters().policy_epoch);
    node.policies.ensure_current(epoch, now_ms, |current| {
        let stored = open(node)?;
        let set = current
            .then(&texts(&stored.texts)?, stored.epoch)
            .map_err(|error| {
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
        Ok(set.with_ends(&stored.ends_ms, stored.now_ms))
    })
}

pub(crate) enum PutError {
    Refused(PolicyError),
    /// Together with the stored ones it is beyond a limit, which the text names.
    Full(CapacityError),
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
    let StoredPolicies {
        epoch,
        texts: opened,
        ..
    } = open(node)?;
    let mut texts = texts(&opened)?;
    let new = PolicyText { name: id, text };
    check_capacity(new, &texts).map_err(PutError::Full)?;
    texts.retain(|stored| stored.name != id);
    let set = |current: &PolicySet| current.then_put(new, &texts, epoch);
    node.policies.with_current(set).map_err(PutError::Refused)
}

/// The policies of the state `after`, in which the one named `id` was written or deleted.
///
/// # Errors
/// As [`try_policy`].
pub(crate) fn policies_after(
    node: &NodeContext,
    after: &Index,
    id: &str,
) -> Result<Engine, ApiError> {
    let set = match after.policy(id) {
        Some(written) => {
            let path = RecordPath::policy(id);
            let opened = node.crypto.open_record(&path, &written.sealed)?;
            try_policy(node, id, &String::from_utf8_lossy(opened.expose()))?
        }
        None => try_policy(node, id, "")?,
    };

    let now_ms = node.replica.now_ms();
    Ok(Engine::new(set.with_ends(&ends_ms(after), now_ms)))
}

/// Of all policies that have an end, by name.
fn ends_ms(index: &Index) -> BTreeMap<String, u64> {
    let ends = index.ended_policies(u64::MAX);
    ends.map(|(ms, name)| (name.to_owned(), ms)).collect()
}

/// The stored policies at one time.
struct StoredPolicies {
    epoch: u64,
    now_ms: u64,
    /// Of those that have not ended, by name.
    texts: BTreeMap<String, SecretBytes>,
    /// Of all that have an end, by name.
    ends_ms: BTreeMap<String, u64>,
}

fn open(node: &NodeContext) -> Result<StoredPolicies, ApiError> {
    let (epoch, mut sealed, ends_ms) = node.replica.read(|index| {
        let sealed: Vec<_> = index
            .policies()
            .map(|policy| (policy.policy_id.clone(), policy.sealed.clone()))
            .collect();
        (index.counters().policy_epoch, sealed, ends_ms(index))
    });
    let now_ms = node.replica.now_ms();
    sealed.retain(|(name, _)| ends_ms.get(name).is_none_or(|ends_ms| now_ms < *ends_ms));
    let opened = sealed.into_iter().map(|(name, record)| {
        let text = node
            .crypto
            .open_record(&RecordPath::policy(&name), &record)?;
        Ok((name, text))
    });
    let texts = opened.collect::<Result<_, ApiError>>()?;
    Ok(StoredPolicies {
        epoch,
        now_ms,
        texts,
        ends_ms,
    })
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
