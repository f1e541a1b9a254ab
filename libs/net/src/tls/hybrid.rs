//! X25519MLKEM768, the hybrid key exchange of TLS 1.3 (draft-ietf-tls-ecdhe-mlkem): what is
//! recorded today stays closed to a quantum computer of later, and is never less safe than X25519
//! alone. The classical half is ring's.
//!
//! | | first | then |
//! |---|---|---|
//! | client's share | ML-KEM-768 public key, 1184 bytes | X25519, 32 |
//! | server's share | ML-KEM-768 ciphertext, 1088 bytes | X25519, 32 |
//! | secret | ML-KEM-768, 32 bytes | X25519, 32 |

use ml_kem::kem::{Decapsulate, Encapsulate, Kem, KeyExport, TryKeyInit};
use ml_kem::{DecapsulationKey, EncapsulationKey, MlKem768};
use rustls::crypto::ring::kx_group::X25519;
use rustls::crypto::{ActiveKeyExchange, CompletedKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved, ProtocolVersion};
use zeroize::Zeroizing;

/// The group, as a provider lists it.
pub(super) const X25519_MLKEM768: &dyn SupportedKxGroup = &Hybrid;

#[derive(Debug)]
struct Hybrid;

/// A client's half, until the server's share is there.
struct Started {
    classical: Box<dyn ActiveKeyExchange>,
    key: Box<DecapsulationKey<MlKem768>>,
    share: Vec<u8>,
}

impl SupportedKxGroup for Hybrid {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let classical = X25519.start()?;
        let (key, public) = MlKem768::generate_keypair();
        let share = [&public.to_bytes()[..], classical.pub_key()].concat();
        Ok(Box::new(Started {
            classical,
            key: Box::new(key),
            share,
        }))
    }

    fn start_and_complete(&self, client_share: &[u8]) -> Result<CompletedKeyExchange, Error> {
        let (public, classical) = split(client_share, PUBLIC_KEY_BYTES)?;
        let public = EncapsulationKey::<MlKem768>::new_from_slice(public);
        let public = public.map_err(|_| INVALID_SHARE)?;
        let classical = X25519.start_and_complete(classical)?;
        let (ciphertext, secret) = public.encapsulate();
        let secret = Zeroizing::new(secret);
        Ok(CompletedKeyExchange {
            group: self.name(),
            pub_key: [&ciphertext[..], &classical.pub_key].concat(),
            secret: join(&secret[..], &classical.secret),
        })
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }

    fn usable_for_version(&self, version: ProtocolVersion) -> bool {
        version == ProtocolVersion::TLSv1_3
    }
}

impl ActiveKeyExchange for Started {
    fn complete(self: Box<Self>, server_share: &[u8]) -> Result<SharedSecret, Error> {
        let (ciphertext, classical) = split(server_share, CIPHERTEXT_BYTES)?;
        let secret = self.key.decapsulate_slice(ciphertext);
        let secret = Zeroizing::new(secret.map_err(|_| INVALID_SHARE)?);
        let classical = self.classical.complete(classical)?;
        Ok(join(&secret[..], &classical))
    }

    /// A server without the hybrid takes this half, and no time is lost.
    fn hybrid_component(&self) -> Option<(NamedGroup, &[u8])> {
        Some((self.classical.group(), self.classical.pub_key()))
    }

    fn complete_hybrid_component(
        self: Box<Self>,
        server_share: &[u8],
    ) -> Result<SharedSecret, Error> {
        self.classical.complete(server_share)
    }

    fn pub_key(&self) -> &[u8] {
        &self.share
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }
}

/// Both halves of a share. The length of the classical one is checked by its own exchange.
fn split(share: &[u8], first_bytes: usize) -> Result<(&[u8], &[u8]), Error> {
    share.split_at_checked(first_bytes).ok_or(INVALID_SHARE)
}

/// Wiped by the TLS library when it is used up.
fn join(post_quantum: &[u8], classical: &SharedSecret) -> SharedSecret {
    SharedSecret::from([post_quantum, classical.secret_bytes()].concat())
}

const PUBLIC_KEY_BYTES: usize = 1184;
const CIPHERTEXT_BYTES: usize = 1088;
const INVALID_SHARE: Error = Error::PeerMisbehaved(PeerMisbehaved::InvalidKeyShare);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_have_the_same_secret_and_a_changed_share_gives_another() {
        let shares = || {
            let client = Hybrid.start().unwrap();
            assert_eq!(client.pub_key().len(), PUBLIC_KEY_BYTES + 32);
            let server = Hybrid.start_and_complete(client.pub_key()).unwrap();
            assert_eq!(server.pub_key.len(), CIPHERTEXT_BYTES + 32);
            (client, server)
        };
        let (client, server) = shares();
        let secret = client.complete(&server.pub_key).unwrap();
        assert_eq!(secret.secret_bytes(), server.secret.secret_bytes());
        assert_eq!(secret.secret_bytes().len(), 64);
        // Mutation: a secret that leaves one of the halves out.
        for at in [0, CIPHERTEXT_BYTES] {
            let (client, mut server) = shares();
            server.pub_key[at] ^= 1;
            let secret = client.complete(&server.pub_key).unwrap();
            assert_ne!(secret.secret_bytes(), server.secret.secret_bytes(), "{at}");
        }
    }

    #[test]
    fn shares_of_another_length_are_refused() {
        for length in [0, 32, PUBLIC_KEY_BYTES, PUBLIC_KEY_BYTES + 33] {
            assert!(Hybrid.start_and_complete(&vec![0; length]).is_err());
            let client = Hybrid.start().unwrap();
            assert!(client.complete(&vec![0; length]).is_err());
        }
    }
}
