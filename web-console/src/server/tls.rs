//! The console's TLS certificate, which is read again while the console runs.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use common::error::Error;
use common::reason::Reason;
use net::tls::pem_file;
use rustls::ServerConfig;

use crate::limits::TLS_RELOAD_INTERVAL;

/// The files of the certificate and its key, and what they last held.
pub(crate) struct Tls {
    certificate: PathBuf,
    key: PathBuf,
    config: Mutex<Arc<ServerConfig>>,
}

impl Tls {
    pub(crate) fn load(certificate: PathBuf, key: PathBuf) -> Result<Self, Error> {
        Ok(Self {
            config: Mutex::new(read(&certificate, &key)?),
            certificate,
            key,
        })
    }

    pub(super) fn config(&self) -> Arc<ServerConfig> {
        let config = self.config.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&config)
    }

    /// Files that cannot be used, as in the middle of a renewal, leave the former certificate.
    pub(super) async fn reload_loop(&self) -> Infallible {
        loop {
            tokio::time::sleep(TLS_RELOAD_INTERVAL).await;
            match read(&self.certificate, &self.key) {
                Ok(new) => *self.config.lock().unwrap_or_else(PoisonError::into_inner) = new,
                Err(error) => tracing::warn!("the former TLS certificate stays in use: {error}"),
            }
        }
    }
}

fn read(certificate: &Path, key: &Path) -> Result<Arc<ServerConfig>, Error> {
    let chain = pem_file::certificates(certificate)?;
    let private_key = pem_file::private_key(key)?;
    let config = ServerConfig::builder_with_provider(net::crypto_provider::provider())
        .with_safe_default_protocol_versions()
        .and_then(|builder| {
            builder
                .with_no_client_auth()
                .with_single_cert(chain, private_key)
        });
    let mut config = config.map_err(|error| {
        let certificate = certificate.display();
        let key = key.display();
        let message = format!("{certificate} and {key} are not a certificate and its key: {error}");
        Error::new(Reason::InvalidArgument, message)
    })?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}
