//! The tags that this server reads or writes (KMIP 1.4, section 9.1.3.1).

use std::fmt;

/// The three bytes that say what an item is. Attributes may have any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tag(pub(super) u32);

/// The tags with a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr, strum::IntoStaticStr)]
#[strum(serialize_all = "title_case")]
#[repr(u32)]
pub(crate) enum Field {
    Attribute = 0x0042_0008,
    AttributeIndex = 0x0042_0009,
    AttributeName = 0x0042_000a,
    AttributeValue = 0x0042_000b,
    BatchCount = 0x0042_000d,
    BatchErrorContinuationOption = 0x0042_000e,
    BatchItem = 0x0042_000f,
    CompromiseOccurrenceDate = 0x0042_0021,
    CriticalityIndicator = 0x0042_0026,
    CryptographicAlgorithm = 0x0042_0028,
    CryptographicLength = 0x0042_002a,
    DigestValue = 0x0042_0035,
    HashingAlgorithm = 0x0042_0038,
    Key = 0x0042_003f,
    KeyBlock = 0x0042_0040,
    KeyCompressionType = 0x0042_0041,
    KeyFormatType = 0x0042_0042,
    KeyMaterial = 0x0042_0043,
    KeyValue = 0x0042_0045,
    KeyWrappingData = 0x0042_0046,
    KeyWrappingSpecification = 0x0042_0047,
    LinkType = 0x0042_004b,
    LinkedObjectIdentifier = 0x0042_004c,
    MaximumItems = 0x0042_004f,
    MaximumResponseSize = 0x0042_0050,
    MessageExtension = 0x0042_0051,
    Name = 0x0042_0053,
    NameType = 0x0042_0054,
    NameValue = 0x0042_0055,
    ObjectType = 0x0042_0057,
    Offset = 0x0042_0058,
    OpaqueDataType = 0x0042_0059,
    OpaqueDataValue = 0x0042_005a,
    OpaqueObject = 0x0042_005b,
    Operation = 0x0042_005c,
    ProtocolVersion = 0x0042_0069,
    ProtocolVersionMajor = 0x0042_006a,
    ProtocolVersionMinor = 0x0042_006b,
    QueryFunction = 0x0042_0074,
    RequestHeader = 0x0042_0077,
    RequestMessage = 0x0042_0078,
    RequestPayload = 0x0042_0079,
    ResponseHeader = 0x0042_007a,
    ResponseMessage = 0x0042_007b,
    ResponsePayload = 0x0042_007c,
    ResultMessage = 0x0042_007d,
    ResultReason = 0x0042_007e,
    ResultStatus = 0x0042_007f,
    RevocationMessage = 0x0042_0080,
    RevocationReason = 0x0042_0081,
    RevocationReasonCode = 0x0042_0082,
    SecretData = 0x0042_0085,
    SecretDataType = 0x0042_0086,
    ServerInformation = 0x0042_0088,
    StorageStatusMask = 0x0042_008e,
    SymmetricKey = 0x0042_008f,
    TemplateAttribute = 0x0042_0091,
    TimeStamp = 0x0042_0092,
    UniqueBatchItemId = 0x0042_0093,
    UniqueIdentifier = 0x0042_0094,
    VendorIdentification = 0x0042_009d,
    ObjectGroupMember = 0x0042_00ac,
    OffsetItems = 0x0042_00d4,
    LocatedItems = 0x0042_00d5,
    RngAlgorithm = 0x0042_00da,
    KeyWrapType = 0x0042_00f8,
}

impl From<Field> for Tag {
    fn from(field: Field) -> Self {
        Self(field as u32)
    }
}

impl PartialEq<Field> for Tag {
    fn eq(&self, field: &Field) -> bool {
        *self == Self::from(*field)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Field::from_repr(self.0) {
            Some(field) => out.write_str(field.into()),
            None => write!(out, "0x{:06X}", self.0),
        }
    }
}
