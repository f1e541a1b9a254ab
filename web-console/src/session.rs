//! Sessions of browsers, and the token that starts one on loopback.
//!
//! A session has two secrets, and a request needs both. The cookie is hidden from scripts, but
//! browsers send it to every port of a host. The key is in the page's storage, which no other port
//! can read, and is sent in a header.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use common::error::Error;
use sys::clock::boottime;

use crate::actor::Login;
use crate::limits::{
    PERSONAL_SESSIONS_MAX, SESSIONS_MAX, SESSIONS_PER_SUBJECT_MAX, TOKEN_AGE_MAX,
    VIEW_RECORD_AGE_MAX, VIEW_RECORDS_MAX,
};
use crate::secret::{Secret, SecretHash};

/// All sessions. Times are of `boottime`, which also runs while a laptop sleeps.
pub(crate) struct Sessions {
    lifetime: Duration,
    /// The hash of the unused token, and its end.
    token: Mutex<Option<(SecretHash, Duration)>>,
    by_key: Mutex<HashMap<SecretHash, Entry>>,
    /// The keys of the latest sessions that the cluster has ended, each with the reason.
    refused: Mutex<VecDeque<(SecretHash, &'static str)>>,
}

struct Entry {
    cookie: SecretHash,
    used_at: Duration,
    ends_at: Duration,
    session: Arc<Session>,
}

pub(crate) struct Session {
    key: SecretHash,
    /// Who logged in; `None` on loopback.
    pub(crate) person: Option<Person>,
    /// The person's own certificate, where people make changes.
    pub(crate) login: Option<Login>,
    /// When the view of each device, or of all (`None`), was last audited.
    recorded: Mutex<HashMap<Option<String>, Duration>>,
}

/// Somebody whom the provider or a link has authenticated.
pub(crate) struct Person {
    /// The claim `sub`, or `operator:ID`.
    pub(crate) subject: String,
    /// For the audit log: the claims by which the directory knows the person. May be empty.
    pub(crate) account: String,
    /// The same for all clients, where the subject is not.
    pub(crate) directory_id: Option<String>,
    pub(crate) name: String,
}

/// What the browser gets when a session starts.
pub(crate) struct Credentials {
    pub(crate) cookie: Secret,
    pub(crate) key: Secret,
}

impl Sessions {
    pub(crate) fn new(lifetime: Duration) -> Self {
        Self {
            lifetime,
            token: Mutex::default(),
            by_key: Mutex::default(),
            refused: Mutex::default(),
        }
    }

    /// Makes a token in place of the unused one.
    pub(crate) fn issue_token(&self) -> Result<Secret, Error> {
        let token = Secret::generate()?;
        *lock(&self.token) = Some((token.hash(), boottime() + TOKEN_AGE_MAX));
        Ok(token)
    }

    /// Uses up the token, if this is it.
    pub(crate) fn redeem_token(&self, presented: &str) -> bool {
        let presented = SecretHash::of(presented);
        let token = lock(&self.token).take_if(|(hash, _)| *hash == presented);
        token.is_some_and(|(_, ends_at)| boottime() < ends_at)
    }

    pub(crate) fn start(
        &self,
        person: Option<Person>,
        login: Option<Login>,
    ) -> Result<(Arc<Session>, Credentials), Error> {
        let cookie = Secret::generate()?;
        let key = Secret::generate()?;
        let now = boottime();
        let (lifetime, count_max) = match &login {
            Some(login) => (login.lifetime.min(self.lifetime), PERSONAL_SESSIONS_MAX),
            None => (self.lifetime, SESSIONS_MAX),
        };
        let session = Arc::new(Session {
            key: key.hash(),
            person,
            login,
            recorded: Mutex::default(),
        });
        let mut entries = lock(&self.by_key);
        entries.retain(|_, entry| now < entry.ends_at);
        let is_own = |entry: &Entry| entry.session.subject() == session.subject();
        evict(&mut entries, SESSIONS_PER_SUBJECT_MAX, is_own);
        evict(&mut entries, count_max, |_| true);
        let entry = Entry {
            cookie: cookie.hash(),
            used_at: now,
            ends_at: now.saturating_add(lifetime),
            session: Arc::clone(&session),
        };
        entries.insert(session.key, entry);
        Ok((session, Credentials { cookie, key }))
    }

    /// The session of this key, if it has not ended and one of `cookies` is its own. Another port
    /// of the host can add cookies of the same name.
    pub(crate) fn find<'a>(
        &self,
        key: &str,
        mut cookies: impl Iterator<Item = &'a str>,
    ) -> Option<Arc<Session>> {
        let mut entries = lock(&self.by_key);
        let now = boottime();
        let entry = entries.get_mut(&SecretHash::of(key))?;
        if now >= entry.ends_at || !cookies.any(|it| SecretHash::of(it) == entry.cookie) {
            return None;
        }
        entry.used_at = now;
        Some(Arc::clone(&entry.session))
    }

    /// Counts its lifetime from now.
    pub(crate) fn extend(&self, session: &Session) {
        if let Some(entry) = lock(&self.by_key).get_mut(&session.key) {
            entry.ends_at = boottime().saturating_add(self.lifetime);
        }
    }

    pub(crate) fn has_ended(&self, session: &Session) -> bool {
        let entries = lock(&self.by_key);
        let entry = entries.get(&session.key);
        entry.is_none_or(|entry| boottime() >= entry.ends_at)
    }

    pub(crate) fn end(&self, session: &Session) {
        lock(&self.by_key).remove(&session.key);
    }

    /// Ends it, and retains the reason for its browser.
    pub(crate) fn end_because(&self, session: &Session, reason: &'static str) {
        let mut refused = lock(&self.refused);
        refused.push_front((session.key, reason));
        refused.truncate(PERSONAL_SESSIONS_MAX);
        drop(refused);
        self.end(session);
    }

    /// The reason that [`Self::end_because`] has retained for this key.
    pub(crate) fn reason_of_end(&self, key: &str) -> Option<&'static str> {
        let refused = lock(&self.refused);
        let key = SecretHash::of(key);
        refused.iter().find(|it| it.0 == key).map(|it| it.1)
    }
}

impl Session {
    fn subject(&self) -> Option<&str> {
        self.person.as_ref().map(|person| person.subject.as_str())
    }

    /// Whether the audit log has a recent record of this view.
    pub(crate) fn is_recorded(&self, device_id: Option<&str>) -> bool {
        let recorded = lock(&self.recorded);
        let at = recorded.get(&device_id.map(str::to_owned));
        at.is_some_and(|at| boottime() < *at + VIEW_RECORD_AGE_MAX)
    }

    pub(crate) fn set_recorded(&self, device_id: Option<&str>) {
        let mut recorded = lock(&self.recorded);
        if recorded.len() >= VIEW_RECORDS_MAX {
            recorded.clear();
        }
        recorded.insert(device_id.map(str::to_owned), boottime());
    }
}

/// Ends the least recently used of the selected sessions, if there are `max` of them.
fn evict(entries: &mut HashMap<SecretHash, Entry>, max: usize, select: impl Fn(&Entry) -> bool) {
    let selected = || entries.values().filter(|entry| select(entry));
    let oldest = selected().min_by_key(|entry| entry.used_at);
    if let Some(key) = oldest.map(|entry| entry.session.key)
        && selected().count() >= max
    {
        entries.remove(&key);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_in(sessions: &Sessions, subject: &str) -> Credentials {
        let person = Person {
            subject: subject.to_owned(),
            account: String::new(),
            directory_id: None,
            name: String::new(),
        };
        sessions.start(Some(person), None).unwrap().1
    }

    fn is_valid(sessions: &Sessions, credentials: &Credentials) -> bool {
        let cookies = ["of-another-port", credentials.cookie.expose()].into_iter();
        sessions.find(credentials.key.expose(), cookies).is_some()
    }

    #[test]
    fn many_logins_of_one_person_end_only_their_own_oldest_session() {
        let sessions = Sessions::new(Duration::from_secs(3600));
        let other = log_in(&sessions, "other");
        let own: Vec<_> = (0..=SESSIONS_PER_SUBJECT_MAX)
            .map(|_| log_in(&sessions, "one"))
            .collect();
        assert!(is_valid(&sessions, &other));
        let valid = own.iter().filter(|it| is_valid(&sessions, it));
        assert_eq!(valid.count(), SESSIONS_PER_SUBJECT_MAX);
    }

    #[test]
    fn only_the_browser_of_an_ended_session_learns_the_reason() {
        let sessions = Sessions::new(Duration::from_secs(3600));
        let (session, own) = sessions.start(None, None).unwrap();
        let other = log_in(&sessions, "other");
        sessions.end_because(&session, "revoked");
        assert!(!is_valid(&sessions, &own));
        assert_eq!(sessions.reason_of_end(own.key.expose()), Some("revoked"));
        assert_eq!(sessions.reason_of_end(other.key.expose()), None);
    }

    #[test]
    fn a_new_token_replaces_the_unused_one() {
        let sessions = Sessions::new(Duration::from_secs(3600));
        let [first, second] = [(); 2].map(|()| sessions.issue_token().unwrap());
        assert!(!sessions.redeem_token(first.expose()));
        assert!(sessions.redeem_token(second.expose()));
        assert!(!sessions.redeem_token(second.expose()));
    }
}
