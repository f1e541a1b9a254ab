//! DescribeKmip and ListKmipObjects: what operators and the collector see. Neither has a value.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use common::kmip::{ObjectId, check_id};
use ward_proto::admin::v1::{
    DescribeKmipRequest, DescribeKmipResponse, KmipClientKey, KmipDestructions, KmipListener,
    KmipScope,
};
use ward_proto::v1::{KmipObject, ListKmipObjectsRequest, ListKmipObjectsResponse};

use crate::api::error::ApiError;
use crate::api::kmip_client::{invalid, object_message};
use crate::api::page::Page;
use crate::api::request::RequestContext;
use crate::api::{convert, kmip_status};
use crate::policy::Action;
use crate::state::{Index, KmipCertificate, Refusal};

pub(crate) async fn describe(
    call: &RequestContext,
    _request: DescribeKmipRequest,
) -> Result<DescribeKmipResponse, ApiError> {
    let node = &call.node;
    let record = call.record("DescribeKmip", "kmip");
    call.authorize_read(record, Action::ListSecrets).await?;

    let listeners = kmip_status::listeners(node).into_iter().map(|listener| {
        let address = listener.report.and_then(|report| report.address);
        KmipListener {
            id: listener.id,
            address: address.map(|it| it.to_string()).unwrap_or_default(),
            status: Some(listener.status.into()),
            scopes: listener.scopes,
        }
    });

    let mut destructions = node.replica.read(destructions);
    let has_more_destructions = destructions.len() > DESTRUCTIONS_MAX;
    destructions.truncate(DESTRUCTIONS_MAX);

    // A refusal ends with the addition of its key.
    let client_keys = node.replica.read(client_keys);
    let mut refusals = node.kmip.refusals();
    refusals.retain(|refusal| {
        let refused_ms = call.now_ms().saturating_sub(refusal.age_ms);
        let mut added = client_keys.iter().filter(|it| it.added_ms > refused_ms);
        !added.any(|it| it.key_sha256 == refusal.key_sha256 && !it.revoked)
    });

    let certificate = node.replica.read(|it| it.kmip_certificate().cloned());
    Ok(DescribeKmipResponse {
        scopes: node.replica.read(scopes),
        client_keys,
        refusals,
        listeners: listeners.collect(),
        issued: certificate.as_ref().is_some_and(KmipCertificate::is_issued),
        chain: Vec::from_iter(
            certificate
                .into_iter()
                .flat_map(|it| it.chain)
                .map(Bytes::from),
        ),
        status: kmip_status::status(node).map(Into::into),
        destructions,
        has_more_destructions,
        applied: convert::applied(node.replica.applied_index()),
    })
}

pub(crate) async fn list(
    call: &RequestContext,
    request: ListKmipObjectsRequest,
) -> Result<ListKmipObjectsResponse, ApiError> {
    let scope = &request.scope;
    check_id(scope).map_err(invalid)?;
    let only = optional_id(&request.id)?;
    let after = optional_id(&request.page_token)?;

    let record = call.record("ListKmipObjects", &format!("kmip/{scope}"));
    call.authorize_read(record, Action::ListSecrets).await?;

    let now_ms = call.now_ms();
    let page = Page::new(0, String::new());
    let objects = call.node.replica.read(|index| {
        index.kmip_scope(scope)?;
        let message = |found| object_message(index, scope, found, now_ms);

        let Some(id) = only else {
            let all = index.kmip_objects(scope, after).map(message);
            return Ok::<_, Refusal>(page.take(all.map(without_attributes)));
        };
        let object = index.kmip_object(scope, id);
        Ok(vec![message((
            id,
            object.ok_or(Refusal::KmipObjectNotFound)?,
        ))])
    })?;

    let (objects, next_page_token) = page.finish(objects, |object| &object.id);
    Ok(ListKmipObjectsResponse {
        objects,
        next_page_token,
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

fn optional_id(text: &str) -> Result<Option<ObjectId>, ApiError> {
    let id = (!text.is_empty()).then(|| text.parse());
    id.transpose().map_err(invalid)
}

fn without_attributes(mut object: KmipObject) -> KmipObject {
    if let Some(content) = &mut object.content {
        content.attributes.clear();
    }
    object
}

fn scopes(index: &Index) -> Vec<KmipScope> {
    let messages = index.kmip_scopes().map(|(name, scope)| KmipScope {
        name: name.to_owned(),
        quota: scope.quota,
        live: scope.objects.saturating_sub(scope.destroyed),
        destroyed: scope.destroyed,
    });
    messages.collect()
}

fn client_keys(index: &Index) -> Vec<KmipClientKey> {
    let mut messages = Vec::new();
    for (name, client) in index.kmip_clients() {
        messages.extend(client.keys.iter().map(|key| KmipClientKey {
            client: name.to_owned(),
            scope: client.scope.clone(),
            key_sha256: Bytes::copy_from_slice(&key.spki_sha256),
            added_ms: key.added_ms,
            revoked: key.is_revoked,
        }));
    }
    messages
}

/// The latest first.
fn destructions(index: &Index) -> Vec<KmipDestructions> {
    let mut counts = BTreeMap::new();
    for (scope, _) in index.kmip_scopes() {
        let objects = index.destroyed_kmip_objects(scope);
        for destruction in objects.filter_map(|(_, object)| object.destruction.as_ref()) {
            let hour_ms = destruction.destroyed_ms / HOUR_MS * HOUR_MS;
            let group = (Reverse(hour_ms), scope, &destruction.by);
            *counts.entry(group).or_insert(0) += 1;
        }
    }

    let message =
        |((Reverse(hour_ms), scope, by), count): ((_, &str, &String), _)| KmipDestructions {
            scope: scope.to_owned(),
            by: by.clone(),
            hour_ms,
            count,
        };
    counts.into_iter().map(message).collect()
}

const DESTRUCTIONS_MAX: usize = 1_000;
const HOUR_MS: u64 = 60 * 60 * 1_000;
