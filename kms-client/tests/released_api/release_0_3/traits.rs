//! The traits that types implement.

use std::fmt::{Debug, Display};
use std::hash::Hash;

use kms_client::archive::{Filter, PublicKeySource, Query};
use kms_client::ciphertext::Ciphertext;
use kms_client::client::RefusedIdentity;
use kms_client::identity::{KeyFile, ProtectedKey, Role};
use kms_client::login::{Login, LoginKey, LoginKind, LoginNode, ProviderInfo};
use kms_client::login_nodes::LoginNodes;
use kms_client::model::{
    Administrator, Authority, AuthorityRotation, AuthorityState, AuthorityStep, BypassedRoute,
    ChangingRoute, CharacterClass, CollectorAction, ContainLevel, ContainmentDetail,
    DestructionStage, DocumentKind, EdgeGroups, Identities, KeyLimit, KeyProtection, KeyVersion,
    LoginProvider, LoginSession, LostVersion, NodeProblem, NodeRole, OperatorKey, PendingIdentity,
    Person, ReverseRoute, RotationStage, Route, RouteProgress, RouteUpdate, SealKind,
    SecurityReview, SecurityWarning, StoredReverseRoute,
};
use kms_client::reason::Reason;
use kms_client::tls::{ClassicalPeer, Handshakes, KeyExchange, PinnedCertificate};
use rustls::sign::Signer;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::any;

fn are_public_key_source() {
    fn is<T: PublicKeySource>() {}
    is::<kms_client::archive::SigningKey<'_>>();
}
fn conversions() {
    let _: Query = any::<Filter>().into();
    let _: &'static str = any::<NodeProblem>().into();
    let _: &'static str = any::<&NodeProblem>().into();
    let _: &'static str = any::<NodeRole>().into();
    let _: &'static str = any::<&NodeRole>().into();
    let _: &'static str = any::<DocumentKind>().into();
    let _: &'static str = any::<&DocumentKind>().into();
    let _: &'static str = any::<CharacterClass>().into();
    let _: &'static str = any::<&CharacterClass>().into();
    let _: &'static str = any::<DestructionStage>().into();
    let _: &'static str = any::<&DestructionStage>().into();
    let _: &'static str = any::<ContainLevel>().into();
    let _: &'static str = any::<&ContainLevel>().into();
    let _: &'static str = any::<CollectorAction>().into();
    let _: &'static str = any::<&CollectorAction>().into();
    let _: &'static str = any::<RotationStage>().into();
    let _: &'static str = any::<&RotationStage>().into();
    let _: &'static str = any::<SealKind>().into();
    let _: &'static str = any::<&SealKind>().into();
    let _: &'static str = any::<Reason>().into();
    let _: &'static str = any::<&Reason>().into();
    let _: &'static str = any::<Role>().into();
    let _: &'static str = any::<&Role>().into();
}
fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<Administrator>();
    is::<Authority>();
    is::<AuthorityRotation>();
    is::<BypassedRoute>();
    is::<ChangingRoute>();
    is::<Ciphertext>();
    is::<ContainmentDetail>();
    is::<EdgeGroups>();
    is::<Identities>();
    is::<LoginProvider>();
    is::<LoginSession>();
    is::<LostVersion>();
    is::<OperatorKey>();
    is::<PendingIdentity>();
    is::<Person>();
    is::<ProviderInfo>();
    is::<RefusedIdentity>();
    is::<ReverseRoute>();
    is::<RouteProgress>();
    is::<RouteUpdate>();
    is::<SecurityReview>();
    is::<SecurityWarning>();
    is::<StoredReverseRoute>();
}
fn are_hash() {
    fn is<T: Hash>() {}
    is::<KeyVersion>();
    is::<LoginKind>();
    is::<Route>();
}
fn are_serialize() {
    fn is<T: Serialize>() {}
    is::<KeyProtection>();
    is::<KeyVersion>();
    is::<LoginKind>();
    is::<ReverseRoute>();
}
fn are_deserialize() {
    fn is<T: DeserializeOwned>() {}
    is::<KeyProtection>();
    is::<KeyVersion>();
    is::<LoginKind>();
    is::<ReverseRoute>();
}
fn texts() {
    let _: Result<LoginKind, &'static str> = any::<&str>().parse();
    let _: Result<KeyProtection, &'static str> = any::<&str>().parse();
}
fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<AuthorityState>();
    is::<AuthorityStep>();
    is::<KeyExchange>();
    is::<KeyLimit>();
    is::<KeyProtection>();
    is::<LoginKind>();
}
fn are_copy_debug_send_sync() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<ClassicalPeer>();
    is::<Handshakes>();
    is::<LoginNode<'_>>();
}
fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<KeyFile>();
    is::<LoginKey>();
}
fn are_clone_send_sync() {
    fn is<T: Clone + Send + Sync>() {}
    is::<Login>();
}
fn are_clone_debug_send_sync() {
    fn is<T: Clone + Debug + Send + Sync>() {}
    is::<LoginNodes>();
    is::<ProtectedKey>();
}
fn are_default() {
    fn is<T: Default>() {}
    is::<EdgeGroups>();
    is::<LoginProvider>();
    is::<RouteProgress>();
    is::<RouteUpdate>();
}
fn are_display() {
    fn is<T: Display>() {}
    is::<ClassicalPeer>();
    is::<KeyVersion>();
}
fn are_copy_debug_ord_send_sync() {
    fn is<T: Copy + Debug + Ord + Send + Sync>() {}
    is::<KeyVersion>();
}
fn are_signing_key() {
    fn is<T: rustls::sign::SigningKey>() {}
    is::<ProtectedKey>();
}
fn are_signer() {
    fn is<T: Signer>() {}
    is::<ProtectedKey>();
}
fn are_debug_send_sync() {
    fn is<T: Debug + Send + Sync>() {}
    is::<PinnedCertificate>();
}
fn are_error() {
    fn is<T: std::error::Error>() {}
    is::<ClassicalPeer>();
}
