//! TLS 1.2 or 1.3 to a syslog receiver, whose authority is the hospital's.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use net::external::Trust;
use net::tls::certified_key;
use net::tls::pem_file::{certificates, private_key};
use rustls::client::Resumption;
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsConnector;

use crate::siem::config::SyslogConfig;

/// Reads the files that the settings name. It blocks.
pub(super) fn connector(config: &SyslogConfig) -> Result<TlsConnector, Error> {
    let named = config.ca_file.as_deref().map(certificates).transpose()?;
    let trust = named.map_or_else(Trust::system, Trust::authorities_or_servers);
    if trust.is_empty() {
        let message = "there is no usable authority: name the receiver's with `ca_file`";
        return Err(Error::invalid(message));
    }
    let own = config
        .client
        .as_ref()
        .map(|(chain, key)| own_certificate(chain, key));
    let mut tls = trust.client_config(own.transpose()?);
    // Each connection checks the receiver's certificate.
    tls.resumption = Resumption::disabled();
    Ok(Arc::new(tls).into())
}

fn own_certificate(chain: &Path, key: &Path) -> Result<CertifiedKey, Error> {
    let secret = private_key(key)?;
    certified_key(certificates(chain)?, secret).map_err(|error| {
        if matches!(error, rustls::Error::InvalidCertificate(_)) {
            return unusable(chain, "its first certificate is malformed");
        }
        unusable(key, error)
    })
}

fn unusable(path: &Path, why: impl Display) -> Error {
    let path = path.display();
    let message = format!("cannot use {path} ({why}): correct the file, or its name in [[siem]]");
    Error::new(Reason::InvalidArgument, message)
}
