//! Documents and the collector.

use std::ops::Range;

use kms_client::Client;
use kms_client::error::Error;
use kms_client::model::{
    Absence, Absences, CollectorAction, CollectorEndpoint, DOCUMENT_BYTES_MAX, Document,
    DocumentKind,
};

use crate::any;

const _: usize = DOCUMENT_BYTES_MAX;
fn variants_of_document_kind(it: &DocumentKind) -> bool {
    matches!(
        it,
        DocumentKind::Class
            | DocumentKind::Device
            | DocumentKind::Absence
            | DocumentKind::Mapping
            | DocumentKind::Report
            | DocumentKind::Collector
            | DocumentKind::Decision
            | DocumentKind::Patch
    )
}
const _: &[DocumentKind] = DocumentKind::ALL;
fn absence_is_made_of(period_ms: Range<u64>, reason: String) -> Absence {
    Absence { period_ms, reason }
}
fn absences_is_made_of(absences: Vec<Absence>) -> Absences {
    Absences { absences }
}
fn variants_of_collector_action(it: &CollectorAction) -> bool {
    matches!(
        it,
        CollectorAction::ReportEvents
            | CollectorAction::ReadObservations
            | CollectorAction::ImportObservations
    )
}
fn collector_endpoint_is_made_of(id: String, address: String) -> CollectorEndpoint {
    CollectorEndpoint { id, address }
}
const _: &str = CollectorEndpoint::NAME;
fn document_has(it: &Document) {
    let _: &DocumentKind = &it.kind;
    let _: &String = &it.name;
    let _: &Vec<u8> = &it.body;
    let _: &u64 = &it.revision;
    let _: &u64 = &it.written_ms;
    let _: &String = &it.author;
}
async fn verbs() {
    let _: Result<Vec<Document>, Error> =
        any::<&Client>().list_documents(any::<DocumentKind>()).await;
    let _: Result<Option<Document>, Error> = any::<&Client>()
        .document(any::<DocumentKind>(), any::<&str>())
        .await;
    let _: Result<Option<CollectorEndpoint>, Error> = any::<&Client>().collector_endpoint().await;
    let _: Result<u64, Error> = any::<&Client>()
        .put_document(
            any::<DocumentKind>(),
            any::<&str>(),
            any::<&[u8]>(),
            any::<u64>(),
        )
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .delete_document(any::<DocumentKind>(), any::<&str>(), any::<u64>())
        .await;
}
fn document_kind() {
    let _: &'static str = any::<DocumentKind>().as_str();
}
fn collector_action() {
    let _: &'static str = any::<CollectorAction>().as_str();
}
fn document() {
    let _: Result<Absences, Error> = any::<&Document>().json();
}
