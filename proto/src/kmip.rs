//! Converts KMIP objects to and from their messages.

use common::error::Error;
use common::kmip::{Attribute, Content, ObjectKind, ObjectState};

use crate::v1::{KmipAttribute, KmipContent, KmipKind, KmipState};

impl From<ObjectKind> for KmipKind {
    fn from(kind: ObjectKind) -> Self {
        match kind {
            ObjectKind::SymmetricKey => Self::SymmetricKey,
            ObjectKind::SecretData => Self::SecretData,
            ObjectKind::OpaqueObject => Self::OpaqueObject,
        }
    }
}

impl TryFrom<KmipKind> for ObjectKind {
    type Error = Error;

    fn try_from(kind: KmipKind) -> Result<Self, Error> {
        match kind {
            KmipKind::SymmetricKey => Ok(Self::SymmetricKey),
            KmipKind::SecretData => Ok(Self::SecretData),
            KmipKind::OpaqueObject => Ok(Self::OpaqueObject),
            KmipKind::Unspecified => Err(unknown("kind")),
        }
    }
}

impl From<ObjectState> for KmipState {
    fn from(state: ObjectState) -> Self {
        match state {
            ObjectState::PreActive => Self::PreActive,
            ObjectState::Active => Self::Active,
            ObjectState::Deactivated => Self::Deactivated,
            ObjectState::Compromised => Self::Compromised,
        }
    }
}

impl TryFrom<KmipState> for ObjectState {
    type Error = Error;

    fn try_from(state: KmipState) -> Result<Self, Error> {
        match state {
            KmipState::PreActive => Ok(Self::PreActive),
            KmipState::Active => Ok(Self::Active),
            KmipState::Deactivated => Ok(Self::Deactivated),
            KmipState::Compromised => Ok(Self::Compromised),
            KmipState::Unspecified => Err(unknown("state")),
        }
    }
}

impl From<&Content> for KmipContent {
    fn from(content: &Content) -> Self {
        let attributes = content.attributes.iter().map(|attribute| KmipAttribute {
            name: attribute.name.clone(),
            index: attribute.index,
            value: attribute.value.clone().into(),
        });

        Self {
            state: KmipState::from(content.state).into(),
            activation_s: content.activation_s,
            deactivation_s: content.deactivation_s,
            names: content.names.clone(),
            attributes: attributes.collect(),
        }
    }
}

impl TryFrom<KmipContent> for Content {
    type Error = Error;

    fn try_from(content: KmipContent) -> Result<Self, Error> {
        let state = content.state().try_into()?;
        let attributes = content.attributes.into_iter().map(|attribute| Attribute {
            name: attribute.name,
            index: attribute.index,
            value: attribute.value.to_vec(),
        });

        Ok(Self {
            state,
            activation_s: content.activation_s,
            deactivation_s: content.deactivation_s,
            names: content.names,
            attributes: attributes.collect(),
        })
    }
}

fn unknown(what: &str) -> Error {
    Error::invalid(format!(
        "the {what} of a KMIP object is missing, or of a newer version of Ward"
    ))
}
