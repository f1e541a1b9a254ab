//! The cluster, its backups, devices, routes and documents.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use kms_client::model::{
    ClusterReport, Device, DocumentKind, EdgeGroups, EntryStatus, FloatingReport, ReverseRoute,
    RouteList, StoredReverseRoute,
};
use kms_client::{BackupWarning, Client, Error};

use crate::{any, sendable};

async fn verbs() {
    let _: Result<(), Error> =
        sendable(any::<&Client>().delete_backups(any::<&str>(), any::<&[String]>(), any::<&str>()))
            .await;
    let _: Result<(), Error> =
        sendable(any::<&Client>().forget_backup_after(any::<&str>(), any::<&str>())).await;
    let _: Result<u32, Error> = sendable(any::<&Client>().archive_format()).await;
    let _: Result<(), Error> = sendable(any::<&Client>().set_archive_format(any::<u32>())).await;
    let _: Result<Vec<Device>, Error> = sendable(any::<&Client>().list_contained_devices()).await;
    let _: Result<Vec<String>, Error> =
        sendable(any::<&Client>().floating_address_holders(any::<IpAddr>())).await;
    let _: Result<(RouteList, Vec<StoredReverseRoute>, EdgeGroups), Error> = sendable(
        any::<&Client>().list_selected_routes(any::<&BTreeSet<&str>>(), any::<&BTreeSet<&str>>()),
    )
    .await;
    let _: Option<BackupWarning> = any::<&Client>().take_backup_warning();
    let _: Client = any::<&Client>().with_own_warnings();
}

fn cluster_report_has() {
    let _: &BTreeMap<String, Vec<String>> = &any::<&ClusterReport>().devices_without_payloads;
}

fn fields_of_floating_report(it: FloatingReport) {
    let FloatingReport {
        address: _,
        absent_for: _,
    } = it;
}

fn floating_report_has() {
    let _: &IpAddr = &any::<&FloatingReport>().address;
    let _: &Option<Duration> = &any::<&FloatingReport>().absent_for;
}

fn stored_reverse_route() {
    let _: StoredReverseRoute =
        StoredReverseRoute::new(any::<ReverseRoute>(), any::<EntryStatus>());
}

fn conversions() {
    let _: &'static str = any::<BackupWarning>().into();
}

fn backup_warning() {
    let _: BackupWarning = BackupWarning::TargetFailing;
    let _: BackupWarning = BackupWarning::TargetSlow;
    let _: BackupWarning = BackupWarning::LeaderUnscheduled;
    let _: BackupWarning = BackupWarning::Unknown;
    let _: &'static str = any::<BackupWarning>().as_str();
    let _: &'static str = any::<BackupWarning>().cause();
}

fn document_kind() {
    let _: DocumentKind = DocumentKind::Order;
    let _: DocumentKind = DocumentKind::Model;
    let _: &'static str = any::<DocumentKind>().policy_name();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<FloatingReport>();
    is::<BackupWarning>();
}

fn are_display() {
    fn is<T: Display>() {}
    is::<BackupWarning>();
}

fn are_from_str() {
    fn is<T: FromStr>() {}
    is::<BackupWarning>();
}
