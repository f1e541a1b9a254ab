//! The mechanisms by which passwords are sent (ADR 0060).

use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::ObservedPassword;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Mechanism {
    /// The scheme `Basic` in `Authorization` or `Proxy-Authorization`.
    HttpBasic,
    HttpBearer,
    /// A field of a request's query.
    HttpQuery,
    /// A field of a URL-encoded body.
    HttpForm,
    /// The password of an MQTT CONNECT.
    Mqtt,
    /// The passcode of a DICOM user identity.
    Dicom,
    /// The access password of an ASTM header record.
    Astm,
    /// FTP's command `PASS`, on a `tcp` route.
    Ftp,
}

impl Mechanism {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Its name for people.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::HttpBasic => "HTTP Basic",
            Self::HttpBearer => "HTTP bearer token",
            Self::HttpQuery => "password in a URL",
            Self::HttpForm => "HTTP form",
            Self::Mqtt => "MQTT password",
            Self::Dicom => "DICOM passcode",
            Self::Astm => "ASTM password",
            Self::Ftp => "FTP login",
        }
    }
}

impl ObservedPassword {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn mechanism(&self) -> Option<Mechanism> {
        self.mechanism.parse().ok()
    }
}
