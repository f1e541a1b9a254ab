//! The operations of KMIP 1.4, by their numbers (section 9.1.3.2.27).

use crate::failure::{Refusal, ResultReason};

/// Those that Ward serves. Query lists exactly these.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr, strum::IntoStaticStr, strum::VariantArray,
)]
#[repr(u32)]
pub(super) enum Operation {
    Create = 0x01,
    Register = 0x03,
    ReKey = 0x04,
    Locate = 0x08,
    Get = 0x0a,
    GetAttributes = 0x0b,
    GetAttributeList = 0x0c,
    AddAttribute = 0x0d,
    ModifyAttribute = 0x0e,
    DeleteAttribute = 0x0f,
    Activate = 0x12,
    Revoke = 0x13,
    Destroy = 0x14,
    Query = 0x18,
    DiscoverVersions = 0x1e,
}

impl Operation {
    pub(super) fn of(number: u32) -> Result<Self, Refusal> {
        Self::from_repr(number).ok_or_else(|| {
            let known = OTHERS.iter().find(|(other, _)| *other == number);
            let name = known.map_or_else(|| format!("0x{number:08X}"), |(_, it)| (*it).to_owned());

            let message = format!("Ward does not support the operation {name}");
            ResultReason::OperationNotSupported.because(message)
        })
    }
}

const OTHERS: &[(u32, &str)] = &[
    (0x02, "Create Key Pair"),
    (0x05, "Derive Key"),
    (0x06, "Certify"),
    (0x07, "Re-certify"),
    (0x09, "Check"),
    (0x10, "Obtain Lease"),
    (0x11, "Get Usage Allocation"),
    (0x15, "Archive"),
    (0x16, "Recover"),
    (0x17, "Validate"),
    (0x19, "Cancel"),
    (0x1a, "Poll"),
    (0x1b, "Notify"),
    (0x1c, "Put"),
    (0x1d, "Re-key Key Pair"),
    (0x1f, "Encrypt"),
    (0x20, "Decrypt"),
    (0x21, "Sign"),
    (0x22, "Signature Verify"),
    (0x23, "MAC"),
    (0x24, "MAC Verify"),
    (0x25, "RNG Retrieve"),
    (0x26, "RNG Seed"),
    (0x27, "Hash"),
    (0x28, "Create Split Key"),
    (0x29, "Join Split Key"),
    (0x2a, "Import"),
    (0x2b, "Export"),
];
