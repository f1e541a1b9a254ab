//! Logins that wait for the provider.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use kms_client::login::LoginKey;
use sys::clock::boottime;

use crate::limits::{PENDING_LOGIN_AGE_MAX, PENDING_LOGINS_MAX, PENDING_LOGINS_PER_ADDRESS_MAX};
use crate::secret::{Secret, SecretHash};

/// The oldest first. Anybody can begin a login, so a full table drops one instead of refusing.
#[derive(Default)]
pub(super) struct PendingLogins(Mutex<VecDeque<(Duration, PendingLogin)>>);

/// What is needed to complete one.
pub(super) struct PendingLogin {
    pub(super) address: IpAddr,
    pub(super) state: SecretHash,
    /// Of the cookie that the browser got.
    pub(super) cookie: SecretHash,
    pub(super) nonce: String,
    /// That the nonce names, where people get a certificate.
    pub(super) key: Option<LoginKey>,
    pub(super) verifier: Secret,
}

impl PendingLogins {
    pub(super) fn add(&self, login: PendingLogin) {
        let mut logins = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = boottime();
        logins.retain(|(ends_at, _)| now < *ends_at);
        let is_own = |(_, other): &(Duration, PendingLogin)| other.address == login.address;
        if logins.iter().filter(|it| is_own(it)).count() >= PENDING_LOGINS_PER_ADDRESS_MAX
            && let Some(oldest) = logins.iter().position(is_own)
        {
            logins.remove(oldest);
        }
        if logins.len() >= PENDING_LOGINS_MAX {
            logins.pop_front();
        }
        logins.push_back((now + PENDING_LOGIN_AGE_MAX, login));
    }

    /// Removes the login with this state, if the browser with one of these cookies began it.
    pub(super) fn take(&self, state: SecretHash, cookies: &[SecretHash]) -> Option<PendingLogin> {
        let mut logins = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_it = |login: &PendingLogin| login.state == state && cookies.contains(&login.cookie);
        let index = logins.iter().position(|(_, login)| is_it(login))?;
        let (ends_at, login) = logins.remove(index)?;
        (boottime() < ends_at).then_some(login)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_completed_once_by_its_browser_whatever_another_address_begins() {
        let logins = PendingLogins::default();
        let add = |address: [u8; 4], state: &str| {
            logins.add(PendingLogin {
                address: address.into(),
                state: SecretHash::of(state),
                cookie: SecretHash::of("cookie"),
                nonce: String::new(),
                key: None,
                verifier: Secret::generate().unwrap(),
            });
        };
        let take = |state, cookie| {
            let login = logins.take(SecretHash::of(state), &[SecretHash::of(cookie)]);
            login.is_some()
        };
        add([10, 0, 0, 1], "own");
        (0..PENDING_LOGINS_MAX).for_each(|n| add([10, 0, 0, 2], &n.to_string()));
        assert!(!take("0", "cookie"));
        assert!(!take("own", "another browser"));
        assert!(take("own", "cookie"));
        assert!(!take("own", "cookie"));
    }
}
