//! The device flow (RFC 8628), for a client without a secret: the person logs in with any browser,
//! while the client polls for the token.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

use crate::limits::{
    AUTHENTICATION_AGE_MAX, DEVICE_CODE_AGE_MAX, POLL_FAILURES_MAX, POLL_PAUSE_DEFAULT,
};
use crate::provider::{Provider, Reply, Tokens, fetch, send};

/// A login that waits for the person.
#[derive(Deserialize)]
pub struct DeviceLogin {
    /// The page that the person opens.
    pub verification_uri: String,
    /// What they enter there.
    pub user_code: String,
    device_code: String,
    expires_in: Seconds,
    interval: Option<Seconds>,
}

/// A number, or a string of digits as the v1 endpoint of Entra ID sends it.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "Value")]
struct Seconds(u64);

impl TryFrom<Value> for Seconds {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let seconds = value.as_u64().or_else(|| value.as_str()?.parse().ok());
        seconds.map(Self).ok_or("expected a number of seconds")
    }
}

impl Provider {
    /// Begins a login. `scope` has the names of the scopes, separated by blanks.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if the provider has no device flow.
    pub async fn begin_device_login(
        &self,
        client_id: &str,
        scope: &str,
        nonce: &str,
    ) -> Result<DeviceLogin, Error> {
        let endpoint = self.metadata.device_authorization_endpoint.as_ref();
        let endpoint = endpoint.ok_or_else(|| {
            Error::invalid("the login provider has no device flow; ask its administrator for it")
        })?;
        let max_age = AUTHENTICATION_AGE_MAX.as_secs().to_string();
        let parameters = [
            ("client_id", client_id),
            ("scope", scope),
            ("nonce", nonce),
            ("max_age", max_age.as_str()),
        ];
        fetch(self.post(endpoint, &parameters), "a code for the login").await
    }

    /// Waits until the person has logged in, and returns the ID token, which is not verified.
    ///
    /// # Errors
    ///
    /// `DENIED` if the person or the provider refuses; `DEADLINE` when the code expires.
    pub async fn await_device_login(
        &self,
        client_id: &str,
        login: &DeviceLogin,
    ) -> Result<Zeroizing<String>, Error> {
        let lifetime = Duration::from_secs(login.expires_in.0).min(DEVICE_CODE_AGE_MAX);
        let polled = timeout(lifetime, self.poll(client_id, login)).await;
        polled.unwrap_or_else(|_| Err(expired()))
    }

    async fn poll(&self, client_id: &str, login: &DeviceLogin) -> Result<Zeroizing<String>, Error> {
        let parameters = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
            ("client_id", client_id),
            ("device_code", login.device_code.as_str()),
        ];
        let interval = login.interval.map(|it| Duration::from_secs(it.0.max(1)));
        let mut pause = interval.unwrap_or(POLL_PAUSE_DEFAULT);
        let mut failures = 0;
        loop {
            sleep(pause).await;
            let request = self.post(&self.metadata.token_endpoint, &parameters);
            let reply = match send(request, TOKEN).await {
                Ok(reply) => reply,
                Err(error) if failures == POLL_FAILURES_MAX => return Err(error),
                Err(_) => {
                    failures += 1;
                    continue;
                }
            };
            failures = 0;
            match pause_after(&reply, pause)? {
                Some(next) => pause = next,
                None => return Ok(Zeroizing::new(reply.parse::<Tokens>(TOKEN)?.id_token)),
            }
        }
    }
}

/// The pause before the next request; `None` if this reply is the last (RFC 8628, section 3.5).
fn pause_after(reply: &Reply, pause: Duration) -> Result<Option<Duration>, Error> {
    if reply.status.is_success() {
        return Ok(None);
    }
    let body: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    match body["error"].as_str() {
        Some("authorization_pending") => Ok(Some(pause)),
        Some("slow_down") => Ok(Some(pause.saturating_add(POLL_PAUSE_DEFAULT))),
        Some("expired_token") => Err(expired()),
        Some("access_denied") => {
            let message = "the login was cancelled or refused at the provider";
            Err(Error::new(Reason::Denied, message))
        }
        Some(_) | None => Ok(None),
    }
}

fn expired() -> Error {
    let message = "the code expired before the login was complete; log in again";
    Error::new(Reason::Deadline, message)
}

const TOKEN: &str = "an ID token";

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;

    #[test]
    fn polling_continues_only_while_the_provider_says_so() {
        for (code, expected) in [
            ("authorization_pending", Ok(Some(2))),
            ("slow_down", Ok(Some(7))),
            ("expired_token", Err(Reason::Deadline)),
            ("access_denied", Err(Reason::Denied)),
            ("invalid_client", Ok(None)),
        ] {
            let reply = Reply {
                status: StatusCode::BAD_REQUEST,
                body: Zeroizing::new(format!(r#"{{"error": "{code}"}}"#).into_bytes()),
            };
            let next = pause_after(&reply, Duration::from_secs(2));
            let next = next.map(|pause| pause.map(|it| it.as_secs()));
            assert_eq!(next.map_err(|error| error.reason()), expected, "{code}");
        }
    }

    #[test]
    fn seconds_are_numbers_or_strings_of_digits() {
        for (json, expected) in [("5", Some(5)), (r#""900""#, Some(900)), (r#""soon""#, None)] {
            let seconds = serde_json::from_str::<Seconds>(json).ok();
            assert_eq!(seconds.map(|it| it.0), expected, "{json}");
        }
    }
}
