//! What KMIP listeners have reported to this node while it leads: that they run, and whom they have
//! refused.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use common::reason::Reason;
use ring::digest::{SHA256, digest};
use ward_proto::admin::v1::{FollowKmipRequest, KmipRefusal};

use crate::audit::{AuditRecord, Outcome};

#[derive(Default)]
pub(crate) struct KmipListeners(Mutex<Reports>);

#[derive(Default)]
struct Reports {
    /// By the id of the listener's host.
    listeners: BTreeMap<String, ListenerReport>,
    /// By the client's address and key.
    refusals: BTreeMap<(IpAddr, Bytes), Refused>,
    /// The Raft term in which this node was last asked, and since when.
    term: Option<(u64, Instant)>,
}

#[derive(Clone)]
pub(crate) struct ListenerReport {
    pub(crate) at: Instant,
    pub(crate) address: Option<SocketAddr>,
    pub(crate) chain_sha256: Bytes,
}

struct Refused {
    latest: KmipRefusal,
    at: Instant,
    recorded_at: Option<Instant>,
    /// The connections since its last audit record.
    unrecorded: u32,
}

impl KmipListeners {
    /// Stores a report, and returns the audit records that are due. A client that keeps connecting
    /// gets one each minute, and a report only a few, so that nobody can fill the disk.
    pub(crate) fn record(
        &self,
        id: String,
        request: &FollowKmipRequest,
        template: &AuditRecord,
    ) -> Vec<AuditRecord> {
        let now = sys::clock::monotonic();
        let mut reports = self.locked();
        let report = ListenerReport {
            at: now,
            address: request.address.parse().ok(),
            chain_sha256: Bytes::copy_from_slice(&request.chain_sha256),
        };
        reports.listeners.insert(id, report);

        for refusal in &request.refusals {
            reports.count(refusal, now);
        }

        let due = reports.refusals.values_mut().filter(|it| it.is_due(now));
        let due = due.take(RECORDS_PER_REPORT_MAX);
        Vec::from_iter(due.map(|refused| refused.next_record(template, now)))
    }

    pub(crate) fn report_of(&self, id: &str) -> Option<ListenerReport> {
        self.locked().listeners.get(id).cloned()
    }

    /// For how long listeners are known to have had the chance to report in this term.
    pub(crate) fn listening_for(&self, term: u64) -> Duration {
        let mut reports = self.locked();
        reports.term.take_if(|(known, _)| *known != term);

        let (_, since) = reports.term.get_or_insert((term, sys::clock::monotonic()));
        since.elapsed()
    }

    /// The latest first.
    pub(crate) fn refusals(&self) -> Vec<KmipRefusal> {
        let reports = self.locked();
        let aged = reports.refusals.values().map(|refused| KmipRefusal {
            age_ms: u64::try_from(refused.at.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..refused.latest.clone()
        });

        let mut refusals = Vec::from_iter(aged);
        refusals.sort_by_key(|refusal| refusal.age_ms);
        refusals
    }

    fn locked(&self) -> MutexGuard<'_, Reports> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reports {
    fn count(&mut self, refusal: &KmipRefusal, now: Instant) {
        let has_key_or_none = [0, 32].contains(&refusal.key_sha256.len());
        let Some(address) = refusal.address.parse().ok().filter(|_| has_key_or_none) else {
            return;
        };
        let key = (address, Bytes::copy_from_slice(&refusal.key_sha256));
        let former = self.refusals.remove(&key);

        let oldest = self.refusals.iter().min_by_key(|(_, it)| it.at);
        if let Some((oldest, _)) = oldest.filter(|_| self.refusals.len() >= REFUSALS_MAX) {
            self.refusals.remove(&oldest.clone());
        }

        let shortened = |text: &str| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
        let added_to = |count: Option<u32>| count.unwrap_or(0).saturating_add(refusal.count);
        let latest = KmipRefusal {
            address: address.to_string(),
            key_sha256: key.1.clone(),
            subject: shortened(&refusal.subject),
            cause: shortened(&refusal.cause),
            offered: shortened(&refusal.offered),
            count: added_to(former.as_ref().map(|it| it.latest.count)),
            age_ms: 0,
        };
        let refused = Refused {
            latest,
            at: now,
            unrecorded: added_to(former.as_ref().map(|it| it.unrecorded)),
            recorded_at: former.and_then(|it| it.recorded_at),
        };
        self.refusals.insert(key, refused);
    }
}

impl Refused {
    fn is_due(&self, now: Instant) -> bool {
        let is_recent = |at: Instant| now.duration_since(at) < RECORD_INTERVAL;
        self.unrecorded > 0 && !self.recorded_at.is_some_and(is_recent)
    }

    fn next_record(&mut self, template: &AuditRecord, now: Instant) -> AuditRecord {
        self.recorded_at = Some(now);
        let key = hex::encode(&self.latest.key_sha256);

        AuditRecord {
            count: std::mem::take(&mut self.unrecorded),
            outcome: Outcome::Denied,
            reason: Some(Reason::Denied.to_string()),
            order: Some(format!("key={key} from={}", self.latest.address)),
            ..template.clone()
        }
    }
}

/// How listeners name the certificates that they have.
pub(crate) fn chain_sha256(chain: &[Vec<u8>]) -> Vec<u8> {
    digest(&SHA256, &chain.concat()).as_ref().to_vec()
}

pub(crate) const REFUSALS_REPORTED_MAX: usize = 32;
const REFUSALS_MAX: usize = 256;
const RECORDS_PER_REPORT_MAX: usize = 4;
const RECORD_INTERVAL: Duration = Duration::from_mins(1);
const TEXT_BYTES_MAX: usize = 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    fn report(listeners: &KmipListeners, hosts: std::ops::Range<u32>) -> Vec<u32> {
        let refusal = |host| KmipRefusal {
            address: std::net::Ipv4Addr::from_bits(host).to_string(),
            count: 3,
            ..KmipRefusal::default()
        };
        let request = FollowKmipRequest {
            refusals: hosts.map(refusal).collect(),
            ..FollowKmipRequest::default()
        };

        let template = AuditRecord::new(0, "", "", "");
        let records = listeners.record("kmip".to_owned(), &request, &template);
        records.iter().map(|record| record.count).collect()
    }

    #[test]
    fn a_flood_of_refusals_is_counted_in_bounded_memory_and_few_records() {
        let listeners = KmipListeners::default();
        assert_eq!(report(&listeners, 0..1), [3]);
        assert!(report(&listeners, 0..1).is_empty());
        assert_eq!(listeners.refusals()[0].count, 6);

        assert_eq!(report(&listeners, 1..7).len(), RECORDS_PER_REPORT_MAX);
        assert_eq!(report(&listeners, 0..0), [3, 3]);

        report(&listeners, 0..1_000);
        assert_eq!(listeners.refusals().len(), REFUSALS_MAX);
    }
}
