//! Which step of the authority's rotation each certificate has followed.

use crate::context::ApplyContext;
use crate::{IdentityRecord, Record, RecordId, Renewal, SpkiHash};

/// Records that a key of this identity gets a certificate, and with it the trusted authorities.
/// Every command that precedes a certificate calls this.
pub(super) fn record(
    context: &mut ApplyContext<'_>,
    identity: &IdentityRecord,
    spki_sha256: SpkiHash,
) {
    let steps = context.index.authority_steps();
    // Members of an older format cannot read the record.
    if steps == 0 {
        return;
    }
    let mut renewals = context.index.renewals(identity.role, &identity.id).to_vec();
    renewals.retain(|it| it.spki_sha256 != spki_sha256 && identity.accepts(&it.spki_sha256));
    renewals.push(Renewal { spki_sha256, steps });
    let id = RecordId::Renewals(identity.role, identity.id.clone());
    context.writes.put(id, Record::Renewals(renewals));
}
