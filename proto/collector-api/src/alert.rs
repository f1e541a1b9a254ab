//! The kinds of alert that other tools report of a host.

use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::HostAlert;

/// Which tool has reported an alert, and what its id means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum AlertKind {
    /// A script of nmap says that the host is vulnerable; the id is the script's.
    Vulnerability,
    /// Zeek has logged a connection without encryption; the id is the service, such as `ftp`.
    ClearText,
    /// A notice of Zeek; the id is its type, such as `SSH::Password_Guessing`.
    Notice,
    /// An alert of Suricata; the id is the generator's and the signature's number, such as
    /// `1:2018358`.
    Signature,
}

impl AlertKind {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl HostAlert {
    #[must_use]
    pub fn is(&self, kind: AlertKind) -> bool {
        self.kind == kind.as_str()
    }
}
