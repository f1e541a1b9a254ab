//! What readers of archives declare, and what policies and the audit log make of it.

use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::segment::SideCarKey;
use kms_client::Client;
use kms_client::archive::{ArchiveReader, DataKeySource};
use kms_client::model::{ArchiveRead, DataKey, DataKeyKind, Purpose, QuotaClass, QuotaLimit};
use net::identity::Role;

use crate::audit::records;
use crate::containment::enroll;
use crate::harness::Cluster;
use crate::recovery::reason;

const REASONS: &str = r#"@id("reasons")
forbid (principal, action == Ward::Action::"ReadArchive", resource) when { context.reason == "" };"#;

const PORTAL: &str = r#"@id("portal")
permit (principal == Ward::App::"portal", action == Ward::Action::"UnwrapDataKey", resource);"#;

/// Written before ReadArchive existed.
const PORTAL_ONLY_OPENS: &str = r#"@id("portal-only-opens")
forbid (principal == Ward::App::"portal", action, resource)
unless { action == Ward::Action::"UnwrapDataKey" };"#;

async fn data_key(cluster: &Cluster) -> DataKey {
    enroll(cluster, 60).await;
    let admin = cluster.operator();
    let context = EncryptionContext::new();
    let made = admin.generate_data_keys("device/mon-1", &context, DataKeyKind::Object, 1);
    made.await.unwrap().keys.remove(0)
}

fn declared(purpose: Purpose, why: &str) -> ArchiveRead {
    ArchiveRead {
        id: "r1".into(),
        purpose,
        reason: why.into(),
        objects: 12,
        from_ms: 1,
        to_ms: 2,
        destination: String::new(),
        plaintext: false,
    }
}

async fn open(client: &Client, key: &DataKey, purpose: Purpose, why: &str) -> Result<(), Error> {
    let read = &declared(purpose, why);
    let reader = ArchiveReader { client, read };
    reader
        .unwrap_data_key(&key.wrapped, &key.context)
        .await
        .map(drop)
}

// Mutation: without `archive_read::authorize` in ReEncrypt, the key is moved to where no reason is
// demanded.
#[tokio::test(flavor = "multi_thread")]
async fn a_policy_demands_a_reason_and_the_audit_log_has_it() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let key = data_key(&cluster).await;
    admin.create_key("mine").await.unwrap();
    admin.put_policy("reasons", REASONS).await.unwrap();
    let refused = open(&admin, &key, Purpose::Export, " ").await.unwrap_err();
    assert!(refused.to_string().contains("--reason"), "{refused}");
    let undeclared = admin.unwrap_data_key(&key.wrapped, &key.context).await;
    assert_eq!(reason(undeclared), Some(Reason::Denied));
    let context = EncryptionContext::new();
    let moved = admin.re_encrypt(&key.wrapped, &key.context, Some("mine".into()), &context);
    assert_eq!(reason(moved.await), Some(Reason::Denied));
    open(&admin, &key, Purpose::Export, "case 4711")
        .await
        .unwrap();
    let lines = records(&cluster, "UnwrapDataKey");
    let read = serde_json::json!({
        "id": "r1", "purpose": "export", "reason": "case 4711", "objects": 12, "from_ms": 1, "to_ms": 2
    });
    assert_eq!(
        (&lines[0]["outcome"], &lines[2]["read"]),
        (&"denied".into(), &read)
    );

    admin.delete_policy("reasons").await.unwrap();
    assert_eq!(records(&cluster, "DeletePolicy")[0]["text"], REASONS);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_of_a_batch_is_decided_recorded_and_charged_by_itself() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let made = data_key(&cluster).await;
    let key = SideCarKey {
        data_key_id: made.id,
        wrapped: made.wrapped.clone(),
        context: made.context.clone(),
    };
    let portal = cluster.enlist(Role::App, "portal").await;
    admin.put_policy("portal", PORTAL).await.unwrap();
    admin.put_policy("reasons", REASONS).await.unwrap();

    let batch = [
        (&key, declared(Purpose::Export, "")),
        (&key, declared(Purpose::Export, "case 4711")),
        (&key, declared(Purpose::Replay, "case 4711")),
    ];
    let mut results = portal.unwrap_archive_keys(&batch).await.unwrap();
    assert!(results.remove(1).unwrap().expose() == made.secret.expose());
    let refusals: Vec<_> = results.into_iter().map(reason).collect();
    assert_eq!(refusals, [Some(Reason::Denied); 2]);

    let lines = records(&cluster, "UnwrapDataKey");
    let allowed = lines.iter().find(|it| it["outcome"] == "allowed").unwrap();
    assert_eq!(allowed["read"]["reason"], "case 4711");
    assert_eq!(lines.len(), 3);
    assert!(lines.iter().all(|it| it["read"]["objects"] == 12));

    let limits = [QuotaLimit {
        class: QuotaClass::Opens,
        amount: 1,
        window: Duration::from_secs(86_400),
    }];
    admin.put_quota(Role::App, None, &limits).await.unwrap();
    let twice = [batch[1].clone(), batch[1].clone()];
    let results = portal.unwrap_archive_keys(&twice).await.unwrap();
    let refusals: Vec<_> = results.into_iter().filter_map(reason).collect();
    assert_eq!(refusals, [Reason::Quota]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_reads_under_its_former_policies_and_never_replays() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    let key = data_key(&cluster).await;
    let portal = cluster.enlist(Role::App, "portal").await;
    admin.put_policy("portal", PORTAL).await.unwrap();
    assert_eq!(
        reason(open(&portal, &key, Purpose::Replay, "").await),
        Some(Reason::Denied)
    );
    open(&admin, &key, Purpose::Replay, "").await.unwrap();
    admin.put_policy("only", PORTAL_ONLY_OPENS).await.unwrap();
    portal
        .unwrap_data_key(&key.wrapped, &key.context)
        .await
        .unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_is_decided_as_a_reading_and_recorded_as_a_listing() {
    let cluster = Cluster::of_one().await;
    enroll(&cluster, 60).await;
    let admin = cluster.operator();
    let portal = cluster.enlist(Role::App, "portal").await;
    let list =
        async |device: &str, why: &str| reason(portal.authorize_archive_listing(device, why).await);
    assert_eq!(list("mon-1", "").await, Some(Reason::Denied));
    let one_device = r#"@id("portal")
        permit (principal == Ward::App::"portal", action == Ward::Action::"UnwrapDataKey", resource)
        when { context.encryption.hasTag("ward:device") && resource has device &&
               context.encryption.getTag("ward:device") == "mon-1" };"#;
    admin.put_policy("portal", one_device).await.unwrap();
    assert_eq!(list("mon-1", "").await, None);
    assert_eq!(list("unknown", "").await, Some(Reason::Denied));
    admin.put_policy("reasons", REASONS).await.unwrap();
    assert_eq!(list("mon-1", " ").await, Some(Reason::Denied));
    assert_eq!(list("mon-1", "case 4711").await, None);
    let listed = records(&cluster, "AuthorizeArchiveListing").pop().unwrap();
    assert_eq!(listed["resource"], "device/mon-1");
    assert_eq!(listed["order"], "reason=case 4711");
    assert!(listed["read"].is_null() && records(&cluster, "UnwrapDataKey").is_empty());

    let limits = [QuotaLimit {
        class: QuotaClass::Opens,
        amount: 1,
        window: Duration::from_secs(86_400),
    }];
    admin.put_quota(Role::App, None, &limits).await.unwrap();
    admin.disable_key("device/mon-1").await.unwrap();
    assert_eq!(list("mon-1", "why").await, Some(Reason::KeyDisabled));
    assert_eq!(list("mon-1", "why").await, Some(Reason::Quota));
    cluster.stop().await;
}
