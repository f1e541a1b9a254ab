//! TLS 1.2 or 1.3 to a syslog receiver, whose authority is the hospital's.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use net::tls::certified_key;
use net::tls::pem_file::{certificates, private_key};
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::sign::SingleCertAndKey;
use tokio_rustls::TlsConnector;

use super::verifier::ServerVerifier;
use crate::siem::config::SyslogConfig;

/// Reads the files that the settings name. It blocks.
pub(super) fn connector(config: &SyslogConfig) -> Result<TlsConnector, Error> {
    let named = config.ca_file.as_deref().map(certificates).transpose()?;
    let system = || rustls_native_certs::load_native_certs().certs;
    let verifier = ServerVerifier::new(named, system).ok_or_else(|| {
        let message = "there is no usable authority: name the receiver's with `ca_file`";
        Error::new(Reason::InvalidArgument, message)
    })?;
    let builder = ClientConfig::builder_with_provider(net::crypto_provider::provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has cipher suites for the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut tls = match &config.client {
        None => builder.with_no_client_auth(),
        Some((chain, key)) => {
            let secret = private_key(key)?;
            let own = certified_key(certificates(chain)?, secret).map_err(|error| {
                if matches!(error, rustls::Error::InvalidCertificate(_)) {
                    return unusable(chain, "its first certificate is malformed");
                }
                unusable(key, error)
            })?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)))
        }
    };
    // Each connection checks the receiver's certificate.
    tls.resumption = Resumption::disabled();
    Ok(Arc::new(tls).into())
}

fn unusable(path: &Path, why: impl Display) -> Error {
    let path = path.display();
    let message = format!("cannot use {path} ({why}): correct the file, or its name in [[siem]]");
    Error::new(Reason::InvalidArgument, message)
}
