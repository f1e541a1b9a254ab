//! Approvals, operators' keys and the security review.

use std::collections::BTreeMap;
use std::time::Duration;

use kms_client::client::RefusedIdentity;
use kms_client::identity::Role;
use kms_client::model::{
    Administrator, Approval, ApprovalId, ApprovalRequest, ClusterReport, CreatedJoinToken,
    DocumentKind, Identities, KeyLimit, KeyProtection, KnownIdentity, OperatorKey, OperatorRole,
    RouteChanges, SecurityReview, SecurityWarning,
};
use kms_client::{Client, Error};
use rustls_pki_types::CertificateDer;

use crate::{any, sendable};

fn refused_identity_is_made_of(
    identity: String,
    cause: String,
    address: String,
    age_ms: u64,
) -> RefusedIdentity {
    RefusedIdentity {
        identity,
        cause,
        address,
        age_ms,
    }
}
fn variants_of_key_protection(it: &KeyProtection) {
    match it {
        KeyProtection::Passphrase | KeyProtection::Token => {}
    }
}
const fn key_protection_as_str(it: KeyProtection) -> &'static str {
    it.as_str()
}
fn variants_of_key_limit(it: &KeyLimit) {
    match it {
        KeyLimit::Never | KeyLimit::Of(..) => {}
    }
}
async fn verbs() {
    let _: Result<(), Error> =
        sendable(any::<&Client>().review_change(any::<&CertificateDer<'_>>(), any::<&str>())).await;
    let _: Result<(), Error> = sendable(any::<&Client>().record_account_view(
        any::<&str>(),
        any::<&str>(),
        any::<Option<&str>>(),
    ))
    .await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().authorize_archive_listing(any::<&str>(), any::<&str>())).await;
    let _: Result<Vec<RefusedIdentity>, Error> =
        sendable(any::<&Client>().refused_identities()).await;
    let _: Result<(ApprovalRequest, Vec<String>), Error> =
        sendable(any::<&Client>().describe_approval_with_effects(any::<&ApprovalId>())).await;
    let _: bool = any::<&Client>().can_complete(any::<&Approval>());
    let _: Result<(), Error> =
        sendable(any::<&Client>().complete_request(any::<&ApprovalRequest>())).await;
    let _: Result<Vec<String>, Error> =
        sendable(any::<&Client>().policies_naming(any::<Role>(), any::<&str>())).await;
    let _: Result<Identities, Error> = sendable(any::<&Client>().describe_identities()).await;
    let _: Result<(), Error> = sendable(any::<&Client>().set_operator_end(
        any::<&str>(),
        any::<Option<KeyLimit>>(),
        any::<Option<KeyLimit>>(),
    ))
    .await;
    let _: Result<(), Error> = sendable(any::<&Client>().set_unused_limit(any::<KeyLimit>())).await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().declare_key_protection(any::<KeyProtection>())).await;
    let _: Result<SecurityReview, Error> = sendable(any::<&Client>().security_review()).await;
    let _: Result<(ClusterReport, SecurityReview), Error> =
        sendable(any::<&Client>().cluster_report_with_security()).await;
    let _: Result<CreatedJoinToken, Error> =
        sendable(any::<&Client>().create_operator_token_until(
            any::<&str>(),
            any::<&[OperatorRole]>(),
            any::<Duration>(),
            any::<u64>(),
        ))
        .await;
    let _: Result<CreatedJoinToken, Error> = sendable(any::<&Client>().create_member_token(
        any::<&str>(),
        any::<&str>(),
        any::<Duration>(),
    ))
    .await;
}
fn approval_request() {
    let _: Option<(String, Vec<u8>)> = any::<&ApprovalRequest>().document(any::<DocumentKind>());
    let _: Option<String> = any::<&ApprovalRequest>().policy_id();
    let _: Option<RouteChanges> = any::<&ApprovalRequest>().route_changes();
}
fn identities_has() {
    let _: &Vec<KnownIdentity> = &any::<&Identities>().identities;
    let _: &BTreeMap<String, OperatorKey> = &any::<&Identities>().keys;
    let _: &Option<u64> = &any::<&Identities>().unused_ms;
}
fn key_limit() {
    let _: KeyLimit = KeyLimit::Of(any::<u64>());
}
fn operator_key_has() {
    let _: &Vec<String> = &any::<&OperatorKey>().invited_by;
    let _: &Option<KeyProtection> = &any::<&OperatorKey>().protection;
    let _: &Option<u64> = &any::<&OperatorKey>().ends_ms;
    let _: &Option<u64> = &any::<&OperatorKey>().unused_ends_ms;
    let _: &bool = &any::<&OperatorKey>().ended;
    let _: &bool = &any::<&OperatorKey>().exempt;
}
fn administrator_has() {
    let _: &String = &any::<&Administrator>().id;
    let _: &Vec<String> = &any::<&Administrator>().approvers;
}
fn security_review_has() {
    let _: &Vec<SecurityWarning> = &any::<&SecurityReview>().warnings;
    let _: &Vec<Administrator> = &any::<&SecurityReview>().administrators;
}
fn security_warning_has() {
    let _: &String = &any::<&SecurityWarning>().id;
    let _: &String = &any::<&SecurityWarning>().text;
    let _: &String = &any::<&SecurityWarning>().remedy;
    let _: &bool = &any::<&SecurityWarning>().unknown;
}
