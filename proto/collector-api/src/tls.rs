//! The protection of the connections at the two ends of a conversation, and their certificates.

use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::{CertificateSeen, Conversation};

/// The version that a connection has negotiated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
pub enum TlsVersion {
    #[strum(serialize = "none")]
    Plaintext,
    #[strum(serialize = "SSL 3")]
    Ssl3,
    #[strum(serialize = "TLS 1.0")]
    Tls10,
    #[strum(serialize = "TLS 1.1")]
    Tls11,
    #[strum(serialize = "TLS 1.2")]
    Tls12,
    #[strum(serialize = "TLS 1.3")]
    Tls13,
    /// The client has begun a handshake on a route that is not set up for TLS. It may have failed.
    #[strum(serialize = "undecrypted TLS")]
    Undecrypted,
}

impl TlsVersion {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Who presents a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Display, EnumIter, EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum CertificateUsage {
    /// Ward, for the tunnels of a device.
    Tunnel,
    /// The device, to an edge.
    Device,
    /// An edge, to the device.
    Listener,
    /// The server, to a core.
    Server,
}

impl CertificateSeen {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn usage(&self) -> Option<CertificateUsage> {
        self.usage.parse().ok()
    }
}

impl Conversation {
    /// That of the device's connection, then that of the server's. A side is left out if it is not
    /// reported, or has a name of a newer version.
    pub fn tls_versions(&self) -> impl Iterator<Item = TlsVersion> {
        let sides = [&self.device_tls, &self.server_tls];
        sides.into_iter().filter_map(|name| name.parse().ok())
    }
}
