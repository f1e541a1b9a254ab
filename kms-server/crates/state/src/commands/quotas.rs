//! Quotas of identities and roles.

use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::names::is_id;
use crate::{Outcome, QuotaLimit, QuotaRecord, Record, RecordId, Refusal, Role};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteQuota {
    pub role: Role,
    pub id: String,
}

impl DeleteQuota {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if context.index.quota(self.role, &self.id).is_none() {
            return Err(Refusal::QuotaNotFound);
        }
        let id = RecordId::Quota(self.role, self.id.clone());
        context.writes.remove(id);
        Ok(Outcome::QuotaDeleted)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutQuota {
    pub role: Role,
    /// Which one; empty for all of the role that have none of their own.
    pub id: String,
    /// All of them hold.
    pub limits: Vec<QuotaLimit>,
}

impl PutQuota {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !(self.id.is_empty() || is_id(&self.id)) {
            return Err(Refusal::NameInvalid);
        }
        check_limits(self.role, &self.limits)?;
        let former = context.index.quota(self.role, &self.id);
        if former.is_none() && context.index.quotas().count() >= QUOTAS_MAX {
            return Err(Refusal::QuotasFull);
        }
        let revision = former.map_or(0, |quota| quota.revision).saturating_add(1);
        context.writes.put(
            RecordId::Quota(self.role, self.id.clone()),
            Record::Quota(QuotaRecord {
                role: self.role,
                id: self.id.clone(),
                revision,
                limits: self.limits.clone(),
            }),
        );
        Ok(Outcome::QuotaPut { revision })
    }
}

pub(crate) fn check_limits(role: Role, limits: &[QuotaLimit]) -> Result<(), Refusal> {
    let fits = |limit: &QuotaLimit| {
        (1..=AMOUNT_MAX).contains(&limit.amount) && (1..=WINDOW_MAX_S).contains(&limit.window_s)
    };
    let mut kinds: Vec<_> = limits
        .iter()
        .map(|limit| (limit.class, limit.window_s))
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    let count_fits = (1..=LIMITS_MAX).contains(&limits.len()) && kinds.len() == limits.len();
    if role.has_quotas() && count_fits && limits.iter().all(fits) {
        Ok(())
    } else {
        Err(Refusal::QuotaInvalid)
    }
}

pub(crate) const QUOTAS_MAX: usize = 1_024;
/// Limits of one quota: each is counted apart.
pub(crate) const LIMITS_MAX: usize = 8;
const AMOUNT_MAX: u32 = 1_000_000_000;
/// A day. What is counted lives in the memory of nodes, which is not kept for longer.
const WINDOW_MAX_S: u32 = 24 * 60 * 60;
