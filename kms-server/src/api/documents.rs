//! ListDocuments, PutDocument and DeleteDocument. Audit records name a document, never its body.

use std::cmp::Reverse;

use common::confirmed_time::{CONFIRMATION, TOLERANCE_MS};
use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::reason::Reason;
use serde::de::DeserializeOwned;
use ward_proto::admin::v1::{
    DeleteDocumentRequest, DeleteDocumentResponse, PutDocumentRequest, PutDocumentResponse,
};
use ward_proto::documents::v1::{RadiusSettings, Segment};
use ward_proto::v1::{Document, ListDocumentsRequest, ListDocumentsResponse};

use crate::api::context::NodeContext;
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::page::Page;
use crate::api::propose::{OnConflict, WriteIntent, execute};
use crate::api::request::RequestContext;
use crate::limits::PAGE_BYTES_MAX;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::raft::Applied;
use crate::state::commands::{Command, WriteDocument};
use crate::state::{
    DocumentKey, DocumentRecord, FORMAT_MODELS, FORMAT_VLANS, Index, Outcome, RecordPath, Refusal,
    Role,
};

/// The kinds that are written only once all nodes know them. Through an older node, the collector
/// would read no models and resolve their findings, and the guard for life support no VLANs.
const FIRST_FORMATS: [(DocumentKind, u32); 3] = [
    (DocumentKind::Model, FORMAT_MODELS),
    (DocumentKind::Radius, FORMAT_VLANS),
    (DocumentKind::Vlan, FORMAT_VLANS),
];

pub(crate) async fn list(
    call: &RequestContext,
    request: ListDocumentsRequest,
) -> Result<ListDocumentsResponse, ApiError> {
    let kind = parse_kind(&request.kind)?;
    let action = Action::ReadDocuments;
    let selected = checked_selection(&request)?;
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let record = call.record(action.name(), &format!("document/{kind}/{selected}"));
    let facts = RequestAttributes::Document {
        kind: kind.policy_name(),
    };
    if kind == DocumentKind::Gateway && call.caller.role == Role::Gateway {
        let facts = RequestAttributes::None;
        call.authorize_local_read(record, OWN_SETTINGS, facts)
            .await?;
        return list_settings(call, &request);
    }
    call.authorize_local_read(record, action, facts).await?;

    let applied = convert::applied(call.node.replica.applied_index());
    let page = Page::new(0, request.page_token);
    let (found, has_more) = call.node.replica.read(|index| match request.name.as_str() {
        "" => take_page(index, &page, kind, &request.prefix),
        name => {
            let found = index.document(&key(kind, name)).filter(|it| it.exists());
            (
                Vec::from_iter(found.map(|it| (name.to_owned(), it.clone()))),
                false,
            )
        }
    });
    let opened = found
        .into_iter()
        .map(|(name, it)| open(call, key(kind, &name), it));
    let documents = opened.collect::<Result<Vec<_>, _>>()?;
    let last = documents.last().filter(|_| has_more);
    Ok(ListDocumentsResponse {
        next_page_token: last.map(|it| it.name.clone()).unwrap_or_default(),
        documents,
        applied,
    })
}

/// A gateway reads the copy of its own settings, and those of its group.
fn list_settings(
    call: &RequestContext,
    request: &ListDocumentsRequest,
) -> Result<ListDocumentsResponse, ApiError> {
    let own = call.caller.id.id();
    let kind = DocumentKind::Gateway;
    let applied = convert::applied(call.node.replica.applied_index());
    let found = call.node.replica.read(|index| {
        let copy = |name: &str| Some((name.to_owned(), index.document(&key(kind, name))?.clone()));
        if !request.name.is_empty() {
            return Vec::from_iter(copy(own).filter(|_| request.name == own));
        }
        // Not the group's present members: the one that is replaced has been revoked.
        let group = index.group_of(own);
        let is_related =
            |name: &&str| *name == own || group.is_some_and(|it| index.serves(name, it));
        let first = key(kind, "");
        let names = index.documents(&first).map(|(name, _)| name);
        let mut found: Vec<_> = names.filter(is_related).filter_map(copy).collect();
        found.sort_by_key(|(name, it)| Reverse((name == own, it.written_ms)));
        found.truncate(SETTINGS_LISTED_MAX);
        found
    });
    let existing = found.into_iter().filter(|(_, it)| it.exists());
    let opened = existing.map(|(name, it)| open(call, key(kind, &name), it));
    Ok(ListDocumentsResponse {
        next_page_token: String::new(),
        documents: opened.collect::<Result<_, _>>()?,
        applied,
    })
}

/// No policy lets anybody else write them, so that their author is always that gateway.
fn authorize_settings(call: &RequestContext, gateway_id: &str) -> Result<Authorized, ApiError> {
    if call.caller.role != Role::Gateway || call.caller.id.id() != gateway_id {
        let message = "only a gateway itself stores the copy of its settings";
        return Err(ApiError::new(Reason::Denied, message));
    }
    call.authorize_on_cluster(OWN_SETTINGS)
}

/// What a request selects, for its audit record: a name, a prefix and `*`, or nothing for all.
fn checked_selection(request: &ListDocumentsRequest) -> Result<String, ApiError> {
    match (request.name.as_str(), request.prefix.as_str()) {
        ("", "") => Ok(String::new()),
        (name, "") => check_id(name).map(|()| name.to_owned()),
        ("", prefix) => check_id(prefix).map(|()| format!("{prefix}*")),
        _ => Err(ApiError::invalid("give a name or a prefix, not both")),
    }
}

/// Copies only as many documents as fit into a response; also returns whether there are more.
fn take_page(
    index: &Index,
    page: &Page,
    kind: DocumentKind,
    prefix: &str,
) -> (Vec<(String, DocumentRecord)>, bool) {
    let after = key(kind, page.after().max(prefix));
    // The range excludes its start, and the prefix may be a whole name.
    let first = index.document(&after);
    let first = first.filter(|it| page.after() < prefix && it.exists());
    let first = first.map(|it| (prefix, it)).into_iter();
    let rest = first.chain(index.documents(&after));
    let mut rest = rest.take_while(|it| it.0.starts_with(prefix)).peekable();
    let mut taken = Vec::new();
    let mut bytes = 0;
    while bytes < PAGE_BYTES_MAX as u64
        && let Some((name, document)) = rest.next()
    {
        bytes += document.bytes();
        taken.push((name.to_owned(), document.clone()));
    }
    (taken, rest.peek().is_some())
}

fn open(call: &RequestContext, key: DocumentKey, it: DocumentRecord) -> Result<Document, ApiError> {
    let path = RecordPath::document(&key);
    let body = call.node.crypto.open_record(&path, &it.sealed)?;
    Ok(Document {
        kind: key.kind,
        name: key.name,
        body: body.expose().to_vec().into(),
        revision: it.revision,
        written_ms: it.written_ms,
        author: it.author,
    })
}

/// The time that an operator last confirmed; 0 if there is none, or this node is sealed.
pub(crate) fn confirmed_time_ms(node: &NodeContext) -> u64 {
    let key = key(DocumentKind::Clock, CONFIRMATION);
    let stored = node.replica.read(|index| index.document(&key).cloned());
    let time_ms = stored.filter(DocumentRecord::exists).and_then(|stored| {
        let path = RecordPath::document(&key);
        let body = node.crypto.open_record(&path, &stored.sealed).ok()?;
        parse_time_ms(body.expose())
    });
    time_ms.unwrap_or(0)
}

/// For callers that may not read documents. A RADIUS host counts as an enforcement of the segments.
/// `None` if a document cannot be read.
pub(crate) fn has_enforced_segments(node: &NodeContext) -> Option<bool> {
    let is_enforced = |segment: Segment| segment.enforced_ms != 0;
    let has_hosts = |settings: RadiusSettings| !settings.hosts.is_empty();

    Some(
        any(node, DocumentKind::Segment, is_enforced)?
            || any(node, DocumentKind::Radius, has_hosts)?,
    )
}

/// Whether a document of this kind matches. `None` if one cannot be read.
pub(crate) fn any<T: DeserializeOwned>(
    node: &NodeContext,
    kind: DocumentKind,
    matches: impl Fn(T) -> bool,
) -> Option<bool> {
    let first = key(kind, "");
    let stored: Vec<_> = node.replica.read(|index| {
        let all = index.documents(&first);
        all.map(|(name, it)| (name.to_owned(), it.clone()))
            .collect()
    });

    for (name, document) in stored {
        let path = RecordPath::document(&key(kind, &name));
        let body = node.crypto.open_record(&path, &document.sealed).ok()?;
        if matches(serde_json::from_slice(body.expose()).ok()?) {
            return Some(true);
        }
    }
    Some(false)
}

/// Changes with each write and deletion of a document of this kind.
pub(crate) fn revision_of_all(index: &Index, kind: DocumentKind) -> u64 {
    let first = key(kind, "");
    let documents = index.documents(&first);
    let stamps = documents.map(|(_, it)| it.written_ms.wrapping_add(it.revision));
    stamps.fold(0, u64::wrapping_add)
}

/// When a document was written, and its body. `None` also if it cannot be read.
pub(crate) fn parsed<T: DeserializeOwned>(
    node: &NodeContext,
    kind: DocumentKind,
    name: &str,
) -> Option<(u64, T)> {
    let key = key(kind, name);
    let document = node.replica.read(|index| index.document(&key).cloned())?;

    let path = RecordPath::document(&key);
    let body = node.crypto.open_record(&path, &document.sealed).ok()?;
    let body = serde_json::from_slice(body.expose()).ok()?;
    Some((document.written_ms, body))
}

fn parse_time_ms(body: &[u8]) -> Option<u64> {
    str::from_utf8(body).ok()?.parse().ok()
}

/// Refuses to confirm a time in the future. It would do nothing now, and confirm a later jump.
async fn check_confirmation(node: &NodeContext, body: &[u8]) -> Result<(), ApiError> {
    node.replica.compare_clocks_if_far_off().await;
    let latest_ms = node.replica.agreed_ms().saturating_add(TOLERANCE_MS);
    if parse_time_ms(body).is_some_and(|time_ms| time_ms > latest_ms) {
        return Err(ApiError::invalid(
            "this time is more than an hour after the cluster's; correct it, or set the clocks \
             that are wrong",
        ));
    }
    Ok(())
}

pub(crate) async fn put(
    call: &RequestContext,
    request: PutDocumentRequest,
) -> Result<PutDocumentResponse, ApiError> {
    if request.body.len() > DOCUMENT_BYTES_MAX {
        return Err(ApiError::invalid("a document has at most 48 KiB"));
    }
    let intent = WriteIntent::new(call, "PutDocument", &request, request.write.as_ref())?;
    let key = checked_key(&request.kind, &request.name)?;
    let format = call.node.replica.read(Index::format_version);
    let mut later_kinds = FIRST_FORMATS.iter();
    if later_kinds.any(|(kind, first)| key.kind == kind.as_str() && format < *first) {
        return Err(Refusal::FormatNewer.into());
    }
    if key.kind == DocumentKind::Clock.as_str() && key.name == CONFIRMATION {
        Box::pin(check_confirmation(&call.node, &request.body)).await?;
    }
    let made = write(call, &intent, &key, request.revision, Some(&request.body)).await?;
    let Outcome::DocumentWritten { revision } = made.outcome else {
        return Err(ApiError::internal(
            "a document was written with another outcome",
        ));
    };
    let applied = convert::applied(made.index);
    Ok(PutDocumentResponse { revision, applied })
}

pub(crate) async fn delete(
    call: &RequestContext,
    request: DeleteDocumentRequest,
) -> Result<DeleteDocumentResponse, ApiError> {
    let intent = WriteIntent::new(call, "DeleteDocument", &request, request.write.as_ref())?;
    let key = checked_key(&request.kind, &request.name)?;
    let made = write(call, &intent, &key, request.revision, None).await?;
    let applied = convert::applied(made.index);
    Ok(DeleteDocumentResponse { applied })
}

/// Replaces the document of this `revision` by `body`, or deletes it.
async fn write(
    call: &RequestContext,
    intent: &WriteIntent,
    key: &DocumentKey,
    revision: u64,
    body: Option<&[u8]>,
) -> Result<Applied, ApiError> {
    let verb = body.map_or("DeleteDocument", |_| "PutDocument");
    let record = call.record(verb, &format!("document/{key}"));
    // The revision is compared below, so a replacement cannot pass for a creation.
    let change = match (body, revision) {
        (None, _) => "delete",
        (Some(_), 0) => "create",
        (Some(_), _) => "replace",
    };
    // A conflict in apply may be with a rotation; deciding again compares the revision anew.
    let made = execute(call, intent, OnConflict::Retry, record, |_barrier| {
        let facts = RequestAttributes::DocumentChange {
            kind: &key.kind,
            change,
            one_machine: call.node.one_machine,
        };
        let authorized = if key.kind == DocumentKind::Gateway.as_str() && body.is_some() {
            authorize_settings(call, &key.name)?
        } else {
            call.authorize(Action::PutDocument, Resource::Cluster, facts)?
        };
        let former = call.node.replica.read(|index| index.document(key).cloned());
        let current = former
            .as_ref()
            .filter(|it| it.exists())
            .map(|it| it.revision);
        if current.unwrap_or(0) != revision || (current.is_none() && body.is_none()) {
            return Err(Refusal::Conflict.into());
        }
        let next = former.as_ref().map_or(1, |it| it.sealed.revision + 1);
        let path = RecordPath::document(key);
        let now_ms = sys::clock::wall_ms();
        let sealed = body.map(|body| call.node.crypto.seal_record(&path, next, now_ms, body));
        let command = WriteDocument {
            key: key.clone(),
            expected_revision: former.map_or(0, |it| it.revision),
            sealed: sealed.transpose()?.unwrap_or_default(),
            author: call.caller.id.id().to_owned(),
        };
        Ok((authorized, Command::WriteDocument(command)))
    })
    .await?;
    Ok(made)
}

fn checked_key(kind: &str, name: &str) -> Result<DocumentKey, ApiError> {
    check_id(name)?;
    Ok(key(parse_kind(kind)?, name))
}

fn parse_kind(kind: &str) -> Result<DocumentKind, ApiError> {
    kind.parse::<DocumentKind>()
        .map_err(|error| ApiError::invalid(error.message()))
}

fn key(kind: DocumentKind, name: &str) -> DocumentKey {
    DocumentKey {
        kind: kind.as_str().to_owned(),
        name: name.to_owned(),
    }
}

/// What a gateway needs for the copy of its settings. If gateways could be principals of the
/// actions on documents, stored policies that name no principal would open all documents to them.
const OWN_SETTINGS: Action = Action::AnnounceGateway;

/// Its own copy comes first, then the newest.
const SETTINGS_LISTED_MAX: usize = 4;
