//! What Ward's own programs need to know of an error besides its reason.
//!
//! The list of reasons is released and cannot grow, so finer distinctions are made here.

use std::fmt;

use envelope::approval::APPROVAL_ID_BYTES;

/// The gRPC metadata key under which a node sends an [`ErrorDetail`].
pub const DETAIL_METADATA: &str = "ward-detail";

/// A fact that the error's message also states. Nodes and the console send its `Display` form, so
/// names never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum ErrorDetail {
    /// A policy forbids the request, as opposed to none permitting it.
    Forbidden,
    /// The caller's identity was revoked, or has joined again with a new key.
    IdentityEnded,
    /// The groups of a person who logs in give no role.
    NoRole,
    /// The certificate is that of a login, so only a new login replaces it.
    LoginNotRenewable,
    /// A second operator can approve the request under this id.
    AwaitsApproval([u8; APPROVAL_ID_BYTES]),
    /// The request needs an approval, and the login provider's settings do not list its proposer.
    ProposerUnlisted,
    /// A part of a change is stored, and the rest needs an approval.
    PartlyStored,
    /// The request can succeed once scheduled backups work again, and at no node before.
    BackupsFailing,
    /// The change would lock people or processes out.
    Lockout,
    /// The key or its version was destroyed, and not only disabled.
    KeyDestroyed,
    /// It is the KMIP client that the cluster does not accept, and not the listener that calls.
    KmipClientRefused,
}

impl ErrorDetail {
    /// Reads the `Display` form. `None` for a detail of a later version.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (name, argument) = text.split_once('=').unwrap_or((text, ""));
        let detail = name.parse().ok()?;

        if matches!(detail, Self::AwaitsApproval(_)) {
            return Self::awaits_approval(argument);
        }
        Some(detail)
    }

    pub(crate) fn awaits_approval(hex_id: &str) -> Option<Self> {
        let id = u128::from_str_radix(hex_id, 16).ok()?;
        Some(Self::AwaitsApproval(id.to_be_bytes()))
    }
}

impl fmt::Display for ErrorDetail {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.into())?;
        if let Self::AwaitsApproval(id) = self {
            write!(out, "={:032x}", u128::from_be_bytes(*id))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_are_sent_under_fixed_names() {
        for (detail, text) in [
            (ErrorDetail::Forbidden, "forbidden"),
            (ErrorDetail::IdentityEnded, "identity_ended"),
            (ErrorDetail::NoRole, "no_role"),
            (ErrorDetail::ProposerUnlisted, "proposer_unlisted"),
            (ErrorDetail::PartlyStored, "partly_stored"),
            (ErrorDetail::BackupsFailing, "backups_failing"),
            (ErrorDetail::Lockout, "lockout"),
            (ErrorDetail::KeyDestroyed, "key_destroyed"),
            (
                ErrorDetail::AwaitsApproval(0x01ab_u128.to_be_bytes()),
                "awaits_approval=000000000000000000000000000001ab",
            ),
        ] {
            assert_eq!(detail.to_string(), text);
            assert_eq!(ErrorDetail::parse(text), Some(detail));
        }
    }

    #[test]
    fn an_unknown_or_incomplete_detail_is_ignored() {
        for text in ["", "later", "awaits_approval", "awaits_approval=x"] {
            assert_eq!(ErrorDetail::parse(text), None, "{text}");
        }
    }
}
