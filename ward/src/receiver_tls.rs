//! TLS to the receiver of a replay or of a test message. It is no process of Ward: its authority is
//! the hospital's.

use std::path::Path;
use std::sync::Arc;

use archive_access::replay::TlsClient;
use net::external::Trust;
use net::tls::pem_file::{certificates, private_key};
use rustls_pki_types::ServerName;

use crate::error::{Failure, Reason};

/// Whom to trust, and as whom to connect.
pub(crate) struct ReceiverTls<'a> {
    /// `--server-name`, or else the receiver's host.
    pub(crate) server_name: &'a str,
    /// `--ca`; without it, the system's authorities.
    pub(crate) ca: Option<&'a Path>,
    /// `--cert` and `--key`.
    pub(crate) own: Option<(&'a Path, &'a Path)>,
}

impl ReceiverTls<'_> {
    pub(crate) fn client(&self) -> Result<TlsClient, Failure> {
        let name = ServerName::try_from(self.server_name.to_owned());
        let name = name.map_err(|error| invalid("--server-name", error))?;

        let named = self.ca.map(certificates).transpose()?;
        let trust = named.map_or_else(Trust::system, Trust::authorities_or_servers);
        if trust.is_empty() {
            let sentence = "there is no usable authority: name the receiver's with --ca";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }

        let own = match self.own {
            None => None,
            Some((chain, key)) => {
                let secret = private_key(key)?;
                let own = net::tls::certified_key(certificates(chain)?, secret);
                Some(own.map_err(|error| invalid("--key with --cert", error))?)
            }
        };
        let connector = Arc::new(trust.client_config(own)).into();
        Ok(TlsClient { connector, name })
    }
}

fn invalid(what: impl std::fmt::Display, why: impl std::fmt::Display) -> Failure {
    Failure::new(
        Reason::INVALID_ARGUMENT,
        format!("cannot use {what}: {why}"),
    )
}
