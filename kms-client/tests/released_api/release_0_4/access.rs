//! Bound invitations, identities and logins.

use std::time::Duration;

use kms_client::identity::Role;
use kms_client::join::{Joined, join_as_gateway, join_with_host};
use kms_client::model::{
    Approval, ApprovalRequest, CreatedJoinToken, GatewayRole, Identities, KeyFingerprint,
    OperatorKey, OperatorRole, Person, SecurityWarning,
};
use kms_client::{Client, Error, JoinToken};

use crate::{any, sendable};

async fn verbs() {
    let _: Result<(), Error> = sendable(any::<&Client>().record_person_view(
        any::<&str>(),
        any::<&str>(),
        any::<Option<&str>>(),
        any::<Option<&str>>(),
    ))
    .await;
    let _: Result<Approval, Error> = sendable(
        any::<&Client>()
            .approve_bound_invitation(any::<&ApprovalRequest>(), any::<KeyFingerprint>()),
    )
    .await;
    let _: Client = any::<&Client>().allowing_lockout();
    let _: Result<CreatedJoinToken, Error> = sendable(any::<&Client>().create_bound_token(
        any::<&str>(),
        any::<&[OperatorRole]>(),
        any::<Duration>(),
        any::<Option<u64>>(),
        any::<KeyFingerprint>(),
    ))
    .await;
    let _: Result<(CreatedJoinToken, bool), Error> =
        sendable(any::<&Client>().create_gateway_token(
            any::<&str>(),
            any::<GatewayRole>(),
            any::<Duration>(),
        ))
        .await;
}

async fn functions() {
    let _: Result<(Joined, Option<String>), Error> = sendable(join_with_host(
        any::<&str>(),
        any::<&JoinToken>(),
        any::<&[u8]>(),
    ))
    .await;
    let _: Result<Joined, Error> = sendable(join_as_gateway(
        any::<&str>(),
        any::<&JoinToken>(),
        any::<&[u8]>(),
        any::<GatewayRole>(),
    ))
    .await;
}

fn approval_request() {
    let _: Option<String> = any::<&ApprovalRequest>().bound_operator();
}

fn person_has() {
    let _: &Option<String> = &any::<&Person>().replaced_by;
}

fn identities_has() {
    let _: &Vec<String> = &any::<&Identities>().unapproved_invitations;
    let _: &Vec<(Role, String)> = &any::<&Identities>().invited;
    let _: &Vec<(Role, String)> = &any::<&Identities>().locked_out;
    let _: &Vec<String> = &any::<&Identities>().unlinked_operators;
}

fn operator_key_has() {
    let _: &bool = &any::<&OperatorKey>().confirmed;
}

fn security_warning_has() {
    let _: &bool = &any::<&SecurityWarning>().accepted;
}

fn security_warning() {
    let _: bool = any::<&SecurityWarning>().is_about_one_person();
}
