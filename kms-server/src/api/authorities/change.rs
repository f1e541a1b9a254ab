//! ChangeAuthority: the three steps of a rotation, and the import of a chain.

use common::reason::Reason;
use ward_proto::admin::v1::{AuthorityStep, ChangeAuthorityRequest, ChangeAuthorityResponse};

use super::obstacles;
use crate::api::approval_draft::approval_attributes;
use crate::api::cluster::security::is_fit;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::identities::authority;
use crate::api::propose::{OnConflict, WriteIntent, execute};
use crate::api::request::{RequestContext, principal_named};
use crate::ca::{Authority, chain};
use crate::policy::{Action, PrincipalKind, Resource};
use crate::state::commands::{AuthorityChange, ChangeAuthority, Command};
use crate::state::{
    AuthorityStage, IdentityState, ImportedChain, Index, RecordPath, Role, check_format,
};

pub(crate) async fn change(
    call: &RequestContext,
    request: ChangeAuthorityRequest,
) -> Result<ChangeAuthorityResponse, ApiError> {
    let action = Action::ChangeAuthority;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let resource = match request.step() {
        AuthorityStep::Unspecified => "authority",
        AuthorityStep::Prepare => "authority/prepare",
        AuthorityStep::Activate => "authority/activate",
        AuthorityStep::Retire => "authority/retire",
        AuthorityStep::ImportChain => "authority/import-chain",
    };
    let mut record = call.record(action.name(), resource);
    record.order = request.force.then(|| "force".to_owned());
    let made = execute(call, &intent, OnConflict::Retry, record, |_barrier| {
        let authorized = call.authorize_on_cluster(action)?;
        let command = Command::ChangeAuthority(Box::new(ChangeAuthority {
            expected_steps: call.node.replica.read(Index::authority_steps),
            change: decide(call, &request)?,
        }));
        // Before a second operator is asked.
        call.node
            .replica
            .read(|index| check_format(index, &command))?;
        Ok((authorized, command))
    });
    let applied = convert::applied(made.await?.index);
    Ok(ChangeAuthorityResponse { applied })
}

fn decide(
    call: &RequestContext,
    request: &ChangeAuthorityRequest,
) -> Result<AuthorityChange, ApiError> {
    let stage = call.node.replica.read(Index::authority_stage);
    match (request.step(), stage) {
        (AuthorityStep::Unspecified, _) => Err(ApiError::invalid("name the step to take")),
        (AuthorityStep::ImportChain, _) => import(call, request),
        (AuthorityStep::Prepare, AuthorityStage::Single) => prepare(call),
        (AuthorityStep::Activate, AuthorityStage::Prepared) => {
            check_obstacles(call, request.force)?;
            Ok(AuthorityChange::Activate)
        }
        (AuthorityStep::Retire, AuthorityStage::Activated) => {
            check_obstacles(call, request.force)?;
            retire(call)
        }
        (_, AuthorityStage::Single) => Err(out_of_order("no rotation is under way", "prepare")),
        (_, AuthorityStage::Prepared) => Err(out_of_order("an authority is prepared", "activate")),
        (_, AuthorityStage::Activated) => Err(out_of_order("an authority is activated", "retire")),
    }
}

fn prepare(call: &RequestContext) -> Result<AuthorityChange, ApiError> {
    let node = &call.node;
    let number = node.replica.read(Index::all_authorities).len() + 1;
    let domain = call.caller.id.trust_domain();
    let now_ms = node.replica.agreed_ms();
    let next = Authority::create_next(domain, number, now_ms)?;
    let path = RecordPath::next_ca_key();
    Ok(AuthorityChange::Prepare {
        certificate: next.certificate().to_vec(),
        sealed: node
            .crypto
            .seal_record(&path, 1, now_ms, next.key().expose())?,
    })
}

fn retire(call: &RequestContext) -> Result<AuthorityChange, ApiError> {
    check_two_remain(call)?;
    let node = &call.node;
    let revision = node
        .replica
        .read(|index| index.cluster().map_or(0, |it| it.ca_key.revision));
    let next = authority::open_newest(node)?;
    let path = RecordPath::ca_key();
    let key = next.key().expose();
    let sealed = node
        .crypto
        .seal_record(&path, revision + 1, call.now_ms(), key)?;
    Ok(AuthorityChange::Retire { sealed })
}

/// Also with `force`: two must be left who can invite the others.
fn check_two_remain(call: &RequestContext) -> Result<(), ApiError> {
    let replica = &call.node.replica;
    let caller = &call.caller;
    let id = caller.id.id();
    let key = &caller.spki_sha256;
    let message = if replica.read(|index| index.session(id, key).is_some()) {
        "a login cannot retire, so that an operator with a key remains; let one with a key run it"
    } else if !replica.read(|index| index.has_renewed(caller.role, id, key)) {
        "only an operator whose key was certified since `activate` can retire, so that one \
         remains; `ward ca status` renews your certificate"
    } else if !has_remaining_approver(call) {
        "nobody who can approve for you has renewed since `activate`, so none would remain; let \
         one run `ward ca status`, which renews their certificate"
    } else {
        return Ok(());
    };
    Err(ApiError::new(Reason::Conflict, message))
}

/// Whether somebody who can approve for the caller has renewed, or can log in again.
fn has_remaining_approver(call: &RequestContext) -> bool {
    let node = &call.node;
    let own = call.caller.id.id();
    let now_ms = call.now_ms();
    let remaining: Vec<_> = node.replica.read(|index| {
        let all = index.identities(Role::Operator);
        let others = all.filter(|it| it.state == IdentityState::Active && it.id != own);
        let fit = others.filter(|other| {
            let by_key = index.has_key(&other.id) && !index.has_key_ended(&other.id, now_ms);
            is_fit(index, &other.id, by_key, own)
        });
        fit.filter_map(|other| {
            let mut keys = other.keys.iter().map(|key| &key.spki_sha256);
            let has_renewed = keys.any(|key| index.has_renewed(other.role, &other.id, key));
            let logs_in = index.is_listed(&other.id) && !index.is_listed_by(&other.id, own);
            let person = index.person(&other.id).filter(|_| !has_renewed);
            let roles =
                person.map_or_else(|| index.operator_roles(&other.id), |person| person.roles);
            (has_renewed || logs_in).then(|| (other.id.clone(), roles, logs_in))
        })
        .collect()
    });
    remaining.iter().any(|(id, roles, logs_in)| {
        let mut other = principal_named(node, Role::Operator, id);
        other.kind = PrincipalKind::Operator(*roles);
        let facts = approval_attributes(node, own, id, [false, *logs_in]);
        let permitted = call.authorize_as(&other, Action::ApproveRequest, Resource::Cluster, facts);
        // How they will log in is not known now.
        permitted.is_ok() || (*logs_in && node.policies.decides_by_login())
    })
}

fn import(
    call: &RequestContext,
    request: &ChangeAuthorityRequest,
) -> Result<AuthorityChange, ApiError> {
    let certificates: Vec<_> = request.chain_der.iter().map(|der| der.to_vec()).collect();
    let trusted = call.node.replica.read(Index::trusted_authorities);
    let authority = chain::check(&certificates, &trusted, call.node.replica.agreed_ms())
        .map_err(|error| ApiError::new(Reason::InvalidArgument, error.to_string()))?;
    Ok(AuthorityChange::ImportChain(ImportedChain {
        authority: authority.to_vec(),
        certificates,
    }))
}

fn check_obstacles(call: &RequestContext, force: bool) -> Result<(), ApiError> {
    let now_ms = call.now_ms();
    let found = call
        .node
        .replica
        .read(|index| obstacles::of_next_step(index, now_ms));
    if force || found.is_empty() {
        return Ok(());
    }
    let message = format!("{}. `ward ca status` shows more", found.join("; "));
    Err(ApiError::new(Reason::Conflict, message))
}

fn out_of_order(state: &str, step: &str) -> ApiError {
    let message = format!("{state}; the next step is `ward ca {step}`");
    ApiError::new(Reason::Conflict, message)
}
