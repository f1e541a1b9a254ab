//! Devices that are corrected and retired, through real clients.

use std::time::Duration;

use common::reason::Reason;
use kms_client::model::{ContainLevel, Inventory, NewDevice, OperatorRole, WatchEventKind};
use net::identity::Role;

use crate::containment::contain;
use crate::recovery::reason;
use crate::roles::person;
use crate::routes::{Site, devices_at, put, route};

#[tokio::test(flavor = "multi_thread")]
async fn an_update_needs_the_revision_that_was_read() {
    let site = Site::new().await;
    let read = site.admin.describe_device("mon-1").await.unwrap();
    let at = |location: &str| Inventory {
        location: location.into(),
        ..Inventory::default()
    };
    site.admin
        .update_device("mon-1", &at("ICU-2"), read.revision)
        .await
        .unwrap();
    let late = site
        .admin
        .update_device("mon-1", &at("ICU-3"), read.revision)
        .await;
    assert_eq!(reason(late), Some(Reason::Conflict));
    let device = site.admin.describe_device("mon-1").await.unwrap();
    assert_eq!(device.inventory, Some(at("ICU-2")));
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clinical_engineer_retires_and_enrols_anew_but_ends_no_containment() {
    let site = Site::new().await;
    let engineer = person(&site.cluster, "eve", OperatorRole::ClinicalEngineer).await;
    let again = NewDevice {
        id: "mon-1".into(),
        ..NewDevice::default()
    };
    contain(&site.admin, ContainLevel::Isolate).await;
    assert_eq!(
        reason(engineer.retire_device("mon-1").await),
        Some(Reason::Denied)
    );
    let moved = put([route("mon-1", 2576)]);
    assert_eq!(
        reason(engineer.change_routes(&moved).await),
        Some(Reason::Denied)
    );
    site.admin.release_device("mon-1").await.unwrap();

    assert!(engineer.retire_device("mon-1").await.unwrap().is_retired());
    assert!(devices_at(&site.edges[0]).await.is_empty());
    let routed = put([route("mon-1", 2575)]);
    assert_eq!(
        reason(engineer.change_routes(&routed).await),
        Some(Reason::InvalidArgument)
    );
    assert!(!engineer.reenroll_device(&again).await.unwrap().is_retired());
    engineer.change_routes(&routed).await.unwrap();

    site.admin
        .revoke_device("mon-1", Some(common::case_id::RETIRED))
        .await
        .unwrap();
    assert_eq!(
        reason(engineer.retire_device("mon-1").await),
        Some(Reason::Denied)
    );
    assert_eq!(
        reason(engineer.reenroll_device(&again).await),
        Some(Reason::Denied)
    );
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retired_device_that_is_revoked_needs_a_release_to_be_enrolled_anew() {
    let site = Site::new().await;
    let engineer = person(&site.cluster, "eve", OperatorRole::ClinicalEngineer).await;
    engineer.retire_device("mon-1").await.unwrap();
    let revoked = site.admin.revoke_device("mon-1", Some("4711")).await;
    assert!(!revoked.unwrap().device.is_retired());
    let again = NewDevice {
        id: "mon-1".into(),
        ..NewDevice::default()
    };
    let enrolled = engineer.reenroll_device(&again).await;
    assert_eq!(reason(enrolled), Some(Reason::Denied));
    site.admin.reenroll_device(&again).await.unwrap();
    site.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_that_must_not_be_revoked_is_not_retired() {
    let site = Site::new().await;
    let text = r#"@id("never")
forbid (principal, action == Ward::Action::"RevokeDevice", resource == Ward::Device::"mon-1");"#;
    site.admin.put_policy("never", text).await.unwrap();
    let retired = site.admin.retire_device("mon-1").await;
    assert_eq!(reason(retired), Some(Reason::Denied));
    assert_eq!(devices_at(&site.edges[0]).await.len(), 1);
    site.cluster.stop().await;
}

// The collector matches advisories again on this event.
#[tokio::test(flavor = "multi_thread")]
async fn an_update_reaches_the_watch_of_an_application_that_may_list_devices() {
    let site = Site::new().await;
    let app = site.cluster.enlist(Role::App, "collector").await;
    let permit = r#"@id("lists") permit (
        principal == Ward::App::"collector", action == Ward::Action::"ListDevices", resource);"#;
    site.admin.put_policy("lists", permit).await.unwrap();
    let read = site.admin.describe_device("mon-1").await.unwrap();
    let mut watch = app.watch();
    assert_eq!(watch.next().await.kind, WatchEventKind::Resync);
    let inventory = Inventory {
        model: "N22".into(),
        ..Inventory::default()
    };
    let updated = site.admin.update_device("mon-1", &inventory, read.revision);
    updated.await.unwrap();
    let changed =
        async { while !matches!(watch.next().await.kind, WatchEventKind::DeviceChanged(_)) {} };
    let waited = tokio::time::timeout(Duration::from_secs(30), changed);
    waited.await.unwrap();
    site.cluster.stop().await;
}
