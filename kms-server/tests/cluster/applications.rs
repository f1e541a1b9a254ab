//! What applications list, and what they change under an explicit grant.

use std::time::Duration;

use common::reason::Reason;
use envelope::id::KeyVersion;
use futures::future::join_all;
use kms_client::Client;
use kms_client::model::{
    DocumentKind, KeyType, NewKey, QuotaClass, QuotaLimit, SECRET_BYTES_MAX, SecretSettingsChange,
};
use net::identity::Role;
use ward_proto::admin::v1::AddSecretVersionRequest;
use ward_proto::admin::v1::secret_admin_service_client::SecretAdminServiceClient;
use ward_proto::v1::WriteOptions;

use crate::approvals::approve_only;
use crate::audit::records;
use crate::harness::Cluster;
use crate::recovery::reason;
use crate::secrets::{ALL_READ, read};
use crate::unauthenticated::{as_operator, channel};

const GRANTS: &str = r#"
@id("keys") permit (principal == Ward::App::"db", action in [
    Ward::Action::"CreateKey", Ward::Action::"RotateKey",
    Ward::Action::"SetKeyMinimum", Ward::Action::"SetKeyRotation"
], resource) when { resource has app && resource.app == principal };
@id("secrets") permit (principal == Ward::App::"db", action in [
    Ward::Action::"PutSecret", Ward::Action::"DeleteSecret"
], resource) when { context.secret like "app/db/*" };"#;

const NAME: &str = "app/db/1";
const DAY: Duration = Duration::from_secs(86_400);

/// A cluster, its administrator, and the application `db` with all grants.
pub(crate) async fn granted() -> (Cluster, Client, Client) {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let app = cluster.enlist(Role::App, "db").await;
    admin.put_policy("grants", GRANTS).await.unwrap();
    admin.put_policy("all-read", ALL_READ).await.unwrap();
    (cluster, admin, app)
}

async fn add(client: &Client, expected: Option<u32>) -> Result<u32, Reason> {
    let written = client.add_secret_version(NAME, b"value", expected).await;
    written.map(|it| it.version).map_err(|it| it.reason())
}

async fn limit(client: &Client, max_versions: u32) -> Option<Reason> {
    let mut change = SecretSettingsChange::default();
    change.max_versions = Some(max_versions);
    reason(client.configure_secret(NAME, change).await)
}

async fn current(client: &Client) -> Result<u32, Reason> {
    let read = client.read_current_secret(NAME, "test").await;
    read.map(|it| it.version).map_err(|it| it.reason())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_grant_an_application_only_lists_its_own_names() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let app = cluster.enlist(Role::App, "db").await;
    for name in [NAME, "app/db2/1", "lab"] {
        admin.create_key(name).await.unwrap();
        admin.put_secret(name, b"value", None).await.unwrap();
    }
    assert_eq!(app.list_keys("app/db/").await.unwrap().len(), 1);
    assert_eq!(app.list_secrets("app/db/").await.unwrap().len(), 1);
    assert_eq!(app.describe_secret(NAME).await.unwrap().versions.len(), 1);
    for prefix in ["", "app/", "app/db", "app/db2/", "lab"] {
        assert_eq!(reason(app.list_keys(prefix).await), Some(Reason::Denied));
        assert_eq!(reason(app.list_secrets(prefix).await), Some(Reason::Denied));
    }
    assert_eq!(read(&app, NAME, None).await, Err(Reason::Denied));
    let denied = app.rotate_key(NAME, None).await.unwrap_err();
    assert!(denied.message().contains("`ward key grant app:db "));
    let denied = app.delete_secret(NAME, None).await.unwrap_err();
    assert!(denied.message().contains("app:db 'app/db/*' --write"));

    let none = r#"@id("none") forbid (principal == Ward::App::"db", action, resource);"#;
    admin.put_policy("none", none).await.unwrap();
    assert_eq!(reason(app.list_keys("app/db/").await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_manages_its_own_keys_within_its_quota() {
    let (cluster, admin, app) = granted().await;
    let limits = [QuotaLimit {
        class: QuotaClass::Uses,
        amount: 4,
        window: DAY,
    }];
    admin.put_quota(Role::App, None, &limits).await.unwrap();
    let key = NewKey {
        key_type: KeyType::Ed25519,
        labels: [("site".to_owned(), "west".to_owned())].into(),
        ..NewKey::from(NAME)
    };
    app.create_key(key).await.unwrap();
    for other in ["app/db2/1", "device/mon-1", "lab"] {
        assert_eq!(reason(app.create_key(other).await), Some(Reason::Denied));
    }
    assert_eq!(reason(app.disable_key(NAME).await), Some(Reason::Denied));
    app.rotate_key(NAME, None).await.unwrap();
    let minimum = app.set_key_minimum(NAME, Some(KeyVersion(2)), None);
    minimum.await.unwrap();
    app.set_key_rotation(NAME, Some(DAY)).await.unwrap();
    let beyond = app.rotate_key(NAME, None).await;
    assert_eq!(reason(beyond), Some(Reason::Quota));
    let created = &records(&cluster, "CreateKey")[0];
    assert!(created["principal"].as_str().unwrap().ends_with("/app/db"));
    assert_eq!(created["policies"][0], "keys");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_gets_no_approval_and_the_collector_no_grant() {
    let (cluster, admin, app) = granted().await;
    add(&app, None).await.unwrap();
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"DeleteSecret", resource)
        unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();
    let denied = app.delete_secret(NAME, None).await.unwrap_err();
    assert_eq!(denied.reason(), Reason::Denied);
    assert!(denied.message().contains("an application cannot get"));
    assert!(admin.list_approvals().await.unwrap().is_empty());

    let body = br#"{"id":"db","address":"127.0.0.1:1"}"#;
    let registered = admin.put_document(DocumentKind::Collector, "default", body, 0);
    registered.await.unwrap();
    assert_eq!(add(&app, None).await, Err(Reason::Denied));
    assert_eq!(reason(app.create_key(NAME).await), Some(Reason::Denied));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_concurrent_writes_that_expect_one_version_one_succeeds() {
    let (cluster, _admin, app) = granted().await;
    assert_eq!(add(&app, Some(1)).await, Err(Reason::Conflict));
    for expected in 0..3 {
        let mut results = join_all((0..8).map(|_| add(&app, Some(expected)))).await;
        results.retain(|result| *result != Err(Reason::Conflict));
        assert_eq!(results, [Ok(expected + 1)]);
    }
    let newest = app.describe_secret(NAME).await.unwrap().versions.remove(2);
    assert_eq!(newest.author, "app:db");
    let value = app.read_secret(NAME, None, "test").await.unwrap();
    assert_eq!((value.version, value.written_ms), (3, newest.written_ms));

    app.delete_secret(NAME, None).await.unwrap();
    assert_eq!(add(&app, Some(3)).await, Err(Reason::Conflict));
    assert_eq!(add(&app, Some(0)).await, Ok(4));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_write_returns_its_first_version() {
    let cluster = Cluster::of_one().await;
    let channel = channel(&cluster.nodes[0].file.listen.api, as_operator(&cluster)).await;
    let request = AddSecretVersionRequest {
        name: NAME.to_owned(),
        value: "value".into(),
        expected_version: Some(0),
        write: Some(WriteOptions {
            idempotency_key: vec![7; 16].into(),
            ..WriteOptions::default()
        }),
        ..Default::default()
    };
    let send = async || {
        let mut client = SecretAdminServiceClient::new(channel.clone());
        let written = client.add_secret_version(request.clone()).await;
        written.unwrap().into_inner().version
    };
    assert_eq!(join_all((0..8).map(|_| send())).await, [1; 8]);
    assert_eq!(add(&cluster.operator(), Some(1)).await, Ok(2));
    assert_eq!(send().await, 1);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_verb_deletes_a_version_for_the_17th_of_an_application_s_secret() {
    let (cluster, admin, app) = granted().await;
    for _ in 0..16 {
        add(&admin, None).await.unwrap();
    }
    assert_eq!(add(&admin, Some(16)).await, Err(Reason::InvalidArgument));
    let refused = app.put_secret(NAME, b"value", None).await;
    assert_eq!(reason(refused), Some(Reason::InvalidArgument));

    app.delete_secret(NAME, Some(2)).await.unwrap();
    assert_eq!(add(&app, Some(16)).await, Ok(17));
    for refused in [
        app.add_secret_version(NAME, b"value", None).await,
        admin.put_secret(NAME, b"value", None).await,
        admin.rotate_secret(NAME, None).await,
    ] {
        let refused = refused.unwrap_err();
        assert_eq!(refused.reason(), Reason::InvalidArgument);
        assert!(refused.message().contains("nothing was stored"));
    }
    assert_eq!(read(&app, NAME, Some(1)).await.unwrap(), b"value");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn simultaneous_writes_all_succeed_and_what_they_displace_can_be_brought_back() {
    let (cluster, _admin, app) = granted().await;
    assert_eq!(limit(&app, 3).await, None);

    let written = join_all((0..40).map(|_| add(&app, None))).await;
    assert!(
        (1..=40).all(|version| written.contains(&Ok(version))),
        "{written:?}"
    );
    let secret = app.describe_secret(NAME).await.unwrap();
    assert_eq!(
        (secret.versions.len(), secret.hidden_versions.len()),
        (3, 37)
    );

    assert_eq!(read(&app, NAME, Some(1)).await, Err(Reason::ObjectNotFound));
    app.undelete_secret(NAME, &[1]).await.unwrap();
    assert_eq!(read(&app, NAME, Some(1)).await.unwrap(), b"value");
    assert_eq!(current(&app).await, Ok(40));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_deletion_nor_a_rotation_makes_another_version_current() {
    let (cluster, admin, app) = granted().await;
    add(&app, None).await.unwrap();
    add(&app, None).await.unwrap();

    app.delete_secret_versions(NAME, &[]).await.unwrap();
    assert_eq!(current(&app).await, Err(Reason::ObjectNotFound));
    assert_eq!(read(&app, NAME, None).await, Err(Reason::ObjectNotFound));
    assert_eq!(add(&app, Some(1)).await, Err(Reason::Conflict));

    app.undelete_secret(NAME, &[]).await.unwrap();
    admin.rotate_secret(NAME, None).await.unwrap();
    assert_eq!(current(&app).await, Ok(2));
    assert_eq!(add(&app, Some(2)).await, Ok(4));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_operator_undoes_a_removal_or_erases() {
    let (cluster, admin, app) = granted().await;
    add(&app, None).await.unwrap();
    app.delete_secret(NAME, None).await.unwrap();
    assert_eq!(add(&app, Some(0)).await, Ok(2));

    app.undelete_secret(NAME, &[1]).await.unwrap();
    assert_eq!(read(&app, NAME, Some(1)).await, Err(Reason::ObjectNotFound));
    assert_eq!(
        reason(app.erase_secret(NAME, &[]).await),
        Some(Reason::Denied)
    );

    admin.undelete_secret(NAME, &[]).await.unwrap();
    assert_eq!(read(&app, NAME, Some(1)).await.unwrap(), b"value");
    assert_eq!(
        records(&cluster, "UndeleteSecret")[1]["order"],
        "versions=1"
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_on_deleting_covers_undeleting_erasing_and_lower_limits() {
    let (cluster, admin, app) = granted().await;
    let bob = cluster.enlist(Role::Operator, "bob").await;
    assert_eq!(limit(&app, 2).await, None);
    add(&app, None).await.unwrap();
    app.delete_secret_versions(NAME, &[1]).await.unwrap();
    let two = r#"@id("two") forbid (principal, action == Ward::Action::"DeleteSecret", resource)
        unless { context.approved };"#;
    admin.put_policy("two", two).await.unwrap();

    let denied = Some(Reason::Denied);
    assert_eq!(reason(app.delete_secret_versions(NAME, &[]).await), denied);
    assert_eq!(
        reason(app.destroy_secret_versions(NAME, &[1]).await),
        denied
    );
    assert_eq!(reason(app.undelete_secret(NAME, &[1]).await), denied);
    for (max_versions, expected) in [(1, denied), (2, None), (3, None), (0, None), (99, denied)] {
        assert_eq!(limit(&app, max_versions).await, expected, "{max_versions}");
    }

    let waits = Some(Reason::ApprovalRequired);
    assert_eq!(reason(bob.undelete_secret(NAME, &[1]).await), waits);
    approve_only(&admin).await;
    assert_eq!(reason(bob.erase_secret(NAME, &[]).await), waits);
    assert_eq!(limit(&bob, 1).await, waits);

    // The application continues to write while people approve.
    add(&app, None).await.unwrap();
    bob.undelete_secret(NAME, &[1]).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hidden_versions_fill_only_their_own_secret_until_they_are_erased() {
    let (cluster, admin, app) = granted().await;
    assert_eq!(limit(&app, 1).await, None);

    let largest = vec![7; SECRET_BYTES_MAX];
    let mut stored = 0;
    while stored < 256 && app.add_secret_version(NAME, &largest, None).await.is_ok() {
        stored += 1;
    }
    assert!((250..256).contains(&stored), "{stored}");
    app.delete_secret(NAME, None).await.unwrap();
    assert_eq!(add(&app, None).await, Err(Reason::InvalidArgument));

    let longest_name = format!("app/db/{}", "=".repeat(233));
    app.add_secret_version(&longest_name, &largest, None)
        .await
        .unwrap();
    add(&admin, None).await.unwrap();
    admin.erase_secret(NAME, &[]).await.unwrap();
    add(&app, None).await.unwrap();
    cluster.stop().await;
}
