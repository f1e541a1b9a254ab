//! The attributes of KMIP 1.4 (section 3): their types, and who may set them. Any other name is a
//! custom attribute, which may have any value and many instances.

use common::kmip::{NAME, ObjectState};

use crate::failure::{Refusal, ResultReason, unsupported};
use crate::fields::{Fields, FromValue};
use crate::message::Version;
use crate::ttlv::{Field, Type, Value};

pub(crate) const UNIQUE_IDENTIFIER: &str = "Unique Identifier";
pub(crate) const OBJECT_TYPE: &str = "Object Type";
pub(crate) const ALGORITHM: &str = "Cryptographic Algorithm";
pub(crate) const LENGTH: &str = "Cryptographic Length";
pub(crate) const USAGE_MASK: &str = "Cryptographic Usage Mask";
pub(crate) const DIGEST: &str = "Digest";
pub(crate) const LEASE_TIME: &str = "Lease Time";
pub(crate) const STATE: &str = "State";
pub(crate) const INITIAL_DATE: &str = "Initial Date";
pub(crate) const ACTIVATION_DATE: &str = "Activation Date";
pub(crate) const PROCESS_START_DATE: &str = "Process Start Date";
pub(crate) const PROTECT_STOP_DATE: &str = "Protect Stop Date";
pub(crate) const DEACTIVATION_DATE: &str = "Deactivation Date";
pub(crate) const COMPROMISE_OCCURRENCE_DATE: &str = "Compromise Occurrence Date";
pub(crate) const COMPROMISE_DATE: &str = "Compromise Date";
pub(crate) const REVOCATION_REASON: &str = "Revocation Reason";
pub(crate) const FRESH: &str = "Fresh";
pub(crate) const LINK: &str = "Link";
pub(crate) const LAST_CHANGE_DATE: &str = "Last Change Date";
pub(crate) const ORIGINAL_CREATION_DATE: &str = "Original Creation Date";
pub(crate) const RANDOM_NUMBER_GENERATOR: &str = "Random Number Generator";

/// Every object has these values, since Ward returns keys in the clear and wraps none.
pub(crate) const CONSTANTS: [(&str, bool); 4] = [
    ("Sensitive", false),
    ("Always Sensitive", false),
    ("Extractable", true),
    ("Never Extractable", false),
];

#[derive(Clone, Copy)]
pub(crate) struct Rule {
    /// `None` for any.
    kind: Option<Type>,
    pub(crate) writer: Writer,
    /// The minor version that brought it.
    since: i32,
}

/// Who sets an attribute.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writer {
    /// The server computes it for each answer.
    Computed,
    /// The server stores it.
    Server,
    /// The client, only with the object.
    AtCreation,
    /// The client, while the object is in this state or an earlier one. Nobody deletes it.
    Until(ObjectState),
    /// The client, in one instance.
    Client,
    /// The client, in any number of instances.
    ClientRepeatedly,
}

impl Rule {
    pub(crate) fn of(name: &str) -> Self {
        let standard = STANDARD.iter().find(|(known, ..)| *known == name);
        match standard {
            Some(&(_, kind, writer, since)) => Self {
                kind: Some(kind),
                writer,
                since,
            },
            // Names with `y-` are reserved for the server's own.
            None if name.starts_with("y-") => Self::custom(Writer::Server),
            None => Self::custom(Writer::ClientRepeatedly),
        }
    }

    /// Older clients refuse a whole response that has an attribute of a later version.
    pub(crate) fn is_known_to(self, version: Version) -> bool {
        version >= Version::v1(self.since)
    }

    /// An index of 0 may be left out, and version 1.0 does so. Some later clients expect it for the
    /// standard attributes that may have several instances.
    pub(crate) fn shows_first_index(self, version: Version) -> bool {
        self.kind.is_some() && self.writer == Writer::ClientRepeatedly && version >= Version::v1(1)
    }

    pub(crate) fn check_value(self, name: &str, value: &Value) -> Result<(), Refusal> {
        if let Some(kind) = self.kind.filter(|kind| *kind != Type::from(value)) {
            let message = format!("the attribute {name} must be of type {kind}");
            return Err(ResultReason::InvalidField.because(message));
        }
        if name == NAME && name_text(value).is_none_or(str::is_empty) {
            let message = "a Name must have a Name Value that is not empty";
            return Err(ResultReason::InvalidField.because(message));
        }
        Ok(())
    }

    fn custom(writer: Writer) -> Self {
        Self {
            kind: None,
            writer,
            since: 0,
        }
    }
}

/// Whether a new object's attribute only states what is so anyway.
///
/// # Errors
///
/// If it demands that the key is never returned in the clear.
pub(crate) fn is_implied(name: &str, value: &Value) -> Result<bool, Refusal> {
    match CONSTANTS.iter().find(|(constant, _)| *constant == name) {
        Some((_, fixed)) if *value == Value::Boolean(*fixed) => Ok(true),
        Some((_, fixed)) => Err(unsupported(format_args!(
            "wrapping, so {name} must be {fixed}"
        ))),
        None => Ok(name == FRESH && *value == Value::Boolean(true)),
    }
}

/// The text of an attribute Name.
pub(crate) fn name_text(value: &Value) -> Option<&str> {
    Fields::from_value(value)?.required(Field::NameValue).ok()
}

#[rustfmt::skip]
const STANDARD: &[(&str, Type, Writer, i32)] = {
    use ObjectState::{Active, PreActive};
    use Type::{Boolean, DateTime, Enumeration, Integer, Interval, Structure, TextString};
    use Writer::{AtCreation, Client, ClientRepeatedly, Computed, Server, Until};
    &[
        (UNIQUE_IDENTIFIER, TextString, Computed, 0),
        (NAME, Structure, ClientRepeatedly, 0),
        (OBJECT_TYPE, Enumeration, Server, 0),
        (ALGORITHM, Enumeration, AtCreation, 0),
        (LENGTH, Integer, AtCreation, 0),
        ("Cryptographic Parameters", Structure, ClientRepeatedly, 0),
        (DIGEST, Structure, Computed, 0),
        ("Operation Policy Name", TextString, AtCreation, 0),
        (USAGE_MASK, Integer, Until(PreActive), 0),
        (LEASE_TIME, Interval, Computed, 0),
        ("Usage Limits", Structure, Client, 0),
        (STATE, Enumeration, Computed, 0),
        (INITIAL_DATE, DateTime, Server, 0),
        (ACTIVATION_DATE, DateTime, Until(PreActive), 0),
        (PROCESS_START_DATE, DateTime, Until(Active), 0),
        (PROTECT_STOP_DATE, DateTime, Until(Active), 0),
        (DEACTIVATION_DATE, DateTime, Until(Active), 0),
        ("Destroy Date", DateTime, Server, 0),
        (COMPROMISE_OCCURRENCE_DATE, DateTime, Server, 0),
        (COMPROMISE_DATE, DateTime, Server, 0),
        (REVOCATION_REASON, Structure, Server, 0),
        ("Archive Date", DateTime, Server, 0),
        ("Object Group", TextString, ClientRepeatedly, 0),
        (FRESH, Boolean, Computed, 1),
        (LINK, Structure, ClientRepeatedly, 0),
        ("Application Specific Information", Structure, ClientRepeatedly, 0),
        ("Contact Information", TextString, Client, 0),
        (LAST_CHANGE_DATE, DateTime, Server, 0),
        ("Alternative Name", Structure, ClientRepeatedly, 2),
        (ORIGINAL_CREATION_DATE, DateTime, AtCreation, 2),
        (RANDOM_NUMBER_GENERATOR, Structure, AtCreation, 3),
        ("Description", TextString, Client, 4),
        ("Comment", TextString, Client, 4),
        (CONSTANTS[0].0, Boolean, Computed, 4),
        (CONSTANTS[1].0, Boolean, Computed, 4),
        (CONSTANTS[2].0, Boolean, Computed, 4),
        (CONSTANTS[3].0, Boolean, Computed, 4),
    ]
};
