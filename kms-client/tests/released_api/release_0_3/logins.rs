//! Single sign-on.

use envelope::id::ClusterId;
use kms_client::identity::{Endpoint, Identity, IdentityDir};
use kms_client::login::{Login, LoginKey, LoginKind, LoginNode, ProviderInfo};
use kms_client::login_nodes::LoginNodes;
use kms_client::model::{LoginProvider, LoginSession, OperatorRole, Person};
use kms_client::{Client, Error};

use crate::{any, sendable};

fn variants_of_login_kind(it: &LoginKind) {
    match it {
        LoginKind::Tool | LoginKind::Console => {}
    }
}
const fn login_kind_as_str(it: LoginKind) -> &'static str {
    it.as_str()
}
fn login_node_is_made_of(address: &str, ca_spki_sha256: [u8; 32]) -> LoginNode<'_> {
    LoginNode {
        address,
        ca_spki_sha256,
    }
}
fn login_nodes_is_made_of(addresses: Vec<String>, ca_spki_sha256: Vec<[u8; 32]>) -> LoginNodes {
    LoginNodes {
        addresses,
        ca_spki_sha256,
    }
}
async fn verbs() {
    let _: Result<(), Error> =
        sendable(any::<&Client>().set_login_provider(any::<&LoginProvider>())).await;
    let _: Result<Option<LoginProvider>, Error> =
        sendable(any::<&Client>().describe_login_provider()).await;
    let _: Result<(), Error> = sendable(any::<&Client>().delete_login_provider()).await;
    let _: Result<Vec<Person>, Error> = sendable(any::<&Client>().list_logins()).await;
    let _: Result<(), Error> = sendable(any::<&Client>().log_out()).await;
}
fn login_kind() {
    let _: String = any::<LoginKind>().nonce(any::<ClusterId>(), any::<&[u8; 32]>());
}
fn provider_info_has() {
    let _: &ClusterId = &any::<&ProviderInfo>().cluster_id;
    let _: &String = &any::<&ProviderInfo>().issuer;
    let _: &String = &any::<&ProviderInfo>().tool_client_id;
    let _: &String = &any::<&ProviderInfo>().console_client_id;
    let _: &String = &any::<&ProviderInfo>().ca_pem;
    let _: &Vec<String> = &any::<&ProviderInfo>().scopes;
}
fn login_key() {
    let _: Result<LoginKey, Error> = LoginKey::generate();
}
fn login_has() {
    let _: &Identity = &any::<&Login>().identity;
    let _: &String = &any::<&Login>().operator;
    let _: &Vec<OperatorRole> = &any::<&Login>().roles;
    let _: &bool = &any::<&Login>().listed;
    let _: &u64 = &any::<&Login>().ends_ms;
    let _: &Vec<Endpoint> = &any::<&Login>().endpoints;
}
fn login() {
    let _: Result<Client, Error> = any::<&Login>().client();
    let _: Result<(), Error> = any::<&Login>().store(any::<&LoginKey>(), any::<&IdentityDir>());
}
async fn functions() {
    let _: Result<ProviderInfo, Error> =
        sendable(kms_client::login::describe_provider(any::<LoginNode<'_>>())).await;
    let _: String =
        kms_client::login::nonce(any::<ClusterId>(), any::<LoginKind>(), any::<&LoginKey>());
    let _: Result<Login, Error> = sendable(kms_client::login::log_in(
        any::<LoginNode<'_>>(),
        any::<&str>(),
        any::<&LoginKey>(),
        any::<LoginKind>(),
    ))
    .await;
}
async fn login_nodes() {
    let _: Result<LoginNodes, Error> = sendable(LoginNodes::of_cluster(any::<&Client>())).await;
    let _: Result<LoginNodes, Error> = LoginNodes::new(any::<Vec<String>>(), any::<&Identity>());
    let _: Result<ProviderInfo, Error> = sendable(any::<&LoginNodes>().describe_provider()).await;
    let _: Result<Login, Error> = sendable(any::<&LoginNodes>().log_in(
        any::<&str>(),
        any::<&LoginKey>(),
        any::<LoginKind>(),
    ))
    .await;
}
fn login_provider_has() {
    let _: &String = &any::<&LoginProvider>().issuer;
    let _: &String = &any::<&LoginProvider>().tool_client_id;
    let _: &String = &any::<&LoginProvider>().console_client_id;
    let _: &String = &any::<&LoginProvider>().ca_pem;
    let _: &Vec<String> = &any::<&LoginProvider>().scopes;
    let _: &String = &any::<&LoginProvider>().groups_claim;
    let _: &Vec<(String, OperatorRole)> = &any::<&LoginProvider>().groups;
    let _: &Vec<(String, String)> = &any::<&LoginProvider>().subjects;
    let _: &u64 = &any::<&LoginProvider>().lifetime_ms;
    let _: &bool = &any::<&LoginProvider>().require_nonce;
    let _: &Option<u64> = &any::<&LoginProvider>().revision;
}
fn login_session_has() {
    let _: &LoginKind = &any::<&LoginSession>().kind;
    let _: &Vec<String> = &any::<&LoginSession>().amr;
    let _: &String = &any::<&LoginSession>().acr;
    let _: &Option<u64> = &any::<&LoginSession>().authenticated_ms;
    let _: &u64 = &any::<&LoginSession>().ends_ms;
}
fn person_has() {
    let _: &String = &any::<&Person>().operator;
    let _: &String = &any::<&Person>().subject;
    let _: &bool = &any::<&Person>().listed;
    let _: &bool = &any::<&Person>().has_key;
    let _: &Vec<OperatorRole> = &any::<&Person>().roles;
    let _: &Vec<LoginSession> = &any::<&Person>().sessions;
}
