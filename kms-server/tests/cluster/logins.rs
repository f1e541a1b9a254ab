//! Single sign-on, through real clients and a provider in this process.

use std::sync::atomic::Ordering;

use common::document::DocumentKind;
use common::error_detail::ErrorDetail;
use common::reason::Reason;
use kms_client::Client;
use kms_client::login::LoginKind::{self, Console, Tool};
use kms_client::login::{self, Login, LoginKey, LoginNode};
use kms_client::login_nodes::LoginNodes;
use kms_client::model::AuthorityStep::{Activate, Prepare, Retire};
use kms_client::model::LoginProvider;
use kms_client::model::OperatorRole::{Administrator, Viewer};
use kms_server::policy::hardening::RULES;
use net::identity::{IdentityDir, Role, spki_sha256};
use serde_json::json;

use crate::approvals::approve_only;
use crate::audit::records;
use crate::authorities::Operators;
use crate::harness::{Cluster, TTL, eventually};
use crate::login_provider::Provider;
use crate::recovery::reason;

struct Hospital {
    cluster: Cluster,
    provider: Provider,
}

impl Hospital {
    async fn of(cluster: Cluster) -> Self {
        let provider = Provider::start().await;
        let hospital = Self { cluster, provider };
        let admin = hospital.cluster.operator();
        admin
            .set_login_provider(&hospital.settings())
            .await
            .unwrap();
        hospital
    }

    fn settings(&self) -> LoginProvider {
        let mut settings = LoginProvider::default();
        settings.issuer.clone_from(&self.provider.shared.issuer);
        settings.ca_pem.clone_from(&self.provider.ca_pem);
        settings.tool_client_id = "tool".into();
        settings.console_client_id = "console".into();
        settings.groups = vec![("admins".into(), Administrator), ("staff".into(), Viewer)];
        settings.subjects = vec![("1".into(), "lena".into()), ("2".into(), "admin".into())];
        settings
    }

    /// The node that joined last: of three, a follower.
    fn node(&self) -> LoginNode<'_> {
        LoginNode {
            address: &self.cluster.nodes.last().unwrap().file.listen.join,
            ca_spki_sha256: spki_sha256(&self.cluster.operator().identity().ca()[0]).unwrap(),
        }
    }

    /// A new key, and a token for it that was issued to `client`.
    async fn token(
        &self,
        subject: &str,
        group: &str,
        kind: LoginKind,
        client: &str,
    ) -> (LoginKey, String) {
        let described = login::describe_provider(self.node()).await.unwrap();
        let key = LoginKey::generate().unwrap();
        let now = sys::clock::wall_ms() / 1_000;
        let token = self.provider.sign(&json!({
            "iss": described.issuer, "aud": client, "sub": subject, "iat": now, "exp": now + 600,
            "nonce": login::nonce(described.cluster_id, kind, &key),
            "groups": [group], "amr": ["otp"], "preferred_username": "Uma@example.org",
        }));
        (key, token)
    }

    async fn log_in(
        &self,
        subject: &str,
        group: &str,
        kind: LoginKind,
    ) -> kms_client::Result<Login> {
        let (key, token) = self.token(subject, group, kind, kind.as_str()).await;
        login::log_in(self.node(), &token, &key, kind).await
    }

    async fn client(&self, subject: &str, group: &str, kind: LoginKind) -> Client {
        self.log_in(subject, group, kind)
            .await
            .unwrap()
            .client()
            .unwrap()
    }
}

async fn invite(client: &Client) -> Option<Reason> {
    reason(client.create_join_token(Role::App, Some("lab"), TTL).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_gives_one_session_of_its_key_and_kind_that_is_never_renewed() {
    let hospital = Hospital::of(Cluster::of_three().await).await;
    let node = hospital.node();
    let (key, token) = hospital.token("1", "admins", Tool, "tool").await;
    let (other_key, other_audience) = hospital.token("1", "admins", Tool, "console").await;
    let (console_key, other_kind) = hospital.token("1", "admins", Console, "tool").await;
    for (token, key) in [
        (token.as_str(), &other_key),
        (other_audience.as_str(), &other_key),
        (other_kind.as_str(), &console_key),
        ("no token", &key),
    ] {
        let refused = login::log_in(node, token, key, Tool).await;
        assert_eq!(reason(refused), Some(Reason::TokenInvalid));
    }
    let session = login::log_in(node, &token, &key, Tool).await.unwrap();
    assert_eq!(session.operator, "lena");
    let facts = session.identity.facts();
    assert!(facts.not_after_ms - facts.not_before_ms <= 9 * 3_600_000);

    let dir = IdentityDir::new(hospital.cluster.dir.path().join("lena"));
    session.store(&key, &dir).unwrap();
    let lena = Client::open(dir.path()).unwrap();
    assert_eq!(invite(&lena).await, None);
    assert_eq!(reason(lena.renew_certificate().await), Some(Reason::Denied));
    lena.log_out().await.unwrap();
    assert_eq!(invite(&lena).await, Some(Reason::CertificateExpired));
    let again = login::log_in(node, &token, &key, Tool).await;
    assert_eq!(reason(again), Some(Reason::TokenInvalid));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_without_a_nonce_gives_one_login_of_the_tool_while_it_is_new() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let token = |subject: &str, client: &str, age: u64| {
        let now = sys::clock::wall_ms() / 1_000;
        hospital.provider.sign(&json!({
            "iss": hospital.provider.shared.issuer, "aud": client, "sub": subject,
            "iat": now - age, "exp": now + 600, "groups": ["staff"],
        }))
    };
    let refusal = async |token: &str, kind: LoginKind| {
        let key = LoginKey::generate().unwrap();
        reason(login::log_in(hospital.node(), token, &key, kind).await)
    };
    let invalid = Some(Reason::TokenInvalid);
    for (client, kind, age) in [
        ("console", Console, 0),
        ("console", Tool, 0),
        ("tool", Console, 0),
        ("tool", Tool, 180),
    ] {
        let refused = refusal(&token("1", client, age), kind).await;
        assert_eq!(refused, invalid, "{client} {kind:?} {age}");
    }
    let fresh = token("1", "tool", 0);
    assert_eq!(refusal(&fresh, Tool).await, None);
    assert_eq!(refusal(&fresh, Tool).await, invalid);

    let admin = hospital.cluster.operator();
    let mut settings = hospital.settings();
    settings.require_nonce = true;
    admin.set_login_provider(&settings).await.unwrap();
    assert_eq!(refusal(&token("3", "tool", 0), Tool).await, invalid);
    hospital.log_in("3", "staff", Tool).await.unwrap();
    let logins = records(&hospital.cluster, "Login");
    for binding in ["binding=first-use", "binding=nonce"] {
        assert!(logins.iter().any(|it| it.to_string().contains(binding)));
    }
    settings.console_client_id = "tool".into();
    let shared = admin.set_login_provider(&settings).await;
    assert_eq!(reason(shared), Some(Reason::InvalidArgument));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backdated_tokens_of_one_account_give_one_identity_and_count_once_at_all_nodes() {
    const GUID: &str = "00000000-0000-4000-8000-000000000001";
    let hospital = Hospital::of(Cluster::of_three().await).await;
    let token = |subject: &str, age: u64| {
        let dated = sys::clock::wall_ms() / 1_000 - age;
        hospital.provider.sign(&json!({
            "iss": hospital.provider.shared.issuer, "aud": "tool", "sub": subject, "iat": dated,
            "nbf": dated, "exp": dated + 3_900, "groups": ["staff"], "tid": GUID, "oid": GUID,
        }))
    };
    let log_in = async |token: &str, node: usize| {
        let address = &hospital.cluster.nodes[node].file.listen.join;
        let node = LoginNode {
            address,
            ..hospital.node()
        };
        login::log_in(node, token, &LoginKey::generate().unwrap(), Tool).await
    };

    let invalid = Some(Reason::TokenInvalid);
    assert_eq!(reason(log_in(&token("a", 480), 2).await), invalid);
    let fresh = token("a", 301);
    let first = log_in(&fresh, 2).await.unwrap().operator;
    assert_eq!(log_in(&token("b", 300), 1).await.unwrap().operator, first);
    for node in 0..3 {
        assert_eq!(reason(log_in(&fresh, node).await), invalid);
    }

    // A console that only reads has a third subject, and no login at the cluster.
    let admin = hospital.cluster.operator();
    let directory_id = format!("{GUID}/{GUID}");
    let view = || admin.record_person_view("c", "", Some(&directory_id), None);
    view().await.unwrap();
    admin.revoke_identity(Role::Operator, &first).await.unwrap();
    assert_eq!(reason(view().await), Some(Reason::Denied));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_has_its_own_rights_and_a_dropped_group_ends_them() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let as_viewer = hospital.client("2", "staff", Tool).await;
    assert_eq!(as_viewer.id(), admin.id());
    assert_eq!(invite(&admin).await, None);
    assert_eq!(invite(&as_viewer).await, Some(Reason::Denied));

    let tool = hospital.client("1", "admins", Tool).await;
    let console = hospital.client("1", "admins", Console).await;
    assert_eq!(invite(&tool).await, None);
    assert_eq!(invite(&console).await, Some(Reason::Denied));
    console.list_identities().await.unwrap();

    // A console stores which addresses its order spares, but changes no segment.
    let write = |kind| console.put_document(kind, "mon-1", b"{}", 0);
    assert_eq!(reason(write(DocumentKind::Order).await), None);
    assert_eq!(
        reason(write(DocumentKind::Segment).await),
        Some(Reason::Denied)
    );

    let only_logins = r#"@id("x") forbid (
        principal is Ward::Operator, action == Ward::Action::"PutPolicy", resource
    ) unless { principal has login };"#;
    let lockout = tool.put_policy("x", only_logins).await;
    assert_eq!(reason(lockout), Some(Reason::InvalidArgument));
    hospital.client("1", "staff", Console).await;
    assert_eq!(invite(&tool).await, Some(Reason::Denied));

    let unlisted = hospital.log_in("3", "admins", Tool).await;
    assert_eq!(reason(unlisted), Some(Reason::Denied));
    let uma = hospital.client("3", "staff", Tool).await;
    uma.list_keys("").await.unwrap();
    admin
        .revoke_identity(Role::Operator, uma.id().id())
        .await
        .unwrap();
    assert_eq!(reason(uma.list_keys("").await), Some(Reason::Denied));
    let revoked = hospital.log_in("3", "staff", Tool).await;
    assert_eq!(reason(revoked), Some(Reason::Denied));

    let key = LoginKey::generate().unwrap();
    let malformed = login::log_in(hospital.node(), "no token", &key, Tool).await;
    assert_eq!(reason(malformed), Some(Reason::TokenInvalid));
    let logins = records(&hospital.cluster, "Login");
    let denied = logins.iter().filter(|it| it["outcome"] == "denied");
    assert!(denied.map(|it| &it["subject"]).eq([&json!("3"); 2]));
    assert_eq!(logins.last().unwrap()["reason"], "TOKEN_INVALID");
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_key_of_the_provider_works_and_a_provider_that_is_away_stops_only_logins() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let lena = hospital.client("1", "admins", Tool).await;
    let (old_key, old_token) = hospital.token("3", "staff", Tool, "tool").await;
    hospital.provider.rotate_key();
    hospital.client("1", "admins", Tool).await;
    let fetches = hospital.provider.shared.key_fetches.load(Ordering::Relaxed);
    assert!(fetches >= 2, "{fetches}");
    let withdrawn = login::log_in(hospital.node(), &old_token, &old_key, Tool).await;
    assert_eq!(reason(withdrawn), Some(Reason::TokenInvalid));

    let (key, token) = hospital.token("3", "staff", Tool, "tool").await;
    hospital.provider.fail();
    let away = login::log_in(hospital.node(), &old_token, &old_key, Tool).await;
    assert_eq!(reason(away), Some(Reason::Unavailable));
    let by_cached_keys = login::log_in(hospital.node(), &token, &key, Tool).await;
    assert_eq!(reason(by_cached_keys), None);
    assert_eq!(invite(&lena).await, None);
    hospital
        .cluster
        .operator()
        .delete_login_provider()
        .await
        .unwrap();
    assert_eq!(invite(&lena).await, Some(Reason::CertificateExpired));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_learns_the_next_authority_and_the_first_listed_one_is_that_of_the_nodes() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let operators = Operators::of(&hospital.cluster).await;
    let shown = async || {
        let admin = hospital.cluster.operator();
        let mut nodes = LoginNodes::of_cluster(&admin).await.unwrap();
        nodes.ca_spki_sha256.truncate(1);
        nodes
    };
    let stale = shown().await;
    operators.take(Prepare, 0).await;
    let session = hospital.log_in("3", "staff", Tool).await.unwrap();
    let stored = LoginNodes::new(stale.addresses.clone(), &session.identity).unwrap();
    operators.take(Activate, 0).await;
    shown().await.describe_provider().await.unwrap();
    operators.take(Retire, 0).await;
    eventually("the retired authority is refused", || async {
        reason(stale.describe_provider().await) == Some(Reason::CertificateForeign)
    })
    .await;
    stored.describe_provider().await.unwrap();
    shown().await.describe_provider().await.unwrap();
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_outdated_settings_does_not_bring_a_removed_subject_back() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let mut outdated = admin.describe_login_provider().await.unwrap().unwrap();
    let mut edited = outdated.clone();
    edited.subjects.clear();
    admin.set_login_provider(&edited).await.unwrap();
    for revision in [outdated.revision, Some(0)] {
        outdated.revision = revision;
        let refused = admin.set_login_provider(&outdated).await;
        assert_eq!(reason(refused), Some(Reason::Conflict));
    }
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_the_provider_takes_two_wherever_inviting_an_operator_does() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let mut settings = hospital.settings();
    settings.subjects.push(("4".into(), "lena".into()));
    let twice = admin.set_login_provider(&settings).await;
    assert_eq!(reason(twice), Some(Reason::InvalidArgument));

    let bob = hospital.cluster.enlist(Role::Operator, "bob").await;
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
        when { context.role == "operator" } unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    settings.subjects[2].1 = "max".into();
    let alone = bob.set_login_provider(&settings).await;
    assert_eq!(reason(alone), Some(Reason::ApprovalRequired));
    // An approval outlasts the session that gave it.
    let lena = hospital.client("1", "admins", Console).await;
    let id = lena.list_approvals().await.unwrap()[0].id;
    let shown = lena.describe_approval(&id).await.unwrap();
    lena.approve_request(&shown).await.unwrap();
    lena.log_out().await.unwrap();
    bob.set_login_provider(&settings).await.unwrap();
    let stored = admin.describe_login_provider().await.unwrap().unwrap();
    assert_eq!(stored.subjects, settings.subjects);
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requester_and_approver_learn_beforehand_what_prevents_an_approval() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let bob = hospital.cluster.enlist(Role::Operator, "bob").await;
    let may = r#"@id("may") permit (principal is Ward::Operator,
        action == Ward::Action::"CreateJoinToken", resource) when { context.role == "app" };"#;
    admin.put_policy("may", may).await.unwrap();
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
        when { context.role == "app" } unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    let uma = hospital.client("3", "staff", Tool).await;
    let requested = uma.create_join_token(Role::App, Some("lab"), TTL).await;
    let refused = requested.err().unwrap();
    assert_eq!(refused.detail(), Some(ErrorDetail::ProposerUnlisted));
    let text = refused.to_string();
    assert!(text.contains(r#"your subject "3" is not listed"#), "{text}");

    let id = bob.list_approvals().await.unwrap()[0].id;
    let (shown, effects) = bob.describe_approval_with_effects(&id).await.unwrap();
    assert!(effects.concat().contains("the subject of its requester"));
    let refused = bob.approve_request(&shown).await.err().unwrap().to_string();
    assert!(refused.contains("the requester's subject"), "{refused}");
    let (_, effects) = admin.describe_approval_with_effects(&id).await.unwrap();
    assert!(!effects.concat().contains("cannot approve"));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listed_approver_and_a_second_console_learn_beforehand_that_they_are_refused() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let waits = Some(Reason::ApprovalRequired);
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
        when { context.role == "app" } unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    let effects = async |client: &Client| {
        let id = client.list_approvals().await.unwrap()[0].id;
        let (_, effects) = client.describe_approval_with_effects(&id).await.unwrap();
        effects.concat()
    };
    let tool = hospital.client("1", "admins", Tool).await;
    let console = hospital.client("1", "admins", Console).await;
    assert_eq!(invite(&admin).await, waits);
    assert!(effects(&console).await.contains("invited or listed you"));
    let id = admin.list_approvals().await.unwrap()[0].id;
    admin.reject_request(&id).await.unwrap();

    assert_eq!(invite(&tool).await, waits);
    approve_only(&hospital.client("2", "admins", Console).await).await;
    let obstacle = "you cannot complete this request here: ";
    assert!(effects(&console).await.contains(obstacle));
    assert!(!effects(&tool).await.contains(obstacle));
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hardening_takes_a_key_for_one_half_of_an_approval() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let waits = Some(Reason::ApprovalRequired);
    let warns = async || {
        let warnings = admin.security_review().await.unwrap().warnings;
        warnings.iter().any(|it| it.id == "alone-logins")
    };
    assert!(warns().await);
    let bob = hospital.cluster.enlist(Role::Operator, "bob").await;
    let rule = RULES.split("\n\n").find(|it| it.contains("harden-logins"));
    admin.put_policy("logins", rule.unwrap()).await.unwrap();
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
        when { context.role == "app" } unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    assert!(!warns().await);

    let lena = hospital.client("1", "admins", Tool).await;
    let session = hospital.client("2", "admins", Tool).await;
    assert_eq!(invite(&lena).await, waits);
    let id = session.list_approvals().await.unwrap()[0].id;
    let shown = session.describe_approval(&id).await.unwrap();
    let by_login = session.approve_request(&shown).await;
    assert_eq!(reason(by_login), Some(Reason::Denied));
    approve_only(&admin).await;
    assert_eq!(invite(&lena).await, None);

    // A requester who also has a key shows only in the repetition that it uses a login.
    let mut settings = hospital.settings();
    settings.subjects[0] = ("4".into(), "max".into());
    bob.set_login_provider(&settings).await.unwrap();
    let max = hospital.client("4", "admins", Tool).await;
    assert_eq!(invite(&session).await, waits);
    approve_only(&max).await;
    assert_eq!(invite(&session).await, waits);
    approve_only(&max).await;
    assert_eq!(invite(&admin).await, None);
    hospital.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_review_decides_people_as_logins_and_forgets_unlisted_administrators() {
    let hospital = Hospital::of(Cluster::of_one().await).await;
    let admin = hospital.cluster.operator();
    let approvers = async |id: &str| {
        let all = admin.security_review().await.unwrap().administrators;
        all.into_iter()
            .find(|it| it.id == id)
            .map(|it| it.approvers)
    };
    hospital.cluster.enlist(Role::Operator, "bob").await;
    hospital.log_in("1", "admins", Tool).await.unwrap();
    assert_eq!(approvers("bob").await.unwrap(), ["lena"]);
    let keys = r#"@id("keys") forbid (
        principal is Ward::Operator, action == Ward::Action::"ApproveRequest", resource
    ) when { principal has login };"#;
    admin.put_policy("keys", keys).await.unwrap();
    assert!(approvers("bob").await.unwrap().is_empty());

    assert!(approvers("lena").await.is_some());
    admin.delete_login_provider().await.unwrap();
    assert_eq!(approvers("lena").await, None);
    hospital.cluster.stop().await;
}
