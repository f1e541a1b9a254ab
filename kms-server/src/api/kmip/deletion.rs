//! HideKmipObjects, UndeleteKmipObjects and EraseKmipObjects: what operators do to objects.

use std::collections::BTreeSet;

use common::confirmed_time::UNCONFIRMED;
use common::kmip::{ERASURE_WAIT, ObjectId, check_id};
use common::reason::Reason;
use ward_proto::admin::v1::{
    EraseKmipObjectsRequest, EraseKmipObjectsResponse, HideKmipObjectsRequest,
    HideKmipObjectsResponse, KmipNameConflict, KmipSelection, UndeleteKmipObjectsRequest,
    UndeleteKmipObjectsResponse,
};
use ward_proto::v1::Applied;

use crate::api::error::ApiError;
use crate::api::kmip_client::invalid;
use crate::api::propose::{OnConflict, WriteIntent, propose_recorded};
use crate::api::request::{RequestContext, record_text};
use crate::api::retention::Evidence;
use crate::api::{backup_guard, confirmed_time, convert};
use crate::audit::AuditRecord;
use crate::policy::{Action, Authorized, RequestAttributes};
use crate::state::commands::{ChangeKmipDeletion, Command, DeletionStep, NameConflict};
use crate::state::{Index, KmipObject};

pub(crate) async fn hide(
    call: &RequestContext,
    request: HideKmipObjectsRequest,
) -> Result<HideKmipObjectsResponse, ApiError> {
    const VERB: &str = "HideKmipObjects";

    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let step = Step::of(VERB, request.selection, DeletionStep::Destroy)?;
    let done = step.execute(call, &intent).await?;
    Ok(HideKmipObjectsResponse {
        count: done.count,
        has_more: done.has_more,
        applied: done.applied,
    })
}

pub(crate) async fn undelete(
    call: &RequestContext,
    request: UndeleteKmipObjectsRequest,
) -> Result<UndeleteKmipObjectsResponse, ApiError> {
    const VERB: &str = "UndeleteKmipObjects";

    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let conflict = match request.name_conflict() {
        KmipNameConflict::Unspecified => NameConflict::Refuse,
        KmipNameConflict::RemoveNames => NameConflict::RemoveNames,
        KmipNameConflict::Replace => NameConflict::Replace,
    };

    let step = Step::of(VERB, request.selection, DeletionStep::Undelete(conflict))?;
    let done = step.execute(call, &intent).await?;
    Ok(UndeleteKmipObjectsResponse {
        count: done.count,
        // Objects that it has replaced are in the selection now, and must stay destroyed.
        has_more: done.has_more && conflict != NameConflict::Replace,
        applied: done.applied,
    })
}

pub(crate) async fn erase(
    call: &RequestContext,
    request: EraseKmipObjectsRequest,
) -> Result<EraseKmipObjectsResponse, ApiError> {
    const VERB: &str = "EraseKmipObjects";

    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let mut step = Step::of(VERB, request.selection, DeletionStep::Erase)?;
    step.evidence = confirmed_time::evidence(&call.node).await;

    let done = step.execute(call, &intent).await?;
    Ok(EraseKmipObjectsResponse {
        count: done.count,
        has_more: done.has_more,
        applied: done.applied,
    })
}

struct Step {
    verb: &'static str,
    kind: DeletionStep,
    scope: String,
    /// Empty for all that qualify.
    ids: BTreeSet<ObjectId>,
    destroyed_since_ms: u64,
    /// Only for an erasure. Without it, no time has passed.
    evidence: Evidence,
}

struct Done {
    count: u32,
    has_more: bool,
    applied: Option<Applied>,
}

impl Step {
    fn of(
        verb: &'static str,
        selection: Option<KmipSelection>,
        kind: DeletionStep,
    ) -> Result<Self, ApiError> {
        let selection = selection.unwrap_or_default();
        check_id(&selection.scope).map_err(invalid)?;
        if selection.ids.len() > NAMED_MAX {
            return Err(ApiError::invalid("name at most 500 objects at once"));
        }

        let ids = selection.ids.iter().map(|id| id.parse());
        Ok(Self {
            verb,
            kind,
            ids: ids.collect::<Result<_, _>>().map_err(invalid)?,
            scope: selection.scope,
            destroyed_since_ms: selection.destroyed_since_ms,
            evidence: Evidence::default(),
        })
    }

    async fn execute(&self, call: &RequestContext, intent: &WriteIntent) -> Result<Done, ApiError> {
        let mut record = call.record(self.verb, &format!("kmip/{}", self.scope));
        let mut ids = self.ids.clone();

        let decide = |_barrier: &_, record: &mut AuditRecord| {
            let authorized = self.authorize(call)?;
            let now_ms = call.now_ms();
            let command = call.node.replica.read(|it| self.command(it, now_ms))?;

            ids.clone_from(&command.ids);
            record.count = u32::try_from(ids.len()).unwrap_or(u32::MAX);
            Ok((authorized, Command::ChangeKmipDeletion(command)))
        };
        let made = propose_recorded(call, intent, OnConflict::Refuse, &mut record, decide).await;

        let (made, _durable) = call.finish(record.clone(), made).await?;
        let text = Vec::from_iter(ids.iter().map(ObjectId::to_string)).join(" ");
        record_text(&call.node, &record, &text).await?;

        backup_guard::try_saving(&call.node).await;
        Ok(Done {
            count: u32::try_from(ids.len()).unwrap_or(u32::MAX),
            has_more: ids.len() == SELECTED_MAX,
            applied: convert::applied(made.index),
        })
    }

    /// Hiding and erasing take two operators if deleting a backup does, since the rules that `ward
    /// harden` has stored name only that.
    fn authorize(&self, call: &RequestContext) -> Result<Authorized, ApiError> {
        if let DeletionStep::Undelete(conflict) = self.kind {
            let authorized = call.authorize_on_cluster(Action::UndeleteKmipObjects)?;
            if conflict != NameConflict::Replace {
                return Ok(authorized);
            }
        }

        let authorized = call.authorize_on_cluster(Action::DeleteKmipObjects)?;
        call.check_approved_like(Action::DeleteBackup, RequestAttributes::None)?;
        Ok(authorized)
    }

    fn command(&self, index: &Index, now_ms: u64) -> Result<ChangeKmipDeletion, ApiError> {
        index.kmip_scope(&self.scope)?;
        let mut ids = self.ids.clone();
        if ids.is_empty() {
            let objects = index.kmip_objects(&self.scope, None);
            let selected = objects.filter(|(_, object)| self.selects(object));
            ids.extend(selected.map(|(id, _)| id).take(SELECTED_MAX));
        }

        let objects = ids
            .iter()
            .filter_map(|id| index.kmip_object(&self.scope, *id));
        let mut destructions = objects.filter_map(|object| object.destruction.as_ref());
        let is_early = destructions.any(|it| !self.has_waited(it.waits_since_ms));
        if self.kind == DeletionStep::Erase && (is_early || ids.is_empty()) {
            return Err(self.too_early(index));
        }
        if ids.is_empty() {
            let message = "the scope has no such objects; `ward kmip list` shows what it has";
            return Err(ApiError::new(Reason::ObjectNotFound, message));
        }

        let command = ChangeKmipDeletion {
            scope: self.scope.clone(),
            ids,
            step: self.kind,
        };
        command.check(index, now_ms)?;
        Ok(command)
    }

    fn selects(&self, object: &KmipObject) -> bool {
        match (self.kind, &object.destruction) {
            (kind, None) => kind == DeletionStep::Destroy,
            (DeletionStep::Destroy, Some(_)) => false,
            (_, Some(destruction)) if destruction.destroyed_ms < self.destroyed_since_ms => false,
            (DeletionStep::Undelete(_), Some(_)) => true,
            (DeletionStep::Erase, Some(destruction)) => self.has_waited(destruction.waits_since_ms),
        }
    }

    fn has_waited(&self, since_ms: u64) -> bool {
        self.evidence.has_passed(since_ms, ERASURE_WAIT)
    }

    fn too_early(&self, index: &Index) -> ApiError {
        let objects = index.destroyed_kmip_objects(&self.scope);
        let mut destructions = objects.filter_map(|(_, object)| object.destruction.as_ref());
        let is_postponed = |since_ms| self.evidence.is_postponed(since_ms, ERASURE_WAIT);

        let why = if destructions.any(|it| is_postponed(it.waits_since_ms)) {
            UNCONFIRMED
        } else {
            "an object must have been destroyed for 30 days; `ward kmip list --destroyed` shows \
             the dates"
        };
        ApiError::new(Reason::Conflict, format!("nothing is erased: {why}"))
    }
}

/// So many fit into a request that waits for an approval.
const NAMED_MAX: usize = 500;
const SELECTED_MAX: usize = 10_000;
