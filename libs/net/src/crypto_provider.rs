//! The cryptography that all TLS uses; identities load their keys with it too.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};

/// The only cryptography that TLS may use here. Always named, never the process default: a second
/// provider in the tree would make the default ambiguous.
#[must_use]
#[expect(
    deprecated,
    reason = "it has no post-quantum key exchange, which `tls` adds (ADR 0035)"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        // A client sends a share for the first. P-384 takes several times as long as X25519.
        kx_groups: vec![X25519, SECP256R1, SECP384R1],
        ..rustls::crypto::ring::default_provider()
    })
}
