//! Items whose types only `common`, `ward-proto` or `rcgen` name.

use std::fmt::{Debug, Display};
use std::net::IpAddr;
use std::time::Duration;

use common::generation::Generation;
use common::networks::AllowedSources;
use common::status::{Evidence, Status};
use kms_client::Error;
use kms_client::identity::ProtectedKey;
use kms_client::model::{
    Approval, BatchResult, ClusterReport, DataKeys, Decrypted, EdgeGroups, Encrypted, EntryStatus,
    Identities, KnownIdentity, LoginProvider, Mac, Person, Policy, Quota, QuotaLimit, Route,
    RouteChanges, RouteList, StoredReverseRoute, UnwrappedDataKey, WrappedDataKeys,
};
use rcgen::PublicKeyData;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::any;

fn variants_of_status(it: &Status) {
    match it {
        Status::Good(..) | Status::Bad { .. } | Status::Unknown { .. } => {}
    }
}
fn status_observed(seen: impl Into<String>) {
    let _: Status = Status::observed(seen, any::<Option<Duration>>(), any::<Duration>());
}
fn status_observed_now(seen: impl Into<String>) {
    let _: Status = Status::observed_now(seen);
}
fn status_checked(missing: impl Into<String>) {
    let _: Status = Status::checked(any::<u64>(), any::<Option<String>>(), missing);
}
fn status_bad(cause: impl Into<String>, remedy: impl Into<String>) {
    let _: Status = Status::bad(cause, remedy);
}
fn status_unknown(missing: impl Into<String>) {
    let _: Status = Status::unknown(missing);
}
fn status_worst(parts: impl IntoIterator<Item = Status>) {
    let _: Option<Status> = Status::worst(parts);
}
fn conversions() {
    let _: Result<BatchResult, Error> = any::<ward_proto::v1::BatchResult>().try_into();
    let _: Result<Approval, Error> = any::<ward_proto::admin::v1::Approval>().try_into();
    let _: Result<DataKeys, Error> = any::<ward_proto::v1::GenerateDataKeyResponse>().try_into();
    let _: Result<UnwrappedDataKey, Error> =
        any::<ward_proto::v1::UnwrapDataKeyResponse>().try_into();
    let _: Result<WrappedDataKeys, Error> =
        any::<ward_proto::v1::GenerateDataKeyWithoutPlaintextResponse>().try_into();
    let _: EdgeGroups = any::<Vec<ward_proto::v1::EdgeGroup>>()
        .into_iter()
        .collect();
    let _: Result<KnownIdentity, Error> = any::<ward_proto::admin::v1::Identity>().try_into();
    let _: Result<Decrypted, Error> = any::<ward_proto::v1::DecryptResponse>().try_into();
    let _: Result<Encrypted, Error> = any::<ward_proto::v1::EncryptResponse>().try_into();
    let _: Result<Encrypted, Error> = any::<ward_proto::v1::ReEncryptResponse>().try_into();
    let _: ward_proto::admin::v1::LoginProvider = any::<LoginProvider>().into();
    let _: Result<LoginProvider, Error> = any::<ward_proto::admin::v1::LoginProvider>().try_into();
    let _: Result<Person, Error> = any::<ward_proto::admin::v1::Person>().try_into();
    let _: Result<Identities, Error> =
        any::<ward_proto::admin::v1::ListIdentitiesResponse>().try_into();
    let _: Policy = any::<ward_proto::admin::v1::Policy>().into();
    let _: Result<Quota, Error> = any::<ward_proto::admin::v1::Quota>().try_into();
    let _: ward_proto::admin::v1::QuotaLimit = any::<&QuotaLimit>().into();
    let _: Result<QuotaLimit, Error> = any::<&ward_proto::admin::v1::QuotaLimit>().try_into();
    let _: Result<StoredReverseRoute, Error> =
        any::<ward_proto::admin::v1::StoredReverseRoute>().try_into();
    let _: ward_proto::admin::v1::RouteChanges = any::<&RouteChanges>().into();
    let _: Result<RouteList, Error> = any::<ward_proto::admin::v1::ListRoutesResponse>().try_into();
    let _: Result<Mac, Error> = any::<ward_proto::v1::GenerateMacResponse>().try_into();
}
fn cluster_report_has() {
    let _: &Generation = &any::<&ClusterReport>().generation;
    let _: &Option<Status> = &any::<&ClusterReport>().seal_status;
    let _: &Option<Status> = &any::<&ClusterReport>().generation_status;
}
fn entry_status() {
    let _: Status = any::<&EntryStatus>().status();
}
fn route() {
    let _: AllowedSources = any::<&Route>().sources();
}
fn are_public_key_data() {
    fn is<T: PublicKeyData>() {}
    is::<ProtectedKey>();
}
fn are_signing_key() {
    fn is<T: rcgen::SigningKey>() {}
    is::<ProtectedKey>();
}
fn status() {
    let _: Status = Status::Good(any::<Evidence>());
    let _: Status = Status::Bad {
        cause: any::<String>(),
        remedy: any::<String>(),
    };
    let _: Status = Status::Unknown {
        missing: any::<String>(),
    };
    let _: bool = any::<&Status>().is_good();
    let _: bool = any::<&Status>().is_bad();
}
fn are_serialize() {
    fn is<T: Serialize>() {}
    is::<Evidence>();
    is::<Status>();
}
fn are_deserialize() {
    fn is<T: DeserializeOwned>() {}
    is::<Evidence>();
    is::<Status>();
}
fn are_display() {
    fn is<T: Display>() {}
    is::<Status>();
}
fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<Evidence>();
    is::<Status>();
}
fn allowed_sources() {
    let _: Vec<String> = any::<&AllowedSources>().unmatchable(any::<Option<IpAddr>>());
}
fn evidence() {
    let _: &str = any::<&Evidence>().seen();
    let _: Duration = any::<&Evidence>().age();
}
