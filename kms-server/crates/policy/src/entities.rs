//! Translates a [`Request`] for Cedar.

use std::collections::{HashMap, HashSet};
use std::str::FromStr;
use std::sync::LazyLock;

use cedar_policy::{
    Context, Entities, Entity, EntityId, EntityTypeName, EntityUid,
    RestrictedExpression as Expression,
};
use common::document::DocumentKind;
use common::time::rfc3339;

use super::request::{
    PrincipalKind, Request, RequestAttributes, RequestEnvironment, Resource, SpecialCase,
    app_of_key,
};
use super::{Action, DenialReason, DeviceRef, LoginAttributes, PolicySet, Principal};

pub(super) struct CedarRequest {
    pub(super) request: cedar_policy::Request,
    pub(super) entities: Entities,
}

impl CedarRequest {
    /// Builds the request for these policies; the schema refuses what none could ever permit.
    pub(super) fn new(request: &Request<'_>, set: &PolicySet) -> Result<Self, DenialReason> {
        let mut known = vec![principal_entity(request.principal)?];
        let resource = resource_entities(&request.resource, &mut known)?;
        let context = context(request, set, &mut known)?;
        let principal = uid(
            principal_type(request.principal.kind),
            &request.principal.id,
        );
        let action = uid(&TYPES.action, request.action.name());
        // A principal that is the resource's gateway or application is the same entity twice:
        // Cedar refuses that, and the principal's is the one with all attributes.
        let mut seen = HashSet::new();
        known.retain(|entity| seen.insert(entity.uid()));
        let request =
            cedar_policy::Request::new(principal, action, resource, context, Some(set.schema))
                .map_err(|_| DenialReason::Impossible)?;
        let entities =
            Entities::from_entities(known, None).map_err(|_| DenialReason::Evaluation)?;
        Ok(Self { request, entities })
    }
}

type Attributes = HashMap<String, Expression>;

fn principal_entity(principal: &Principal) -> Result<Entity, DenialReason> {
    let mut attributes = Attributes::new();
    if let PrincipalKind::Gateway(Some(role)) = principal.kind {
        attributes.insert("role".into(), Expression::new_string(role.name().into()));
    }
    if let Some(login) = principal.login.as_ref().filter(|login| !login.by_link) {
        attributes.insert("login".into(), login_record(login)?);
    }
    let (uid, groups) = principal_and_groups(principal);
    Entity::new(uid, attributes, groups.into_iter().collect()).map_err(|_| DenialReason::Evaluation)
}

fn login_record(login: &LoginAttributes) -> Result<Expression, DenialReason> {
    let amr = login.amr.iter().cloned().map(Expression::new_string);
    let authenticated = rfc3339(login.authenticated_ms).ok_or(DenialReason::Evaluation)?;
    let fields = [
        ("console".to_owned(), Expression::new_bool(login.console)),
        ("listed".to_owned(), Expression::new_bool(login.listed)),
        ("amr".to_owned(), Expression::new_set(amr)),
        text("acr", &login.acr),
        (
            "authenticated".to_owned(),
            Expression::new_datetime(authenticated),
        ),
    ];
    Expression::new_record(fields).map_err(|_| DenialReason::Evaluation)
}

/// A principal as policies name it, and the roles that it is in.
pub(super) fn principal_and_groups(principal: &Principal) -> (EntityUid, Vec<EntityUid>) {
    let mut groups = Vec::new();
    if let PrincipalKind::Operator(roles) = principal.kind {
        groups.extend(roles.iter().map(|role| uid(&TYPES.role, role.as_str())));
    }
    (uid(principal_type(principal.kind), &principal.id), groups)
}

fn resource_entities(
    resource: &Resource<'_>,
    known: &mut Vec<Entity>,
) -> Result<EntityUid, DenialReason> {
    match resource {
        Resource::Cluster => {
            let cluster = uid(&TYPES.cluster, "cluster");
            known.push(Entity::with_uid(cluster.clone()));
            Ok(cluster)
        }
        Resource::Device(device) => device_entities(*device, known),
        Resource::Key {
            name,
            device,
            labels,
        } => {
            let key = uid(&TYPES.key, name);
            let mut attributes = Attributes::new();
            attributes.insert("name".into(), Expression::new_string((*name).into()));
            if let Some(device) = device {
                let device = device_entities(*device, known)?;
                attributes.insert("device".into(), Expression::new_entity_uid(device));
            }
            if let Some(app) = app_of_key(name) {
                let app = uid(&TYPES.app, app);
                known.push(Entity::with_uid(app.clone()));
                attributes.insert("app".into(), Expression::new_entity_uid(app));
            }
            let labels = labels.iter().flat_map(|labels| labels.iter());
            let labels = labels.map(|(key, value)| (key.clone(), value.clone()));
            let labels = labels.map(|(key, value)| (key, Expression::new_string(value)));
            let labelled = Entity::new_with_tags(key.clone(), attributes, [], labels);
            known.push(labelled.map_err(|_| DenialReason::Evaluation)?);
            Ok(key)
        }
    }
}

fn device_entities(
    device: DeviceRef<'_>,
    known: &mut Vec<Entity>,
) -> Result<EntityUid, DenialReason> {
    let mut attributes = Attributes::new();
    if let Some(gateway) = device.gateway {
        let gateway = uid(&TYPES.gateway, gateway);
        known.push(Entity::with_uid(gateway.clone()));
        attributes.insert("gateway".into(), Expression::new_entity_uid(gateway));
    }
    let device = uid(&TYPES.device, device.id);
    known.push(entity(device.clone(), attributes)?);
    Ok(device)
}

fn context(
    request: &Request<'_>,
    set: &PolicySet,
    known: &mut Vec<Entity>,
) -> Result<Context, DenialReason> {
    let mut pairs = match &request.facts {
        RequestAttributes::Special(_) if request.action == Action::CreateJoinToken => {
            vec![text("role", "operator")]
        }
        RequestAttributes::None | RequestAttributes::Special(_) => Vec::new(),
        RequestAttributes::Invite { role } => vec![text("role", role)],
        RequestAttributes::Document { kind } => vec![text("kind", kind)],
        RequestAttributes::DocumentChange {
            kind,
            change,
            one_machine,
        } => vec![
            text("kind", name_in_policies(kind)),
            text("change", change),
            ("one_machine".to_owned(), Expression::new_bool(*one_machine)),
        ],
        RequestAttributes::Secret { name, reason } => {
            let mut pairs = vec![text("secret", name)];
            pairs.extend(reason.map(|reason| text("reason", reason)));
            pairs
        }
        RequestAttributes::Kmip { scope } => vec![text("scope", scope)],
        RequestAttributes::Read {
            purpose,
            reason,
            plaintext,
        } => vec![
            text("purpose", purpose),
            text("reason", reason),
            ("plaintext".to_owned(), Expression::new_bool(*plaintext)),
        ],
        RequestAttributes::Use { encryption, count } => {
            let request = uid(&TYPES.encryption_context, "request");
            let tags = encryption
                .iter()
                .map(|(key, value)| (key.to_owned(), Expression::new_string(value.to_owned())));
            known.push(
                Entity::new_with_tags(request.clone(), [], [], tags)
                    .map_err(|_| DenialReason::Evaluation)?,
            );
            vec![
                ("encryption".to_owned(), Expression::new_entity_uid(request)),
                ("count".to_owned(), Expression::new_long(i64::from(*count))),
            ]
        }
    };
    let RequestEnvironment { now_ms, approved } = request.circumstances;
    let now = rfc3339(now_ms).ok_or(DenialReason::Evaluation)?;
    let now = if set.relevance.clock {
        Expression::new_datetime(now)
    } else {
        // Cedar starts a parser for each, which takes longer than the rest of a request.
        SOME_TIME.clone()
    };
    pairs.push(("now".to_owned(), now));
    if request.action.is_change() {
        pairs.push(("approved".to_owned(), Expression::new_bool(approved)));
    }
    pairs.extend(special_cases(request));
    Context::from_pairs(pairs).map_err(|_| DenialReason::Evaluation)
}

/// Policies know some kinds of document under the name of another.
fn name_in_policies(kind: &str) -> &str {
    match kind.parse::<DocumentKind>() {
        Ok(known) => known.policy_name(),
        Err(_) => kind,
    }
}

/// The attributes that say whether a request is a special case of its action.
fn special_cases(request: &Request<'_>) -> Vec<(String, Expression)> {
    let all = SpecialCase::ALL.into_iter();
    let own = all.filter(|(_, action, _)| *action == request.action);
    own.map(|(case, _, name)| {
        let applies = matches!(request.facts, RequestAttributes::Special(it) if it.includes(case));
        (name.to_owned(), Expression::new_bool(applies))
    })
    .collect()
}

fn text(name: &str, value: &str) -> (String, Expression) {
    (name.to_owned(), Expression::new_string(value.to_owned()))
}

fn entity(uid: EntityUid, attributes: Attributes) -> Result<Entity, DenialReason> {
    Entity::new(uid, attributes, HashSet::new()).map_err(|_| DenialReason::Evaluation)
}

fn uid(kind: &EntityTypeName, id: &str) -> EntityUid {
    EntityUid::from_type_name_and_id(kind.clone(), EntityId::new(id))
}

fn principal_type(kind: PrincipalKind) -> &'static EntityTypeName {
    match kind {
        PrincipalKind::Node => &TYPES.node,
        PrincipalKind::Gateway(_) => &TYPES.gateway,
        PrincipalKind::Device => &TYPES.device,
        PrincipalKind::App => &TYPES.app,
        PrincipalKind::Operator(_) => &TYPES.operator,
    }
}

/// The schema's type names, parsed once.
struct Types {
    action: EntityTypeName,
    node: EntityTypeName,
    gateway: EntityTypeName,
    device: EntityTypeName,
    app: EntityTypeName,
    operator: EntityTypeName,
    role: EntityTypeName,
    key: EntityTypeName,
    cluster: EntityTypeName,
    encryption_context: EntityTypeName,
}

/// The time for policies that do not depend on the clock.
static SOME_TIME: LazyLock<Expression> =
    LazyLock::new(|| Expression::new_datetime("1970-01-01T00:00:00Z"));

static TYPES: LazyLock<Types> = LazyLock::new(|| {
    let name = |text| EntityTypeName::from_str(text).expect("the names below are Cedar names");
    Types {
        action: name("Ward::Action"),
        node: name("Ward::Node"),
        gateway: name("Ward::Gateway"),
        device: name("Ward::Device"),
        app: name("Ward::App"),
        operator: name("Ward::Operator"),
        role: name("Ward::Role"),
        key: name("Ward::Key"),
        cluster: name("Ward::Cluster"),
        encryption_context: name("Ward::EncryptionContext"),
    }
});
