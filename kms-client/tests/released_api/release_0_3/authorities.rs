//! The rotation of the certificate authority.

use kms_client::identity::Identity;
use kms_client::model::{
    Authority, AuthorityRotation, AuthorityState, AuthorityStep, PendingIdentity,
};
use kms_client::{Client, Error};
use rustls_pki_types::CertificateDer;

use crate::{any, sendable};

fn variants_of_authority_state(it: &AuthorityState) {
    match it {
        AuthorityState::Active
        | AuthorityState::Next
        | AuthorityState::Former
        | AuthorityState::Retired => {}
    }
}
fn variants_of_authority_step(it: &AuthorityStep) {
    match it {
        AuthorityStep::Prepare | AuthorityStep::Activate | AuthorityStep::Retire => {}
    }
}
async fn verbs() {
    let _: Result<Vec<Authority>, Error> = sendable(any::<&Client>().list_authorities()).await;
    let _: Result<Identity, Error> =
        sendable(any::<&Client>().identity_with_all_authorities()).await;
    let _: Result<AuthorityRotation, Error> =
        sendable(any::<&Client>().describe_authority_rotation()).await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().rotate_authority(any::<AuthorityStep>(), any::<bool>())).await;
    let _: Result<String, Error> = sendable(any::<&Client>().create_authority_csr()).await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().import_authority_chain(any::<&[CertificateDer<'_>]>())).await;
}
fn authority_has() {
    let _: &CertificateDer<'static> = &any::<&Authority>().certificate;
    let _: &AuthorityState = &any::<&Authority>().state;
    let _: &u64 = &any::<&Authority>().not_after_ms;
    let _: &Vec<CertificateDer<'static>> = &any::<&Authority>().chain;
    let _: &Option<u64> = &any::<&Authority>().chain_not_after_ms;
}
fn authority_rotation_has() {
    let _: &Vec<Authority> = &any::<&AuthorityRotation>().authorities;
    let _: &Option<u64> = &any::<&AuthorityRotation>().step_ms;
    let _: &Vec<PendingIdentity> = &any::<&AuthorityRotation>().pending;
    let _: &u64 = &any::<&AuthorityRotation>().pending_devices;
    let _: &Vec<String> = &any::<&AuthorityRotation>().obstacles;
}
fn pending_identity_has() {
    let _: &String = &any::<&PendingIdentity>().name;
    let _: &u64 = &any::<&PendingIdentity>().not_after_ms;
    let _: &bool = &any::<&PendingIdentity>().must_enroll;
}
