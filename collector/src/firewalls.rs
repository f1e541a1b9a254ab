//! The last report of each firewall that follows the segments. Reports are frequent, so none is
//! stored.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use collector_api::v1::Firewall;
use common::error::Error;
use prost::Message;

use crate::limits::{
    FIREWALL_BYTES_MAX, FIREWALL_REPORT_AGE_MAX, FIREWALL_RETENTION, FIREWALLS_MAX,
};

#[derive(Default)]
pub(crate) struct Firewalls(Mutex<BTreeMap<String, (Instant, Firewall)>>);

impl Firewalls {
    pub(crate) fn note(&self, id: String, report: Firewall, now: Instant) -> Result<(), Error> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = all.len() < FIREWALLS_MAX || all.contains_key(&id);
        if !fits || report.encoded_len() > FIREWALL_BYTES_MAX {
            return Err(Error::invalid(format!(
                "the collector notes {FIREWALLS_MAX} firewalls, with reports of 1 MiB each"
            )));
        }
        all.insert(id, (now, report));
        Ok(())
    }

    pub(crate) fn list(&self, now: Instant, now_ms: u64) -> Vec<Firewall> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, (at, _)| now.saturating_duration_since(*at) < FIREWALL_RETENTION);
        let firewalls = all.iter().map(|(id, (at, report))| {
            let age = now.saturating_duration_since(*at);
            Firewall {
                id: id.clone(),
                reported_ms: now_ms.saturating_sub(age.as_millis() as u64),
                reporting: age <= FIREWALL_REPORT_AGE_MAX,
                ..report.clone()
            }
        });
        firewalls.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_firewall_has_its_caller_s_id_and_reports_only_while_reports_arrive() {
        let firewalls = Firewalls::default();
        let at = sys::clock::monotonic();
        let claimed = Firewall {
            id: "another".to_owned(),
            reporting: true,
            ..Firewall::default()
        };
        firewalls.note("router".to_owned(), claimed, at).unwrap();
        let listed = |after| {
            let all = firewalls.list(at + after, 0).into_iter();
            all.map(|it| (it.id, it.reporting)).collect::<Vec<_>>()
        };
        assert_eq!(listed(FIREWALL_REPORT_AGE_MAX), [("router".into(), true)]);
        assert_eq!(
            listed(2 * FIREWALL_REPORT_AGE_MAX),
            [("router".into(), false)]
        );
        assert_eq!(listed(FIREWALL_RETENTION), []);
    }
}
