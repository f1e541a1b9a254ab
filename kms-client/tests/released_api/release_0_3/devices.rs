//! Containment, gateways and documents.

use std::time::Duration;

use kms_client::model::{
    BypassedRoute, ContainOrder, Containment, ContainmentDetail, ContainmentReport, Document,
    DocumentKind, GatewayCondition, Lease, PendingGateway,
};
use kms_client::{Client, Error};

use crate::{any, sendable};

async fn verbs() {
    let _: Result<ContainmentDetail, Error> =
        sendable(any::<&Client>().containment_detail(any::<&str>())).await;
    let _: Result<ContainmentReport, Error> = sendable(any::<&Client>().contain_device_waiting(
        any::<&str>(),
        any::<&ContainOrder>(),
        any::<Duration>(),
    ))
    .await;
    let _: Result<(ContainmentReport, Vec<String>), Error> =
        sendable(any::<&Client>().contain_device_with_statements(
            any::<&str>(),
            any::<&ContainOrder>(),
            any::<Duration>(),
        ))
        .await;
    let _: Result<(ContainmentReport, Vec<String>), Error> = sendable(
        any::<&Client>().revoke_device_with_statements(any::<&str>(), any::<Option<&str>>()),
    )
    .await;
    let _: Result<(ContainmentReport, Vec<String>), Error> = sendable(
        any::<&Client>().describe_containment_with_statements(any::<&str>(), any::<Duration>()),
    )
    .await;
    let _: Result<Vec<Document>, Error> =
        sendable(any::<&Client>().list_documents_with_prefix(any::<DocumentKind>(), any::<&str>()))
            .await;
    let _: Result<(), Error> = sendable(any::<&Client>().confirm_gateway_off(any::<&str>())).await;
    let _: Result<(Lease, Option<String>), Error> =
        sendable(any::<&Client>().renew_member_lease(any::<Option<&GatewayCondition>>())).await;
}
fn document_kind() {
    let _: DocumentKind = DocumentKind::Clock;
    let _: DocumentKind = DocumentKind::Segment;
    let _: DocumentKind = DocumentKind::Firmware;
    let _: DocumentKind = DocumentKind::Plan;
    let _: DocumentKind = DocumentKind::Case;
    let _: DocumentKind = DocumentKind::CaseEntry;
    let _: DocumentKind = DocumentKind::Share;
    let _: DocumentKind = DocumentKind::Gateway;
    let _: DocumentKind = DocumentKind::Port;
}
fn bypassed_route_has() {
    let _: &String = &any::<&BypassedRoute>().gateway_id;
    let _: &Option<String> = &any::<&BypassedRoute>().service;
}
fn containment_detail_has() {
    let _: &ContainmentReport = &any::<&ContainmentDetail>().report;
    let _: &Vec<Containment> = &any::<&ContainmentDetail>().history;
    let _: &Vec<BypassedRoute> = &any::<&ContainmentDetail>().bypassed_routes;
    let _: &Vec<String> = &any::<&ContainmentDetail>().stated_by;
}
fn pending_gateway() {
    let _: bool = any::<&PendingGateway>().is_bypassed();
}
