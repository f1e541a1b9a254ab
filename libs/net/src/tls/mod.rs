//! TLS as Ward uses it everywhere: 1.3 only, both sides authenticated, no resumption (it would skip
//! the check of a peer's identity), no 0-RTT. The key exchange is hybrid wherever the peer knows it
//! ([`KeyExchange`]).
//!
//! Used by the client, by nodes and by gateways. Three ways to know a peer:
//! - by the cluster's authority and a SPIFFE identity ([`client_config`], [`server_config`]);
//! - by its public key alone, whatever the dates ([`pinned_client_config`],
//!   [`pinned_server_config`]), as nodes know each other;
//! - by the authority's public key out of a join token ([`join_client_config`]).

mod authority;
mod bundle;
mod cipher;
mod coalescing;
mod config;
mod foreign;
mod hybrid;
mod join;
mod key_exchange;
pub mod pem_file;
mod pinned;
mod signatures;
#[cfg(test)]
mod tests;

use std::sync::Arc;

/// The name of the first release.
pub use authority::ExpiryCheck as Dates;
pub use authority::{ExpectedPeer, ExpiryCheck, RefusedPeer};
pub use coalescing::CoalescingStream;
pub use config::{
    ALPN_H2, ALPN_TUNNEL, client_config, client_verifier, join_client_config, join_server_config,
    pinned_client_config, pinned_server_config, server_config, server_config_with, server_name,
};
pub use foreign::{PinnedCertificate, certified_key};
pub use key_exchange::{ClassicalPeer, Handshakes, KeyExchange};
pub use pinned::TrustedKeys;
use rustls::crypto::CryptoProvider;
use rustls_pki_types::CertificateDer;

use self::cipher::Preference;
pub use crate::crypto_provider::provider;
use crate::identity::{CertificateInfo, Lineage, SpiffeId};
use common::error::Error;
use common::reason::Reason;

/// What a connection between processes of Ward uses.
fn provider_for(preference: Preference) -> Arc<CryptoProvider> {
    let mut provider = Arc::unwrap_or_clone(provider());
    preference.order(&mut provider.cipher_suites);
    provider.kx_groups = KeyExchange::of_process().groups();
    Arc::new(provider)
}

/// Returns the identity of a connection's peer, from the certificates of its verified handshake.
///
/// # Errors
///
/// [`Reason::Unauthenticated`] without a certificate, [`Reason::CertificateForeign`] when it is
/// not one of Ward.
pub fn peer_identity(certificates: Option<&[CertificateDer<'_>]>) -> Result<SpiffeId, Error> {
    Ok(peer_facts(certificates)?.id)
}

/// Returns the content of the peer's certificate, as [`peer_identity`] does.
///
/// # Errors
///
/// As [`peer_identity`].
pub fn peer_facts(certificates: Option<&[CertificateDer<'_>]>) -> Result<CertificateInfo, Error> {
    let Some([certificate, ..]) = certificates else {
        let message = "no certificate was presented; get an identity by joining";
        return Err(Error::new(Reason::Unauthenticated, message));
    };
    CertificateInfo::read(certificate)
}

/// Returns the incarnations in the peer's certificate.
///
/// # Errors
///
/// As [`peer_identity`].
pub fn peer_lineage(certificates: Option<&[CertificateDer<'_>]>) -> Result<Lineage, Error> {
    peer_facts(certificates)?;
    Lineage::read(&certificates.unwrap_or_default()[0])
}
