//! Items that have more than one name or path.

use std::io;
use std::path::Path;
use std::time::Duration;

use envelope::segment::Summary;
use kms_client::Error;
use kms_client::archive::{DataKeySource, PublicKeySource, SegmentScan};
use kms_client::identity::IDENTITY_FILE_BYTES_MAX;
use kms_client::identity::endpoints::ENDPOINTS_MAX;
use kms_client::limits::WATCH_IDLE_TIMEOUT;

use crate::any;

fn data_key_source_is_the_same<T: DataKeySource>() {
    fn is<T: kms_client::archive::keys::DataKeySource>() {}
    is::<T>();
}
fn public_key_source_is_the_same<T: PublicKeySource>() {
    fn is<T: kms_client::archive::verify_signatures::PublicKeySource>() {}
    is::<T>();
}
const _: usize = ENDPOINTS_MAX;
const _: usize = kms_client::identity::ENDPOINTS_MAX;
const _: u64 = IDENTITY_FILE_BYTES_MAX;
const _: Duration = WATCH_IDLE_TIMEOUT;
fn types() {
    let _: &kms_client::archive::LedgerReport = any::<&kms_client::archive::Ledgered>();
    let _: &kms_client::archive::SegmentScan = any::<&kms_client::archive::Survey>();
    let _: &kms_client::archive::verify_signatures::SignatureReport =
        any::<&kms_client::archive::Signatures>();
    let _: &kms_client::archive::SignatureReport = any::<&kms_client::archive::Signatures>();
    let _: &kms_client::archive::StructureReport = any::<&kms_client::archive::Structure>();
    let _: &kms_client::archive::VerifyFailure = any::<&kms_client::archive::Failure>();
    let _: &kms_client::archive::VerifyReport = any::<&kms_client::archive::Report>();
    let _: &kms_client::client::ArchiveReader<'_> =
        any::<&kms_client::archive::ArchiveReader<'_>>();
    let _: &kms_client::client::SigningKey<'_> = any::<&kms_client::archive::SigningKey<'_>>();
    let _: &kms_client::client::BackupStream = any::<&kms_client::BackupStream>();
    let _: &kms_client::client::Batch = any::<&kms_client::Batch>();
    let _: &kms_client::client::ClientBuilder = any::<&kms_client::ClientBuilder>();
    let _: &kms_client::client::KeyStream = any::<&kms_client::KeyStream>();
    let _: &kms_client::client::Watch = any::<&kms_client::Watch>();
    let _: &kms_client::client::Client = any::<&kms_client::Client>();
    let _: &kms_client::model::AccessQuery = any::<&kms_client::model::Question>();
    let _: &kms_client::model::BatchResult = any::<&kms_client::model::Used>();
    let _: &kms_client::model::DecisionOutcome = any::<&kms_client::model::Ruling>();
    let _: &kms_client::model::LedgerBatch = any::<&kms_client::model::LedgerPart>();
    let _: &kms_client::model::NodeProblem = any::<&kms_client::model::Ailment>();
    let _: &kms_client::model::RewrapProgress = any::<&kms_client::model::ToldRewrap>();
    let _: &kms_client::Error = any::<&kms_client::error::Error>();
    let _: kms_client::Result<u8> = any::<Result<u8, Error>>();
    let _: &kms_client::identity::endpoints::NodeId = any::<&kms_client::identity::NodeId>();
    let _: &kms_client::identity::endpoints::Endpoint = any::<&kms_client::identity::Endpoint>();
    let _: &kms_client::identity::CertificateInfo =
        any::<&kms_client::identity::CertificateFacts>();
    let _: &kms_client::tls::ExpiryCheck = any::<&kms_client::tls::Dates>();
    let _: &kms_client::EncryptionContext = any::<&envelope::context::EncryptionContext>();
    let _: &kms_client::JoinToken = any::<&envelope::token::JoinToken>();
}
fn scan() {
    let _: io::Result<SegmentScan> =
        kms_client::archive::scan(any::<&Path>(), any::<u64>(), any::<Option<&Summary>>());
}
