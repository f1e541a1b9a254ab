//! PutAlias and DeleteAlias, by compare-and-swap, and ListAliases, which may be stale.

use bytes::Bytes;
use envelope::id::KeyId;
use ward_proto::admin::v1::{
    DeleteAliasRequest, DeleteAliasResponse, PutAliasRequest, PutAliasResponse,
};
use ward_proto::v1::{self as proto, ListAliasesRequest, ListAliasesResponse};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::key_lookup::{AuthorizedKey, ResolvedKey, authorize_found, authorize_key};
use crate::api::page::Page;
use crate::api::propose::{OnConflict, WriteIntent, propose_recorded};
use crate::api::request::{RequestContext, write_record};
use crate::audit::AuditRecord;
use crate::limits::PAGE_SCAN_MAX;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};
use crate::raft::{Applied, ReadBarrier};
use crate::state::commands::{Command, DeleteAlias, PutAlias, check_delete, check_put};
use crate::state::{AliasRecord, Index, Outcome, Refusal, is_alias};

/// Serves PutAlias. Moving an alias leaves an audit record for each key: the one that loses the
/// alias, and the one that gets it.
pub(crate) async fn put(
    call: &RequestContext,
    request: PutAliasRequest,
) -> Result<PutAliasResponse, ApiError> {
    check_name(&request.name)?;
    let action = Action::PutAlias;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut gets = call.record(action.name(), "");
    gets.order = Some(format!("gets={}", request.name));
    let mut loses = call.record(action.name(), "");
    loses.order = Some(format!("loses={}", request.name));
    let decide = |barrier: &ReadBarrier, gets: &mut AuditRecord| {
        decide_put(call, &request, barrier, gets, &mut loses)
    };
    let made = propose_recorded(call, &intent, OnConflict::Refuse, &mut gets, decide).await;
    let made = made.and_then(|made| Put::of(call, made));
    if let Ok(put) = &made {
        gets.resource.clone_from(&put.key.name);
        loses.key_id = put.former.as_ref().map(|former| former.id);
        let former = put.former.as_ref().map(|former| former.name.clone());
        loses.resource = former.unwrap_or_default();
    }
    let noted = if loses.resource.is_empty() {
        None
    } else {
        Some(write_record(&call.node, loses, made.as_ref().err()).await)
    };
    let (put, _durable) = call.finish(gets, made).await?;
    noted.transpose()?;
    Ok(PutAliasResponse {
        alias: Some(proto::Alias {
            name: request.name,
            key_id: Bytes::copy_from_slice(put.key.id.as_bytes()),
            key_name: put.key.name,
            revision: put.revision,
        }),
        applied: convert::applied(put.index),
    })
}

pub(crate) async fn delete(
    call: &RequestContext,
    request: DeleteAliasRequest,
) -> Result<DeleteAliasResponse, ApiError> {
    check_name(&request.name)?;
    let action = Action::DeleteAlias;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let mut record = call.record(action.name(), &request.name);
    record.order = Some(format!("loses={}", request.name));
    let expected_revision = request.expected_revision;
    let decide = |barrier: &ReadBarrier, record: &mut AuditRecord| {
        let check = |alias: Option<&_>| check_delete(alias, expected_revision).map(Some);
        let authorized = authorize_removal(call, action, &request.name, barrier, check, record)?;
        let command = DeleteAlias {
            name: request.name.clone(),
            expected_revision,
        };
        Ok((authorized, Command::DeleteAlias(command)))
    };
    let made = propose_recorded(call, &intent, OnConflict::Refuse, &mut record, decide).await;
    let (made, _durable) = call.finish(record, made).await?;
    Ok(DeleteAliasResponse {
        applied: convert::applied(made.index),
    })
}

pub(crate) async fn list(
    call: &RequestContext,
    request: ListAliasesRequest,
) -> Result<ListAliasesResponse, ApiError> {
    call.wait_applied(request.read.as_ref().map_or(0, |read| read.min_index))
        .await?;
    let action = Action::ListAliases;
    let record = call.record(action.name(), "cluster");
    call.authorize_local_read(record, action, RequestAttributes::None)
        .await?;
    let page = Page::new(request.page_size, request.page_token);
    let applied = convert::applied(call.node.replica.applied_index());
    let aliases = call.node.replica.read(|index| {
        let aliases = index.aliases(&request.prefix, page.after());
        let named = aliases.map(|alias| (alias.name.as_str(), alias));
        page.scan(named, PAGE_SCAN_MAX, |alias| {
            Some(convert::alias(alias, index.key(&alias.key_id?)?))
        })
    });
    let (aliases, next_page_token) = page.finish_scan(aliases, |alias| &alias.name);
    Ok(ListAliasesResponse {
        aliases,
        next_page_token,
        applied,
    })
}

/// The outcome of PutAlias. The alias may have changed since.
struct Put {
    key: Named,
    revision: u64,
    former: Option<Named>,
    index: u64,
}

/// A key and its name, which never changes.
struct Named {
    id: KeyId,
    name: String,
}

impl Put {
    fn of(call: &RequestContext, made: Applied) -> Result<Self, ApiError> {
        let Outcome::AliasPut {
            key_id,
            revision,
            former,
        } = made.outcome
        else {
            return Err(ApiError::internal(
                "a write returned the result of another verb",
            ));
        };
        Ok(Self {
            key: Named::of(call, key_id)?,
            revision,
            former: former.map(|id| Named::of(call, id)).transpose()?,
            index: made.index,
        })
    }
}

impl Named {
    fn of(call: &RequestContext, id: KeyId) -> Result<Self, ApiError> {
        let name = |index: &Index| index.key(&id).map(|key| key.name.clone());
        let name = call.node.replica.read(name);
        let name = name.ok_or_else(|| ApiError::internal("an alias of a key that is not there"))?;
        Ok(Self { id, name })
    }
}

/// Moving an alias takes it from one key and gives it to another. Both must be permitted.
fn decide_put(
    call: &RequestContext,
    request: &PutAliasRequest,
    barrier: &ReadBarrier,
    gets: &mut AuditRecord,
    loses: &mut AuditRecord,
) -> Result<(Authorized, Command), ApiError> {
    let action = Action::PutAlias;
    let reference = request.key.as_ref();
    // The first decision becomes the write's precondition: the second was made under the same
    // policies or newer ones.
    let AuthorizedKey { key, authorized } = authorize_key(
        call,
        barrier,
        action,
        reference,
        RequestAttributes::None,
        gets,
    )?;
    let check = |alias: Option<&_>| check_put(alias, request.expected_revision);
    let _former = authorize_removal(call, action, &request.name, barrier, check, loses)?;
    let command = PutAlias {
        name: request.name.clone(),
        key_id: key.key_id,
        expected_revision: request.expected_revision,
    };
    Ok((authorized, Command::PutAlias(command)))
}

/// Checks that the caller may take the alias from the key that has it, or use the name if no key
/// has it.
///
/// `check` compares the alias's revision in the same read that finds the key, and apply compares it
/// again. So the alias is never taken from another key than the one that was authorized.
fn authorize_removal(
    call: &RequestContext,
    action: Action,
    name: &str,
    _barrier: &ReadBarrier,
    check: impl FnOnce(Option<&AliasRecord>) -> Result<Option<KeyId>, Refusal>,
    record: &mut AuditRecord,
) -> Result<Authorized, ApiError> {
    let (found, checked) = call.node.replica.read(|index| {
        let alias = index.alias(name);
        let key = alias.and_then(|alias| index.key(&alias.key_id?));
        let found = key.and_then(|key| ResolvedKey::of_primary(index, key));
        (found, check(alias))
    });
    let authorized = match found {
        Some(key) => {
            authorize_found(call, action, key, RequestAttributes::None, record)?.authorized
        }
        None => {
            let named = Resource::key(name);
            call.authorize(action, named, RequestAttributes::None)?
        }
    };
    // After the authorization: other callers do not learn the revision.
    checked?;
    Ok(authorized)
}

fn check_name(name: &str) -> Result<(), ApiError> {
    if is_alias(name) {
        Ok(())
    } else {
        Err(ApiError::invalid(
            "an alias is `alias/` and a name of letters, digits and `/ - . _`, at most 128 in all",
        ))
    }
}
