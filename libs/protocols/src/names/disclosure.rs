//! What can be found, and what the grammar of each protocol implements.

use std::borrow::Cow;

use crate::cursor::Step;
use crate::text::readable;

/// Something that a peer has sent about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disclosure<'a> {
    /// The names in one header, or the equipment attributes of one data set; at least one.
    Names(&'a [Name<'a>]),
    /// The login of an FTP client on a `tcp` route.
    Ftp,
    /// What a server of TLS has chosen, such as `TLS 1.2`; `none` if it speaks something else.
    TlsVersion(&'static str),
    /// A password that is not empty. Nothing of it or of its user is passed on (ADR 0060).
    Password(PasswordMechanism),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PasswordMechanism {
    /// The scheme `Basic` in `Authorization` or `Proxy-Authorization`.
    HttpBasic,
    /// The scheme `Bearer` there: a token that serves whoever has read it.
    HttpBearer,
    /// A field of a request's query.
    HttpQuery,
    /// A field of a URL-encoded body.
    HttpForm,
    /// The password of a CONNECT.
    Mqtt,
    /// The passcode of a user identity.
    Dicom,
    /// The access password of a header record.
    Astm,
    /// The command `PASS`.
    Ftp,
}

/// A name: at most [`NAME_BYTES_MAX`] bytes, not empty, without control characters.
pub type Name<'a> = (NameKind, Cow<'a, str>);

/// Where a name was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NameKind {
    /// The first component of MSH-3.
    Hl7Application,
    /// The second one, unless it is a universal id.
    Hl7ApplicationDetail,
    /// The component of MSH-3 before `EUI-64`.
    Hl7Eui64,
    /// The first component of MSH-4.
    Hl7Facility,
    /// The first component of MSH-12.
    Hl7Version,
    /// The first component of SFT-1.
    Hl7SoftwareVendor,
    /// SFT-2.
    Hl7SoftwareVersion,
    /// SFT-3.
    Hl7SoftwareProduct,
    /// The calling title of a request, or the called one of an acceptance.
    DicomAeTitle,
    /// The called title of a request.
    DicomCalledAeTitle,
    DicomImplementationUid,
    DicomImplementationVersion,
    /// Manufacturer (0008,0070) of a stored data set.
    DicomManufacturer,
    /// Manufacturer's Model Name (0008,1090).
    DicomModel,
    /// Device Serial Number (0018,1000).
    DicomSerial,
    /// Software Versions (0018,1020), with commas between them.
    DicomSoftwareVersions,
    /// The first component of the sender in a header record.
    AstmSender,
    /// The other components of that field.
    AstmSenderDetail,
    /// The version in CONNECT.
    MqttVersion,
}

impl NameKind {
    /// Whether it describes the maker of a data set, which need not be its sender.
    #[must_use]
    pub fn is_equipment(self) -> bool {
        matches!(
            self,
            Self::DicomManufacturer
                | Self::DicomModel
                | Self::DicomSerial
                | Self::DicomSoftwareVersions
        )
    }
}

/// Longer text is no name, and could be anything: it is left out, not shortened.
pub const NAME_BYTES_MAX: usize = 128;

/// The headers of one protocol.
pub(super) trait Grammar {
    /// Reads the next bytes, at least one; they begin where the last step ended. A step that passes
    /// no byte changes the grammar's state.
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step;

    /// The sample has ended: passes on what waited for more bytes.
    fn end(&mut self, _found: &mut dyn FnMut(Disclosure<'_>)) {}
}

/// The text of a name, if it is one. What is not printable ASCII is written as [`readable`] does.
pub(super) fn text(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let bytes = bytes.trim_ascii();
    if bytes.is_empty() || bytes.len() > NAME_BYTES_MAX {
        return None;
    }
    if bytes.iter().all(|byte| (b' '..=b'~').contains(byte)) {
        std::str::from_utf8(bytes).ok().map(Cow::Borrowed)
    } else {
        readable(bytes)
            .filter(|name| name.len() <= NAME_BYTES_MAX)
            .map(Cow::Owned)
    }
}

/// Passes on those of the names that are there.
pub(super) fn report<const N: usize>(
    names: [(NameKind, Option<Cow<'_, str>>); N],
    found: &mut dyn FnMut(Disclosure<'_>),
) {
    let mut present = [const { (NameKind::MqttVersion, Cow::Borrowed("")) }; N];
    let mut count = 0;
    for (kind, name) in names {
        if let Some(name) = name {
            present[count] = (kind, name);
            count += 1;
        }
    }
    if count > 0 {
        found(Disclosure::Names(&present[..count]));
    }
}
