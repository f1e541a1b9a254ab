//! How one conversation sends passwords, and when it last did (ADR 0060).

use std::collections::BTreeMap;
use std::time::Instant;

use collector_api::password::Mechanism;
use collector_api::v1;
use protocols::names::PasswordMechanism;

use super::events::Events;
use super::limits::{REPEAT_INTERVAL, UNUSED_TIME};

/// See the module. They are part of each record of the conversation, which is repeated daily.
#[derive(Default)]
pub(super) struct Passwords(BTreeMap<PasswordMechanism, Instant>);

impl Passwords {
    /// A flow that has sent a password was active. Returns whether that is news.
    pub(super) fn mark_used(&mut self, mechanism: PasswordMechanism, at: Instant) -> bool {
        let before = self.0.get(&mechanism).copied();
        self.0.insert(mechanism, before.map_or(at, |it| it.max(at)));
        before.is_none_or(|before| at >= before + REPEAT_INTERVAL)
    }

    /// Forgets those that are no longer used, before the collector does: no record restores one.
    pub(super) fn forget_unused(&mut self, now: Instant) {
        self.0.retain(|_, used_at| now < *used_at + UNUSED_TIME);
    }

    pub(super) fn to_wire(&self, events: &Events) -> Vec<v1::PasswordSeen> {
        let all = self.0.iter().map(|(mechanism, used_at)| v1::PasswordSeen {
            mechanism: reported(*mechanism).to_string(),
            last_ms: events.wall_ms(*used_at),
        });
        all.collect()
    }
}

fn reported(mechanism: PasswordMechanism) -> Mechanism {
    match mechanism {
        PasswordMechanism::HttpBasic => Mechanism::HttpBasic,
        PasswordMechanism::HttpBearer => Mechanism::HttpBearer,
        PasswordMechanism::HttpQuery => Mechanism::HttpQuery,
        PasswordMechanism::HttpForm => Mechanism::HttpForm,
        PasswordMechanism::Mqtt => Mechanism::Mqtt,
        PasswordMechanism::Dicom => Mechanism::Dicom,
        PasswordMechanism::Astm => Mechanism::Astm,
        PasswordMechanism::Ftp => Mechanism::Ftp,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_news_at_first_and_after_a_pause_and_is_forgotten_when_unused() {
        let mut passwords = Passwords::default();
        let events = Events::new();
        let mut is_news = |after| passwords.mark_used(PasswordMechanism::Ftp, events.now + after);
        let half = REPEAT_INTERVAL / 2;
        let news = [0, 1, 2, 4].map(|halves: u32| is_news(half * halves));
        assert_eq!(news, [true, false, false, true]);
        passwords.forget_unused(events.now + half * 5);
        assert_eq!(passwords.to_wire(&events)[0].mechanism, "ftp");
        passwords.forget_unused(events.now + half * 4 + UNUSED_TIME);
        assert!(passwords.to_wire(&events).is_empty());
    }
}
