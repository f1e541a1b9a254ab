//! The status of the cluster, connections to it, and errors.

use std::collections::BTreeSet;
use std::net::IpAddr;

use kms_client::identity::NodeId;
use kms_client::model::{BackupStatus, ClusterReport, EdgeGroups, NodeStatus};
use kms_client::{Client, ClientBuilder, Error};

use crate::any;

fn error_invalid(message: impl Into<String>) {
    let _: Error = Error::invalid(message);
}
fn client_builder() {
    let _: ClientBuilder = any::<ClientBuilder>().random_first_node();
    let _: ClientBuilder = any::<ClientBuilder>().source_address(any::<IpAddr>());
}
fn verbs() {
    let _: () = any::<&Client>().set_group_member(any::<bool>());
}
fn backup_status_has() {
    let _: &u64 = &any::<&BackupStatus>().saved_index;
    let _: &Vec<String> = &any::<&BackupStatus>().unsaved_keys;
    let _: &u64 = &any::<&BackupStatus>().unsaved_keys_count;
}
fn cluster_report_has() {
    let _ = &any::<&ClusterReport>().generation;
    let _: &BTreeSet<String> = &any::<&ClusterReport>().postponed;
    let _: &u64 = &any::<&ClusterReport>().confirmed_time_ms;
    let _: &BTreeSet<NodeId> = &any::<&ClusterReport>().clocks_ahead;
    let _ = &any::<&ClusterReport>().seal_status;
    let _ = &any::<&ClusterReport>().generation_status;
    let _: &EdgeGroups = &any::<&ClusterReport>().groups;
}
fn cluster_report() {
    let _: Vec<String> = any::<&ClusterReport>().problems_of(any::<&NodeStatus>());
}
