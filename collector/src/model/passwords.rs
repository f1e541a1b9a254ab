//! How one conversation sends passwords, and when it has stopped (ADR 0060).

use collector_api::password::Mechanism;
use collector_api::v1::ObservedPassword;
use findings::limits::{FACT_IN_USE_MS, PASSWORD_UNUSED_MS};
use serde::{Deserialize, Serialize};

/// The mechanisms in use, by name; bounded by the set of names. Stored as JSON under these names.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Passwords(Vec<Password>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Password {
    mechanism: String,
    first_seen_ms: u64,
    last_seen_ms: u64,
    /// The first activity that is too late for a gateway's daily record to be still on its way.
    unused_since_ms: Option<u64>,
}

impl Passwords {
    /// A flow with a password was active.
    pub(crate) fn mark_used(&mut self, mechanism: Mechanism, time_ms: u64) {
        let mechanism = mechanism.as_str();
        let used = |first_seen_ms| Password {
            mechanism: mechanism.to_owned(),
            first_seen_ms,
            last_seen_ms: time_ms,
            unused_since_ms: None,
        };
        match self.0.binary_search_by_key(&mechanism, |it| &it.mechanism) {
            Ok(at) if self.0[at].last_seen_ms < time_ms => {
                self.0[at] = used(self.0[at].first_seen_ms);
            }
            Ok(_) => {}
            Err(at) => self.0.insert(at, used(time_ms)),
        }
    }

    /// The conversation was active. Only activity ends a password: after a long pause, the report
    /// of the first flow may precede that of its password.
    pub(crate) fn mark_active(&mut self, time_ms: u64) {
        self.0.retain_mut(|password| {
            time_ms < password.last_seen_ms + FACT_IN_USE_MS
                || time_ms < *password.unused_since_ms.get_or_insert(time_ms) + PASSWORD_UNUSED_MS
        });
    }

    pub(crate) fn to_wire(&self) -> Vec<ObservedPassword> {
        let all = self.0.iter().map(|password| ObservedPassword {
            mechanism: password.mechanism.clone(),
            first_seen_ms: password.first_seen_ms,
            last_seen_ms: password.last_seen_ms,
        });
        all.collect()
    }
}

#[cfg(test)]
mod tests {
    use common::time::DAY_MS;

    use super::*;

    #[test]
    fn a_password_ends_after_three_days_of_traffic_without_it_and_not_after_a_pause() {
        let mut passwords = Passwords::default();
        passwords.mark_used(Mechanism::Ftp, DAY_MS);
        passwords.mark_active(20 * DAY_MS);
        passwords.mark_used(Mechanism::Ftp, 20 * DAY_MS);
        // A late record changes nothing.
        passwords.mark_used(Mechanism::Ftp, 2 * DAY_MS);
        for day in 21..=22 {
            passwords.mark_active(day * DAY_MS);
            let used = &passwords.to_wire()[0];
            assert_eq!(
                [used.first_seen_ms, used.last_seen_ms],
                [DAY_MS, 20 * DAY_MS]
            );
        }
        passwords.mark_active(23 * DAY_MS);
        assert!(passwords.to_wire().is_empty());
    }
}
