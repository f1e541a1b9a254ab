//! The names of the mechanisms by which passwords are sent (ADR 0060).

/// The scheme `Basic` in `Authorization` or `Proxy-Authorization`.
pub const HTTP_BASIC: &str = "http-basic";
pub const HTTP_BEARER: &str = "http-bearer";
/// A field of a request's query.
pub const HTTP_QUERY: &str = "http-query";
/// A field of a URL-encoded body.
pub const HTTP_FORM: &str = "http-form";
/// The password of an MQTT CONNECT.
pub const MQTT: &str = "mqtt";
/// The passcode of a DICOM user identity.
pub const DICOM: &str = "dicom";
/// The access password of an ASTM header record.
pub const ASTM: &str = "astm";
/// FTP's command `PASS`, on a `tcp` route.
pub const FTP: &str = "ftp";

/// A mechanism for people; `None` for any other text.
#[must_use]
pub fn label(mechanism: &str) -> Option<&'static str> {
    Some(match mechanism {
        HTTP_BASIC => "HTTP Basic",
        HTTP_BEARER => "HTTP bearer token",
        HTTP_QUERY => "password in a URL",
        HTTP_FORM => "HTTP form",
        MQTT => "MQTT password",
        DICOM => "DICOM passcode",
        ASTM => "ASTM password",
        FTP => "FTP login",
        _ => return None,
    })
}
