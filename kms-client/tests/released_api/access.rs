//! Roles of operators, identities, and who may do what.

use std::time::Duration;

use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::Role;
use kms_client::model::{CollectorAction, CreatedJoinToken, KnownIdentity, OperatorRole, Policy};
use rustls_pki_types::CertificateDer;

use crate::any;

fn variants_of_operator_role(it: &OperatorRole) -> bool {
    matches!(
        it,
        OperatorRole::Viewer
            | OperatorRole::ClinicalEngineer
            | OperatorRole::Security
            | OperatorRole::Auditor
            | OperatorRole::Administrator
    )
}
const _: [OperatorRole; 5] = OperatorRole::ALL;
fn known_identity_has(it: &KnownIdentity) {
    let _: &Role = &it.role;
    let _: &String = &it.id;
    let _: &bool = &it.revoked;
    let _: &Vec<OperatorRole> = &it.operator_roles;
    let _: &Option<u64> = &it.issued_ms;
    let _: &Option<u64> = &it.not_after_ms;
}
async fn verbs() {
    let _: Result<(), Error> = any::<&Client>()
        .review_access(any::<&CertificateDer<'_>>(), any::<CollectorAction>())
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .record_view(any::<&str>(), any::<Option<&str>>())
        .await;
    let _: Result<Vec<String>, Error> = any::<&Client>().own_privileges().await;
    let _: Result<Vec<KnownIdentity>, Error> = any::<&Client>().list_identities().await;
    let _: Result<(), Error> = any::<&Client>()
        .revoke_identity(any::<Role>(), any::<&str>())
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .set_operator_roles(any::<&str>(), any::<&[OperatorRole]>())
        .await;
    let _: Result<(Policy, Vec<String>), Error> = any::<&Client>()
        .put_policy_with_warnings(any::<&str>(), any::<&str>(), any::<Option<Duration>>())
        .await;
    let _: Result<(Vec<Policy>, Vec<String>), Error> =
        any::<&Client>().list_policies_with_warnings().await;
    let _: Result<CreatedJoinToken, Error> = any::<&Client>()
        .create_operator_token(any::<&str>(), any::<&[OperatorRole]>(), any::<Duration>())
        .await;
}
fn operator_role() {
    let _: &'static str = any::<OperatorRole>().as_str();
}
