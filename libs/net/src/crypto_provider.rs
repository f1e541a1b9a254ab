//! The cryptography that all TLS uses; identities load their keys with it too.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// The only cryptography that TLS may use here. Always named, never the process default: a second
/// provider in the tree would make the default ambiguous.
#[must_use]
#[expect(
    deprecated,
    reason = "it has no post-quantum key exchange, which `tls` adds (ADR 0035)"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
