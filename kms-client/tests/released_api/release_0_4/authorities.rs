//! Stored certificates, and cancelling a rotation of the authority.

use std::fmt::Debug;

use kms_client::identity::{Identity, IdentityDir};
use kms_client::model::{
    AuthorityRotation, AuthorityStep, CertificateAdvice, PendingIdentity, RenewalProgress,
    RotationOptions, SecurityWarning,
};
use kms_client::{Client, Error};
use rustls_pki_types::CertificateDer;
use serde::Serialize;

use crate::{any, sendable};

async fn verbs() {
    let _: Result<(), Error> = sendable(
        any::<&Client>().rotate_authority_with(any::<AuthorityStep>(), any::<RotationOptions>()),
    )
    .await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().cancel_authority_rotation(any::<RotationOptions>())).await;
    let _: Result<(), Error> = sendable(any::<&Client>().follow_authority_rotation()).await;
    let _: bool = any::<&Client>().expects_certificate_reports();
    let _: Result<CertificateAdvice, Error> = sendable(
        any::<&Client>().report_stored_certificate(any::<&IdentityDir>(), any::<&Identity>()),
    )
    .await;
}

fn rotation_options_has() {
    let _: &bool = &any::<&RotationOptions>().force;
    let _: &bool = &any::<&RotationOptions>().accept_unreported;
    let _: &bool = &any::<&RotationOptions>().without_chain;
}

fn variants_of_certificate_advice(it: &CertificateAdvice) {
    match it {
        CertificateAdvice::Nothing | CertificateAdvice::Renew | CertificateAdvice::Store => {}
    }
}

fn variants_of_renewal_progress(it: &RenewalProgress) {
    match it {
        RenewalProgress::NotRenewed | RenewalProgress::NotStored | RenewalProgress::Unreported => {}
    }
}

fn authority_rotation_has() {
    let _: &bool = &any::<&AuthorityRotation>().cancelled;
    let _: &Vec<String> = &any::<&AuthorityRotation>().cancel_obstacles;
    let _: &Vec<SecurityWarning> = &any::<&AuthorityRotation>().chain_warnings;
}

fn pending_identity_has() {
    let _: &RenewalProgress = &any::<&PendingIdentity>().progress;
}

fn identity_dir() {
    let _: Option<(CertificateDer<'static>, Vec<CertificateDer<'static>>)> =
        any::<&IdentityDir>().stored_certificates();
    let _: Result<(), Error> = any::<&IdentityDir>().store_again(any::<&Identity>());
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<RotationOptions>();
    is::<CertificateAdvice>();
    is::<RenewalProgress>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<RotationOptions>();
}

fn are_serialize() {
    fn is<T: Serialize>() {}
    is::<RenewalProgress>();
}
