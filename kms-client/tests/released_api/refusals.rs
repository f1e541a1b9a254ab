//! Causes of errors, refusals of identities, and timeouts.

use std::time::Duration;

use kms_client::error::Error;
use kms_client::limits::BACKUP_IDLE_TIMEOUT;
use kms_client::reason::{IDENTITY_ENDED, IDENTITY_METADATA, IdentityRefusal, UnknownReason};

use crate::any;

const _: Duration = BACKUP_IDLE_TIMEOUT;
const _: &str = IDENTITY_ENDED;
const _: &str = IDENTITY_METADATA;
fn variants_of_identity_refusal(it: &IdentityRefusal) -> bool {
    matches!(it, IdentityRefusal::Revoked | IdentityRefusal::Replaced)
}
fn causes() {
    let _: String = kms_client::error::with_causes(any::<&dyn std::error::Error>());
}
fn error() {
    let _: Error = any::<Error>().with_identity_refusal(any::<Option<IdentityRefusal>>());
    let _: Option<IdentityRefusal> = any::<&Error>().identity_refusal();
}
fn identity_refusal() {
    let _: &'static str = any::<IdentityRefusal>().as_str();
}
fn unknown_reason() {
    any::<&UnknownReason>();
}
