//! AdmitKmipClient and LocateKmipObjects.

use std::cmp::Reverse;

use bytes::Bytes;
use common::kmip::{ObjectId, ObjectState};
use ward_proto::v1::{
    AdmitKmipClientRequest, AdmitKmipClientResponse, KmipComparison, KmipFilter,
    LocateKmipObjectsRequest, LocateKmipObjectsResponse,
};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::kmip_client::{NamedClient, check_absence, invalid, is_visible};
use crate::api::request::RequestContext;
use crate::limits::PAGE_SCAN_MAX;
use crate::state::{Index, KmipObject};

/// It has no audit record: the listener reports refusals in bounded numbers, and each request for
/// an object has a record of its own.
pub(crate) async fn admit(
    call: &RequestContext,
    request: AdmitKmipClientRequest,
) -> Result<AdmitKmipClientResponse, ApiError> {
    let client = NamedClient::new(call, request.client.as_ref())?;
    call.barrier().await?;
    client.admit(&mut call.record("", ""), None)?;

    let applied = convert::applied(call.node.replica.applied_index());
    Ok(AdmitKmipClientResponse { applied })
}

pub(crate) async fn locate(
    call: &RequestContext,
    request: LocateKmipObjectsRequest,
) -> Result<LocateKmipObjectsResponse, ApiError> {
    let client = NamedClient::new(call, request.client.as_ref())?;
    let conditions = Conditions::of(&request, call.now_ms())?;

    let mut record = call.record("LocateKmipObjects", "kmip");
    let barrier = call.barrier().await;
    let found = match barrier.and_then(|_| client.admit(&mut record, None)) {
        Ok(admitted) => find(call, &admitted.scope, &conditions).await,
        Err(refused) => Err(refused),
    };
    let (mut found, _durable) = call.finish(record, found).await?;

    found.sort_unstable_by_key(|(change, _)| Reverse(*change));
    let limit = match request.limit {
        0 => usize::MAX,
        limit => limit as usize,
    };
    let page = found.iter().skip(request.offset as usize).take(limit);
    Ok(LocateKmipObjectsResponse {
        ids: Vec::from_iter(page.map(|(_, id)| Bytes::copy_from_slice(&id.0))),
        total: u32::try_from(found.len()).unwrap_or(u32::MAX),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

/// The matches, each with the count of changes at its creation.
async fn find(
    call: &RequestContext,
    scope: &str,
    conditions: &Conditions<'_>,
) -> Result<Vec<(u64, ObjectId)>, ApiError> {
    let replica = &call.node.replica;
    let mut found = Vec::new();

    // In one read, since a name may move to another object at any time.
    if conditions.names_one_object() {
        found.extend(replica.read(|index| conditions.named_match(index, scope)));
    } else {
        let mut after = None;
        while let Some(last) = replica.read(|it| conditions.scan(it, scope, after, &mut found)) {
            after = Some(last);
            tokio::task::yield_now().await;
        }
    }

    if found.is_empty() {
        check_absence(&call.node)?;
    }
    Ok(found)
}

struct Conditions<'a> {
    /// `None` for a text that no object has as its id.
    ids: Vec<Option<ObjectId>>,
    names: &'a [String],
    states: Vec<ObjectState>,
    filters: &'a [KmipFilter],
    now_ms: u64,
}

impl<'a> Conditions<'a> {
    fn of(request: &'a LocateKmipObjectsRequest, now_ms: u64) -> Result<Self, ApiError> {
        let filters = &request.filters;
        let operands: usize = filters.iter().map(|filter| filter.operands.len()).sum();
        let is_complete = |filter: &KmipFilter| {
            filter.comparison() != KmipComparison::Unspecified && !filter.operands.is_empty()
        };
        let count = filters.len() + request.states.len();
        if count > FILTERS_MAX || operands > OPERANDS_MAX || !filters.iter().all(is_complete) {
            let message = "a search has at most 64 attributes with 128 values, and none is empty";
            return Err(ApiError::invalid(message));
        }

        let states = request.states().map(ObjectState::try_from);
        Ok(Self {
            ids: request.ids.iter().map(|id| id.parse().ok()).collect(),
            names: &request.names,
            states: states.collect::<Result<_, _>>().map_err(invalid)?,
            filters,
            now_ms,
        })
    }

    fn names_one_object(&self) -> bool {
        !self.ids.is_empty() || !self.names.is_empty()
    }

    fn named_match(&self, index: &Index, scope: &str) -> Option<(u64, ObjectId)> {
        let id = match self.names.first() {
            Some(name) => index.kmip_object_named(scope, name)?,
            None => (*self.ids.first()?)?,
        };
        let object = index.kmip_object(scope, id)?;

        let is_match = is_visible(object, index.ever_saved_changes())
            && self.ids.iter().all(|named| *named == Some(id))
            && self
                .names
                .iter()
                .all(|it| object.content.names.contains(it))
            && self.has_attributes(object);
        is_match.then_some((object.change, id))
    }

    /// Adds the matches of one page to `found`, so that writes do not wait for a whole scope.
    /// Returns the last id that it has read.
    fn scan(
        &self,
        index: &Index,
        scope: &str,
        after: Option<ObjectId>,
        found: &mut Vec<(u64, ObjectId)>,
    ) -> Option<ObjectId> {
        let saved = index.ever_saved_changes();
        let mut last = None;

        for (id, object) in index.kmip_objects(scope, after).take(PAGE_SCAN_MAX) {
            if is_visible(object, saved) && self.has_attributes(object) {
                found.push((object.change, id));
            }
            last = Some(id);
        }
        last
    }

    fn has_attributes(&self, object: &KmipObject) -> bool {
        let content = &object.content;
        let is_met = |filter: &KmipFilter| {
            let mut named = content
                .attributes
                .iter()
                .filter(|it| it.name == filter.name);
            named.any(|attribute| meets(&attribute.value, filter))
        };

        let is_state = |state: &ObjectState| *state == content.state_at(self.now_ms);
        self.states.iter().all(is_state) && self.filters.iter().all(is_met)
    }
}

fn meets(value: &[u8], filter: &KmipFilter) -> bool {
    let operands = &filter.operands;
    let has_part = |part: &Bytes| {
        let mut offsets = (0..value.len()).step_by(ALIGNMENT);
        offsets.any(|offset| value[offset..].starts_with(part))
    };
    let has_bits = |bits: &Bytes| {
        let mut pairs = value.iter().zip(bits.iter());
        value.len() == bits.len() && pairs.all(|(own, required)| own & required == *required)
    };

    match (filter.comparison(), operands.first().zip(operands.last())) {
        (KmipComparison::HasParts, _) => operands.iter().all(has_part),
        (KmipComparison::HasBits, _) => operands.iter().all(has_bits),
        (KmipComparison::Within, Some((first, last))) => (&first[..]..=&last[..]).contains(&value),
        (KmipComparison::Within, None) | (KmipComparison::Unspecified, _) => false,
    }
}

const FILTERS_MAX: usize = 64;
const OPERANDS_MAX: usize = 128;
const ALIGNMENT: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_compared_as_bytes() {
        use KmipComparison::{HasBits, HasParts, Within};

        let value = b"aaaaaaaabbbbbbbb";
        let cases: [(_, &[&'static str], _); 8] = [
            (HasParts, &["bbbbbbbb", "aaaaaaaa"], true),
            (HasParts, &["aaaabbbb"], false),
            (HasParts, &["aaaaaaaa", "cccccccc"], false),
            (Within, &["aaaaaaaabbbbbbbb"], true),
            (Within, &["aaaaaaaa"], false),
            (Within, &["a", "b"], true),
            (HasBits, &["AAAAAAAABBBBBBBB"], true),
            (HasBits, &["AAAAAAAABBBBBBBC"], false),
        ];
        for (comparison, operands, expected) in cases {
            let filter = KmipFilter {
                comparison: comparison.into(),
                operands: operands.iter().map(|it| Bytes::from(*it)).collect(),
                ..KmipFilter::default()
            };
            assert_eq!(meets(value, &filter), expected, "{operands:?}");
        }
    }
}
