//! One-time links, with which a console gets a session of an operator who has a key.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use common::error::Error;
use common::login::link_hash;
use common::reason::Reason;
use ring::rand::{SecureRandom, SystemRandom};
use ward_proto::admin::v1 as admin;
use ward_proto::v1;
use zeroize::Zeroizing;

use crate::client::Client;
use crate::login::{Login, LoginKey};

/// A link, as returned by [`Client::create_console_link`].
#[non_exhaustive]
pub struct ConsoleLink {
    /// Whoever presents it at a console acts there as the operator.
    pub secret: Zeroizing<String>,
    /// The last moment at which it can be used, in milliseconds since 1970-01-01 UTC.
    pub expires_ms: u64,
}

/// What [`Client::revoke_console_links`] has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct RevokedLinks {
    /// The sessions that were open.
    pub sessions: u32,
    /// The links that could still have been used.
    pub links: u32,
}

impl Client {
    /// Makes a link for one session of at most 12 hours, as this client's operator.
    ///
    /// # Errors
    ///
    /// `DENIED` unless the identity is an operator's key from an invitation; `VERSION_NEWER` until
    /// all nodes know links.
    pub async fn create_console_link(&self, lifetime: Duration) -> Result<ConsoleLink, Error> {
        let mut bytes = Zeroizing::new([0; 32]);
        let filled = SystemRandom::new().fill(&mut *bytes);
        filled.map_err(|_| Error::new(Reason::Internal, "the system has no random bytes"))?;
        let secret = Zeroizing::new(URL_SAFE_NO_PAD.encode(bytes.as_slice()));

        let request = admin::CreateConsoleLinkRequest {
            write: None,
            secret_sha256: Bytes::copy_from_slice(&link_hash(&secret)),
            lifetime_ms: u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX),
        };
        let expires_ms = self.call(request).await?.expires_ms;
        Ok(ConsoleLink { secret, expires_ms })
    }

    /// Exchanges a link's secret for a session of the operator who has made it.
    ///
    /// # Errors
    ///
    /// `TOKEN_INVALID` when the link is unknown, used, expired or revoked; `DENIED` without
    /// `ReadObservations`.
    pub async fn use_console_link(&self, secret: &str) -> Result<Login, Error> {
        let key = LoginKey::generate()?;
        let request = admin::UseConsoleLinkRequest {
            write: None,
            secret: secret.to_owned(),
            csr_der: key.signing_request()?,
        };
        let response = self.call(request).await?;

        let response = v1::LoginResponse {
            certificate_der: response.certificate_der,
            ca_der: response.ca_der,
            endpoints: response.endpoints,
            operator_roles: response.operator_roles,
            listed: false,
            index: response.applied.map_or(0, |applied| applied.index),
        };
        Login::of_response(&key, response)
    }

    /// Ends the links and their sessions of an operator, or else of this client's.
    ///
    /// # Errors
    ///
    /// `DENIED` for another operator without `RevokeIdentity`.
    pub async fn revoke_console_links(
        &self,
        operator: Option<&str>,
    ) -> Result<RevokedLinks, Error> {
        let request = admin::RevokeConsoleLinksRequest {
            write: None,
            operator: operator.unwrap_or_default().to_owned(),
        };
        let response = self.call(request).await?;
        Ok(RevokedLinks {
            sessions: response.sessions,
            links: response.links,
        })
    }
}
