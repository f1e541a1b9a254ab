//! Opens an archive: lists its objects, reads them with keys from the KMS, verifies it. See
//! [`Archive`]; the reader itself is the crate `archive`. With the feature `s3`,
//! `Archive::in_store` reads an archive in an S3-compatible store.

pub use ::archive::reader::*;

/// Names of the first release.
pub use ::archive::reader::{
    LedgerReport as Ledgered, SegmentScan as Survey, SignatureReport as Signatures,
    StructureReport as Structure, VerifyFailure as Failure, VerifyReport as Report, scan as survey,
};

pub use crate::client::{ArchiveReader, SigningKey};
